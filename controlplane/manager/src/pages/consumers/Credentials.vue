<script setup lang="ts">
import { computed, onMounted, ref } from 'vue'
import { useRouter } from 'vue-router'
import { loadInfo, useInfo } from '@/api/info'
import { useBack } from '@/composables/useBack'
import CredentialList from './CredentialList.vue'
import { credentials } from './credentials'

const router = useRouter()
const { info } = useInfo()
const { here } = useBack()

const known = ref(false)
// A plugin may have been added since the page was loaded.
onMounted(() => loadInfo(true).catch(() => undefined).finally(() => { known.value = true }))

const enabled = computed(() => credentials.filter((c) => info.value.plugins?.enabled_in_cluster?.includes(c.plugin)))
const available = computed(() => credentials.filter((c) => c.plugin in (info.value.plugins?.available_on_server ?? {})))
const select = () => router.push({ name: 'plugin-select', query: here() })
</script>

<template>
  <CredentialList
    v-for="credential in enabled"
    :key="credential.plugin"
    :credential="credential"
  />
  <KEmptyState
    v-if="known && !enabled.length"
    action-button-text="Add a plugin"
    data-testid="no-credential-plugins"
    @click-action="select"
  >
    <template #title>
      No authentication plugins enabled
    </template>
    <template #default>
      To add credentials, enable one of these plugins: {{ available.map((c) => c.title).join(', ') }}.
    </template>
  </KEmptyState>
</template>
