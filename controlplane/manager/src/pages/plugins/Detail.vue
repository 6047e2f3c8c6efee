<script setup lang="ts">
import { computed } from 'vue'
import { useRoute } from 'vue-router'
import EntityCard from '@/components/card/EntityCard.vue'
import EntitySummary from '@/components/EntitySummary.vue'
import HeaderBackButton from '@/components/HeaderBackButton.vue'
import HeaderEditButton from '@/components/HeaderEditButton.vue'
import ManagedNotice from '@/components/ManagedNotice.vue'
import PageHeader from '@/components/PageHeader.vue'
import { useDetail } from '@/entities/detail'
import * as facts from '@/entities/facts'
import { sourceOf } from '@/entities/source'
import { cloneNoteOf, useCurrentPlugins } from '@/entities/plugins/defined'
import { scopeOf } from '@/entities/plugins/scope'

const route = useRoute()
const type = String(route.params.pluginType)
const scope = scopeOf(route.query)
useCurrentPlugins()
const { detail, failure, reload } = useDetail({
  schema: 'plugins',
  path: `plugins/${encodeURIComponent(String(route.params.id))}`,
  parent: scope && `${scope.collection}/${encodeURIComponent(scope.id)}`,
  subschemaKey: 'name',
})
const loaded = computed(() => detail.value?.entity)
const source = computed(() => loaded.value ? sourceOf(loaded.value) : '')
</script>

<template>
  <PageHeader
    :about="cloneNoteOf(type)"
    :title="`Plugin: ${type}`"
  >
    <HeaderBackButton entity="plugin" />
    <HeaderEditButton
      v-if="loaded && !source"
      entity="plugin"
      :query="scope ? { [scope.parameter]: scope.id } : {}"
    />
  </PageHeader>
  <ManagedNotice :source="source" />
  <KAlert
    v-if="loaded?.log_only"
    appearance="warning"
    data-testid="log-only-notice"
  >
    This plugin is in log-only mode and refuses nothing.
    <div><router-link :to="{ name: 'requests', query: { outcome: 'would_refuse' } }">Requests that would be refused</router-link></div>
  </KAlert>
  <EntitySummary
    v-if="loaded"
    :entity="loaded"
    :facts="facts.plugin"
  />
  <EntityCard
    :detail="detail"
    :failure="failure"
    noun="plugin"
    @retry="reload"
  />
</template>
