<script setup lang="ts">
// The create and edit page of a plugin, generated from its schema.
import { computed, h, shallowRef } from 'vue'
import { useRoute, useRouter } from 'vue-router'
import { formSchema, memberOf, withField, type Values } from '@/api/schemas'
import { loadStored, useLoaded } from '@/components/form/load'
import SchemaForm from '@/components/form/SchemaForm.vue'
import PageHeader from '@/components/PageHeader.vue'
import { useBack } from '@/composables/useBack'
import PartialPicker from '@/pages/partials/PartialPicker.vue'
import type { PartialLink } from '@/pages/partials/partials'
import { usePastedExclusions } from './pasted'
import { isLimiter, useClusterProposal } from './quota'
import ReplacedBy from './ReplacedBy.vue'
import { loadSlot, ownValues, pluginSchema } from './schema'
import { cloneNoteOf, useCurrentPlugins } from '@/entities/plugins/defined'
import { scopeOf } from '@/entities/plugins/scope'

const route = useRoute()
const router = useRouter()
const { redirect, cancel } = useBack()

const type = String(route.params.pluginType)
const id = String(route.params.id ?? '')
const scope = scopeOf(route.query)
useCurrentPlugins()

const values = shallowRef<Values>({})
const { data, error } = useLoaded(async () => {
  const [base, own, plugin] = await Promise.all([formSchema('plugins'), formSchema('plugins', type), loadStored('plugins', id)])
  if (plugin && plugin.name !== type) {
    throw new Error(`This plugin is ${String(plugin.name)}, not ${type}.`)
  }
  const [schema, slot] = [pluginSchema(base, own), await loadSlot(own)]
  const scopeField = scope?.field
  if (scopeField && !memberOf(schema, scopeField)) {
    throw new Error(`${type} cannot be limited to a ${scopeField.replace('_', ' ')}.`)
  }
  const stored = plugin && ownValues(plugin, slot)
  values.value = stored ?? { name: type, ...scopeField && { [scopeField]: { id: scope?.id } } }
  return { schema, slot, stored, plugin }
})

const linked = computed(() => values.value.partials as PartialLink[] | null | undefined ?? [])
const isLinked = computed(() => linked.value.length > 0)
const Picker = () => h(PartialPicker, {
  partials: data.value!.slot!.partials, several: data.value!.slot!.several, linked: linked.value,
  onChange: (links: PartialLink[]) => { values.value = { ...values.value, partials: links.map((link) => ({ id: link.id, name: link.name })) } },
})

const withPartials = computed(() => {
  const { schema: whole, slot } = data.value ?? {}
  if (!whole || !slot) {
    return whole
  }
  if (!slot.partials.length && !isLinked.value) {
    return whole
  }
  const own = isLinked.value ? slot.supplied.reduce((rest, path) => withField(rest, path, () => undefined), whole) : whole
  return withField(own, slot.path, (f) => ({ ...f, header: Picker, pinned: isLinked.value, required: f.required && !(slot.several && isLinked.value) }))
})
const schema = useClusterProposal(withPartials, values)
if (type === 'firewall') {
  usePastedExclusions(values)
}

const about = computed(() => [cloneNoteOf(type), memberOf(schema.value, 'config')?.hints?.summary].filter(Boolean).join('. '))

function saved(plugin: Values) {
  const page = scope
    ? { name: `${scope.kind}-detail-plugins`, params: { id: scope.id } }
    : { name: 'plugin-detail', params: { pluginType: type, id: String(plugin.id) } }
  void router.push(redirect.value || page)
}
</script>

<template>
  <PageHeader
    :about="about"
    :title="`${id ? 'Edit' : 'New'} Plugin: ${type}`"
  />
  <ReplacedBy
    v-if="schema"
    v-model="values"
    :is-limiter="isLimiter(schema)"
    :name="type"
  />
  <KAlert
    v-if="error"
    appearance="danger"
    :message="error"
  />
  <KSkeleton
    v-else-if="!schema"
    type="form"
  />
  <SchemaForm
    v-else
    v-model="values"
    :cancel="cancel({ name: 'plugin-list' })"
    collection="plugins"
    :loaded="data?.plugin"
    name="plugin"
    :schema="schema"
    :stored="data?.stored"
    :subject="() => `Plugin &quot;${type}&quot;`"
    :test-i-d="(path) => `ff-${path}`"
    @saved="saved"
  />
</template>
