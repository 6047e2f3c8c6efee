<script setup lang="ts">
// All plugins that run for a route, including those of its service and the global ones.
import { adminAPI } from '@/api/client'
import EntityLink from '@/components/EntityLink.vue'
import PlainTable from '@/components/PlainTable.vue'
import { useQuery } from '@/composables/useQuery'
import { cloneNoteOf } from '@/entities/plugins/defined'

interface Step { name: string, id?: string, scope?: string, log_only: boolean, conditional: boolean, consumer_configs: number }
interface Chain { service: { id: string } | null, plugins: Step[] }

const props = defineProps<{ route: string }>()
const { data, error } = useQuery(['plugin chain', props.route], () => adminAPI.get<{ data: Chain[] }>(`routes/${encodeURIComponent(props.route)}/plugin-chain`))
const remarks = (step: Step) => [
  cloneNoteOf(step.name),
  step.log_only && 'log-only',
  step.conditional && 'has a condition',
  step.consumer_configs && `configs for consumers or groups: ${step.consumer_configs}`,
].filter(Boolean).join('; ') || '–'
</script>

<template>
  <KAlert
    v-if="error"
    appearance="warning"
    :message="error"
  />
  <section
    v-for="(chain, n) in data?.data"
    :key="n"
    data-testid="plugin-chain"
  >
    <h2 class="sluice-heading">
      Running order, with inherited plugins
      <template v-if="chain.service && data!.data.length > 1">
        of service <EntityLink
          :entity="chain.service"
          kind="service"
        />
      </template>
    </h2>
    <PlainTable :caption="`Plugins in running order, list ${n + 1}`">
      <template #head>
        <tr>
          <th scope="col">Order</th>
          <th scope="col">Plugin</th>
          <th scope="col">Applied to</th>
          <th scope="col">Remarks</th>
        </tr>
      </template>
      <tr
        v-for="(step, i) in chain.plugins"
        :key="i"
      >
        <td>{{ i + 1 }}</td>
        <th scope="row">
          <EntityLink
            v-if="step.id"
            :entity="{ id: step.id, name: step.name }"
            kind="plugin"
          />
          <template v-else>{{ step.name }}</template>
        </th>
        <td>{{ step.scope ?? 'some consumers' }}</td>
        <td>{{ remarks(step) }}</td>
      </tr>
      <tr v-if="!chain.plugins.length">
        <td
          class="none"
          colspan="4"
        >
          No plugin runs for this route.
        </td>
      </tr>
    </PlainTable>
  </section>
</template>
