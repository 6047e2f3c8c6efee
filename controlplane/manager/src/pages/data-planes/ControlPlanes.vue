<script setup lang="ts">
import type { ControlPlane } from '@/api/fleet'
import PlainTable from '@/components/PlainTable.vue'
import { count, moment, relative } from '@/format'

defineProps<{ rows: ControlPlane[] }>()
</script>

<template>
  <PlainTable
    caption="Control planes"
    class="control-planes"
    data-testid="control-planes-table"
  >
    <template #head>
      <tr>
        <th scope="col">Control plane</th>
        <th scope="col">State</th>
        <th
          class="figure"
          scope="col"
        >
          Revision
        </th>
        <th
          class="figure"
          scope="col"
        >
          Data planes
        </th>
        <th scope="col">Version</th>
        <th scope="col">Started</th>
      </tr>
    </template>
    <tr
      v-for="c in rows"
      :key="c.instance_id"
    >
      <th scope="row">
        {{ c.hostname }}{{ c.self ? ' (this one)' : '' }}<br><small>{{ c.cluster_address }}</small>
      </th>
      <td>
        <KBadge :appearance="c.state === 'up' ? 'success' : 'danger'">
          {{ c.leader ? 'up, leader' : c.state }}
        </KBadge>
        <small v-if="c.state === 'down'"> last seen {{ relative(c.last_seen) }}</small>
      </td>
      <td class="figure">{{ count(c.revision) }}</td>
      <td class="figure">{{ count(c.data_planes) }}</td>
      <td>{{ c.sluice_version }}</td>
      <td :title="moment(c.started_at)">{{ relative(c.started_at) }}</td>
    </tr>
  </PlainTable>
</template>

<style scoped>
.control-planes {
  margin-bottom: 24px;
}

small {
  color: var(--kui-color-text-neutral-strong);
}
</style>
