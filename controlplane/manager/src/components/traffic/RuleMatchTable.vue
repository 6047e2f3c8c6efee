<script setup lang="ts">
// The firewall rules that matched one request, each with the exclusion that stops the match.
import type { FailedRequest } from '@/api/requests'
import CopyButton from '@/components/copy/CopyButton.vue'
import PlainTable from '@/components/PlainTable.vue'

defineProps<{ request: FailedRequest }>()
</script>

<template>
  <p>
    If a match is a false alarm, add its exclusion to the firewall's <code>config.exclusions</code>.
    In a name, <code>*</code> matches any text. Without a name, the whole rule is turned off.
  </p>
  <PlainTable
    :caption="`Rules that matched request ${request.id}`"
    data-testid="rule-matches"
  >
    <template #head>
      <tr>
        <th scope="col">Rule</th>
        <th scope="col">Message</th>
        <th scope="col">Part of the request</th>
        <th scope="col">Exclusion</th>
      </tr>
    </template>
    <tr
      v-for="(match, i) in request.rule_matches"
      :key="i"
    >
      <th scope="row">{{ match.rule }}</th>
      <td>{{ match.message || '–' }}</td>
      <td>{{ match.part || '–' }}</td>
      <td>
        <div class="exclusion">
          <code>{{ JSON.stringify(match.exclusion) }}</code>
          <CopyButton :text="JSON.stringify(match.exclusion)" />
        </div>
      </td>
    </tr>
  </PlainTable>
</template>

<style scoped>
.exclusion {
  align-items: center;
  display: flex;
  gap: 12px;
  justify-content: space-between;
}

.exclusion code {
  min-width: 24ch;
  overflow-wrap: anywhere;
}
</style>
