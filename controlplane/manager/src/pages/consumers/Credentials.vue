<script setup lang="ts">
// A consumer's credentials of each type. They can be created before their plugin.
import { computed } from 'vue'
import { useInfo } from '@/api/info'
import { originalOf, useCurrentPlugins } from '@/entities/plugins/defined'
import CredentialList from './CredentialList.vue'
import { credentials, type Credential } from './credentials'

const { info } = useInfo()
const { loading } = useCurrentPlugins()

const inUse = (c: Credential) => !!info.value.plugins?.enabled_in_cluster?.map(originalOf).includes(c.plugin)
// The types in use come first, then keys, which most people start with.
const rank = (c: Credential) => inUse(c) ? 0 : c.plugin === 'key-auth' ? 1 : 2
const available = computed(() => credentials.filter((c) => c.plugin in (info.value.plugins?.available_on_server ?? {})).sort((a, b) => rank(a) - rank(b)))
</script>

<template>
  <CredentialList
    v-for="credential in loading ? [] : available"
    :key="credential.plugin"
    :credential="credential"
  >
    <p
      v-if="!inUse(credential)"
      class="sluice-muted"
    >
      These take effect once you add the {{ credential.plugin }} plugin.
    </p>
  </CredentialList>
</template>
