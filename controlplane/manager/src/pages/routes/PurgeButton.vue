<script setup lang="ts">
// Purges a route's responses from both cache plugins. A plugin that no longer runs for the route may still hold its responses.
import { ref } from 'vue'
import { adminAPI, messageOf } from '@/api/client'
import { isPermitted } from '@/api/rights'
import type { Values } from '@/api/schemas'
import FormFields from '@/components/records/FormFields.vue'
import { useNotify } from '@/composables/useNotify'

const props = defineProps<{ route: string }>()
const { done } = useNotify()
const dialog = ref<{ values: Values, busy?: boolean, error?: string }>()
const fields = [
  { name: 'prefix', label: 'Only paths that start with' },
  { name: 'tag', label: 'Only this Cache-Tag or Surrogate-Key' },
]

async function purgeCaches(filter: Values) {
  const enabled = await adminAPI.get<{ enabled_plugins: string[] }>('plugins/enabled')
  const caches = ['proxy-cache', 'proxy-cache-advanced'].filter((name) => enabled.enabled_plugins.includes(name))
  if (!caches.length) {
    throw new Error('The plugins setting has no cache plugin.')
  }
  await Promise.all(caches.map((name) => adminAPI.delete(name, { global: false, params: { ...filter, route: props.route } })))
}

async function submit() {
  const open = dialog.value!
  open.busy = true
  try {
    await purgeCaches(open.values)
    dialog.value = undefined
    done('The cached responses were purged.')
  } catch (failure) {
    open.error = messageOf(failure)
  }
  open.busy = false
}
</script>

<template>
  <KButton
    v-if="isPermitted('entities', 'delete')"
    appearance="secondary"
    data-testid="route-purge"
    @click="dialog = { values: {} }"
  >
    Purge
  </KButton>
  <KModal
    :action-button-disabled="dialog?.busy"
    action-button-text="Purge"
    input-autofocus
    title="Purge the cache"
    :visible="!!dialog"
    @cancel="dialog = undefined"
    @proceed="submit"
  >
    <form
      v-if="dialog"
      @submit.prevent="submit"
    >
      <p>Drops this route's cached responses on every data plane and in Redis. Leave both fields empty to drop them all.</p>
      <FormFields
        v-model="dialog.values"
        :fields="fields"
      />
      <KAlert
        v-if="dialog.error"
        appearance="danger"
        :message="dialog.error"
      />
      <button
        hidden
        type="submit"
      />
    </form>
  </KModal>
</template>

<style scoped>
form {
  display: grid;
  gap: 12px;
}
</style>
