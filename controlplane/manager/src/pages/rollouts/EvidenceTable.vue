<script setup lang="ts">
import { computed } from 'vue'
import PlainTable from '@/components/PlainTable.vue'
import { milliseconds, percent, plural } from '@/format'
import type { Check, Evidence } from './rollouts'

const props = defineProps<{ evidence: Evidence | null }>()

const gates: Record<string, string> = {
  rejected_config: 'Rejected configuration', lost_nodes: 'Lost nodes',
  '5xx': '5xx responses', no_route_404: '404 (no route)', '401_403': '401 and 403 responses', p99: 'p99 latency',
  success: 'Successful requests', '3xx': 'Redirects', tls_handshake: 'Failed TLS handshakes',
}
const tones = { passed: 'success', failed: 'danger', insufficient: 'neutral' } as const
const columns = computed(() => [
  'Gate',
  'Route',
  'Result',
  'Staged nodes',
  props.evidence?.baseline === 'before_rollout' ? 'Before the rollout' : 'Other nodes',
  'Limit',
])
const checks = computed(() => [...props.evidence?.checks ?? []].sort((a, b) => Number(b.verdict === 'failed') - Number(a.verdict === 'failed')))
const countsNodes = (c: Check) => c.gate === 'rejected_config' || c.gate === 'lost_nodes'
const show = (c: Check, value: number) => countsNodes(c) ? plural(value, 'node') : c.gate === 'p99' ? milliseconds(value) : percent(value)
</script>

<template>
  <PlainTable
    caption="Health gates, failed first"
    data-testid="rollout-evidence"
  >
    <template #head>
      <tr>
        <th
          v-for="column in columns"
          :key="column"
          scope="col"
        >
          {{ column }}
        </th>
      </tr>
    </template>
    <tr
      v-for="c in checks"
      :key="`${c.gate} ${c.route?.id} ${c.all_traffic}`"
    >
      <th scope="row">{{ gates[c.gate] ?? c.gate }}</th>
      <td>{{ c.route ? c.route.name || c.route.id : 'All routes' }}</td>
      <td>
        <KBadge :appearance="tones[c.verdict]">{{ c.inconclusive ? 'inconclusive' : c.verdict === 'insufficient' ? 'not enough data' : c.verdict }}</KBadge>
        <div v-if="c.message"><small>{{ c.message }}</small></div>
      </td>
      <td
        v-for="(sample, i) in [c.staged, c.baseline]"
        :key="i"
      >
        {{ sample.requests || countsNodes(c) ? show(c, sample.value) : '–' }}
        <small v-if="!countsNodes(c)">({{ plural(sample.requests, 'request') }})</small>
      </td>
      <td>
        {{ c.gate === 'success' ? 'at least' : '' }} {{ show(c, c.limit) }}
        <div v-if="c.before"><small>Staged nodes before: {{ show(c, c.before.value) }}</small></div>
      </td>
    </tr>
    <tr v-if="!checks.length">
      <td
        class="none"
        :colspan="columns.length"
      >
        No measurements for this stage.
      </td>
    </tr>
  </PlainTable>
</template>
