<script setup lang="ts">
import { useEventListener } from '@vueuse/core'
import { provide, reactive, ref } from 'vue'
import { useRoute } from 'vue-router'
import { entityRights } from '@/api/rights'
import { selectedPlugin } from '@/components/impact/impact'
import PageHeader from '@/components/PageHeader.vue'
import { useBack } from '@/composables/useBack'
import { useListConfig } from '@/composables/useConfig'
import { useNotify } from '@/composables/useNotify'
import { PluginList } from './parts'
import { scopes } from './scope'

interface Row { id: string, name: string, instance_name?: string | null }

const props = defineProps<{ scope?: string }>()
const route = useRoute()
const { here } = useBack()
const { copied, notCopied, done } = useNotify()

const scope = scopes.find((s) => s.kind === props.scope)
const id = scope ? String(route.params.id) : ''
const scoped = scope ? { [scope.parameter]: id } : {}
const name = (plugin: Row) => plugin.instance_name || plugin.name

const selected = ref('')
provide(selectedPlugin, selected)
useEventListener('click', (event) => {
  selected.value = (event.target as Element).closest<HTMLElement>('tr[data-rowid]')?.dataset.rowid ?? selected.value
}, { capture: true })

const config = reactive({
  ...useListConfig(),
  ...(scope ? { entityType: scope.collection, entityId: id } : {}),
  createRoute: { name: 'plugin-select', query: scoped },
  getViewRoute: (plugin: Row) => ({
    name: 'plugin-detail', params: { id: plugin.id, pluginType: plugin.name }, query: { ...scoped, ...here() },
  }),
  getEditRoute: (plugin: Row) => ({
    name: 'plugin-edit', params: { id: plugin.id, pluginType: plugin.name }, query: scope ? { ...scoped, ...here() } : {},
  }),
  getScopedEntityViewRoute: (type: string, entity: string) => ({ name: `${type.replace('_', '-')}-detail`, params: { id: entity } }),
  getConfigureDynamicOrderingRoute: (plugin: Row) => ({ name: 'plugin-edit', params: { id: plugin.id, pluginType: plugin.name } }),
  filterSchema: {
    name: { type: 'text' as const },
    enabled: { type: 'select' as const, values: ['true', 'false'] },
    instanceName: { type: 'text' as const },
  },
})
</script>

<template>
  <PageHeader
    v-if="!scope"
    about="Plugins add authentication, rate limiting, transformations, logging and more."
    title="Plugins"
  />
  <PluginList
    :cache-identifier="['plugins', config.workspace, id].filter(Boolean).join('-')"
    :can-retrieve-scoped-entity="entityRights.canRetrieve"
    :can-toggle="entityRights.canEdit"
    :config="config"
    v-bind="entityRights"
    @copy:error="notCopied"
    @copy:success="copied"
    @delete:success="(plugin: Row) => done(`Plugin &quot;${name(plugin)}&quot; was deleted.`)"
    @toggle-enabled="(on: boolean, plugin: Row) => done(`Plugin &quot;${name(plugin)}&quot; was ${on ? 'enabled' : 'disabled'}.`)"
  />
</template>
