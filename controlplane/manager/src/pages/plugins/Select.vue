<script setup lang="ts">
// The catalog of the enabled plugins that the scope accepts. Summaries and categories come from their schemas.
import { computed, ref } from 'vue'
import { useRoute } from 'vue-router'
import { adminAPI } from '@/api/client'
import type { Hints } from '@/api/schemas'
import { useQuery } from '@/composables/useQuery'
import PageHeader from '@/components/PageHeader.vue'
import { cloneNoteOf, useCurrentPlugins } from '@/entities/plugins/defined'
import { scopeOf } from '@/entities/plugins/scope'
import { matchesPlugin } from '@/entities/plugins/search'
import { titleOf } from '@/entities/plugins/titles'

interface Catalog { enabled_plugins: string[], hints: Record<string, Hints>, scopes: Record<string, string[]> }

const { query } = useRoute()
const scope = scopeOf(query)
const search = ref('')
const { data, error } = useQuery(['catalog'], () => adminAPI.get<Catalog>('plugins/enabled', { params: { extra: true } }))
useCurrentPlugins()

/** The categories that most users need. The others follow in alphabetical order. */
const leading = ['Authentication', 'Security', 'Traffic control', 'Transformations', 'Metrics and tracing', 'Logging']

const categories = computed(() => {
  const plugins = [...data.value?.enabled_plugins ?? []].sort()
    .filter((name) => !scope || data.value?.scopes[name]?.includes(scope.field))
    .map((name) => ({ name, summary: data.value?.hints[name]?.summary, category: data.value?.hints[name]?.category || 'Custom' }))
    .filter(({ name, summary = '', category }) => matchesPlugin(search.value, name, `${summary} ${category}`))
  return [...new Set([...leading, ...plugins.map(({ category }) => category).sort()])]
    .map((title) => ({ title, plugins: plugins.filter(({ category }) => category === title) }))
    .filter((category) => category.plugins.length)
})
</script>

<template>
  <PageHeader
    :about="scope && `Only plugins that can be limited to a ${scope.field.replace('_', ' ')} are listed.`"
    title="Select a plugin"
  />
  <input
    v-model="search"
    aria-label="Search plugins"
    class="sluice-field search"
    data-testid="plugins-filter"
    placeholder="Search plugins"
    type="search"
  >
  <KAlert
    v-if="error"
    appearance="danger"
    :message="error"
  />
  <KSkeleton v-else-if="!data" />
  <p v-else-if="!categories.length">No plugin matches the search.</p>
  <section
    v-for="{ title, plugins } in categories"
    :key="title"
  >
    <h2 class="sluice-heading">{{ title }}</h2>
    <div class="cards">
      <router-link
        v-for="{ name, summary } in plugins"
        :key="name"
        class="sluice-panel"
        :data-testid="`${name}-card`"
        :to="{ name: 'plugin-create', params: { pluginType: name }, query }"
      >
        <b>{{ titleOf(name) }}</b>
        <span v-if="titleOf(name) !== name"><code>{{ name }}</code></span>
        <span v-if="cloneNoteOf(name)">{{ cloneNoteOf(name) }}</span>
        <span>{{ summary }}</span>
      </router-link>
    </div>
  </section>
</template>

<style scoped>
.search {
  width: 360px;
}

.cards {
  display: grid;
  gap: 12px;
  grid-template-columns: repeat(auto-fill, minmax(min(250px, 100%), 1fr));
}

a {
  text-decoration: none;
}

a:hover {
  border-color: var(--kui-color-border-primary);
}

span {
  color: var(--kui-color-text-neutral-strong);
  display: block;
  font-size: 13px;
  line-height: 1.5;
}
</style>
