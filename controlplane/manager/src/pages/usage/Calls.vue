<script setup lang="ts">
// The consumers that a route has served, or the routes that have served a consumer.
import { useRoute } from 'vue-router'
import type { Calls, Coverage } from '@/api/usage'
import EntityLink from '@/components/EntityLink.vue'
import PageButtons from '@/components/PageButtons.vue'
import PlainTable from '@/components/PlainTable.vue'
import { usePages } from '@/composables/usePages'
import { count, moment, relative } from '@/format'

const props = defineProps<{ kind: 'route' | 'consumer' }>()
const id = encodeURIComponent(String(useRoute().params.id))
const path = () => props.kind === 'route' ? `routes/${id}/callers` : `consumers/${id}/routes`
const { page, error, paging } = usePages<Calls, Coverage>(() => [path()], { every: 30_000, costly: true })
</script>

<template>
  <section data-testid="calls">
    <KAlert
      v-if="error"
      appearance="warning"
      :message="error"
    />
    <template v-if="page">
      <KAlert
        v-if="page.full"
        appearance="warning"
        message="The record of callers has reached its limit, so some may be missing."
      />
      <PlainTable
        v-if="page.data.length"
        :caption="kind === 'route' ? 'Callers' : 'Routes'"
      >
        <template #head>
          <tr>
            <th
              v-for="name in [kind === 'route' ? 'Consumer' : 'Route', 'Last call', 'Calls in 35 days']"
              :key="name"
              scope="col"
            >
              {{ name }}
            </th>
          </tr>
        </template>
        <tr
          v-for="row in page.data"
          :key="(row.route ?? row.consumer)?.id ?? ''"
        >
          <th scope="row">
            <EntityLink
              v-if="row.route"
              :entity="row.route"
              kind="route"
            />
            <EntityLink
              v-else-if="row.consumer"
              :entity="{ id: row.consumer.id, name: row.consumer.username ?? row.consumer.custom_id }"
              kind="consumer"
            />
            <template v-else>
              No consumer
            </template>
          </th>
          <td :title="moment(row.last_call_at)">{{ relative(row.last_call_at) }}</td>
          <td>{{ count(row.calls) }}</td>
        </tr>
      </PlainTable>
      <p v-else>No calls are recorded.</p>
      <PageButtons v-bind="paging" />
      <p class="sluice-muted">
        <template v-if="page.recorded_since">
          Recorded since {{ moment(page.recorded_since) }}.
        </template>
        Counts are approximate, and a call can take a minute to appear.
      </p>
    </template>
  </section>
</template>

<style scoped>
section {
  font-size: 14px;
}
</style>
