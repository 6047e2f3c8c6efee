<script setup lang="ts">
import { useRoute } from 'vue-router'
import EntityList from '@/components/list/EntityList.vue'
import type { Links } from '@/components/list/list'
import PageHeader from '@/components/PageHeader.vue'
import { useBack } from '@/composables/useBack'
import type { Entity } from '@/entities/kind'
import { plugins } from '@/entities/lists/plugins'
import PluginChain from '@/pages/routes/PluginChain.vue'
import { useCurrentPlugins } from '@/entities/plugins/defined'
import { scopes } from '@/entities/plugins/scope'

const props = defineProps<{ scope?: string }>()
const { here } = useBack()
useCurrentPlugins()

const scope = scopes.find((s) => s.kind === props.scope)
const id = scope ? String(useRoute().params.id) : ''
const scoped = scope ? { [scope.parameter]: id } : {}

const paramsOf = (plugin: Entity) => ({ id: plugin.id, pluginType: String(plugin.name) })
const links: Links = {
  create: { name: 'plugin-select', query: scoped },
  view: (plugin) => ({ name: 'plugin-detail', params: paramsOf(plugin), query: { ...scoped, ...here() } }),
  edit: (plugin) => ({ name: 'plugin-edit', params: paramsOf(plugin), query: scope ? { ...scoped, ...here() } : {} }),
}
</script>

<template>
  <PageHeader
    v-if="!scope"
    about="Plugins add authentication, rate limiting, transformations, logging and more."
    title="Plugins"
  />
  <EntityList
    :links="links"
    :list="plugins"
    :path="scope ? `${scope.collection}/${encodeURIComponent(id)}/plugins` : 'plugins'"
  />
  <PluginChain
    v-if="scope?.kind === 'route'"
    :route="id"
  />
</template>
