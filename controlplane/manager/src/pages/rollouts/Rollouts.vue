<script setup lang="ts">
import { adminAPI, type Page } from '@/api/client'
import { seesAll } from '@/api/rights'
import PageHeader from '@/components/PageHeader.vue'
import PlainTable from '@/components/PlainTable.vue'
import { usePolling } from '@/composables/usePolling'
import { count, moment, relative } from '@/format'
import { states, type Rollout } from './rollouts'

const { data, error } = usePolling(async () => (await adminAPI.get<Page<Rollout>>('rollouts', { global: seesAll('configuration') })).data, 2000)
const columns = ['Rollout', 'State', 'Stage', 'Changes', 'Started', 'Reason']
</script>

<template>
  <PageHeader
    about="A rollout applies a change to a few data planes first, and rolls it back if a health gate fails."
    title="Rollouts"
  />
  <KAlert
    v-if="error"
    appearance="danger"
    :message="error"
  />
  <KSkeleton
    v-else-if="!data"
    type="table"
  />
  <PlainTable
    v-if="data"
    caption="Rollouts, newest first"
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
      v-for="r in data"
      :key="r.id"
      :data-testid="`rollout-${r.id}`"
    >
      <th scope="row"><router-link :to="{ name: 'rollouts-detail', params: { id: r.id } }">{{ r.id.slice(0, 8) }}</router-link></th>
      <td><KBadge :appearance="states[r.state].tone">{{ states[r.state].text }}</KBadge></td>
      <td>{{ r.stage + 1 }} of {{ r.stages.length }}</td>
      <td>{{ count(r.changes) }}</td>
      <td :title="moment(r.created_at)">{{ relative(r.created_at) }}</td>
      <td>{{ r.reason || '–' }}</td>
    </tr>
    <tr v-if="!data.length">
      <td
        class="none"
        :colspan="columns.length"
      >
        No rollouts yet. Start one with <code>POST /rollouts</code>.
      </td>
    </tr>
  </PlainTable>
</template>
