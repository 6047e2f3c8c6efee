<script setup lang="ts">
import '@kong-ui-public/entities-consumer-credentials/dist/style.css'
import { ConsumerCredentialList } from '@kong-ui-public/entities-consumer-credentials'
import { reactive } from 'vue'
import { useRoute } from 'vue-router'
import { entityRights } from '@/api/rights'
import { useEntityList } from '@/components/list/entityList'
import { useBack } from '@/composables/useBack'
import { useNotify } from '@/composables/useNotify'
import type { Credential } from './credentials'
import MTLSCredentials from './MTLSCredentials.vue'

const props = defineProps<{ credential: Credential }>()
const route = useRoute()
const { here } = useBack()
const { copied, notCopied, done } = useNotify()

const id = String(route.params.id)
const params = { id, pluginType: props.credential.plugin }
const config = reactive({
  ...useEntityList({ oneOfMany: true }),
  consumerId: id,
  plugin: props.credential.list!,
  createRoute: { name: 'consumer-detail-credentials-create', params, query: here() },
  getEditRoute: (credentialId: string) => ({ name: 'consumer-detail-credentials-edit', params: { ...params, credentialId }, query: here() }),
})
</script>

<template>
  <section
    class="credential-list-wrapper"
    :data-testid="`credentials-${credential.plugin}`"
  >
    <h2>{{ credential.title }}</h2>
    <slot />
    <MTLSCredentials
      v-if="!credential.list"
      :consumer="id"
    />
    <ConsumerCredentialList
      v-else
      :cache-identifier="`credentials-${id}-${credential.plugin}`"
      :can-create="entityRights.canCreate"
      :can-delete="entityRights.canDelete"
      :can-edit="entityRights.canEdit"
      :config="config"
      @copy:error="notCopied"
      @copy:success="copied"
      @delete:success="done('The credential was deleted.')"
    />
  </section>
</template>

<style scoped>
.credential-list-wrapper + .credential-list-wrapper {
  margin-top: 32px;
}

h2 {
  color: var(--kui-color-text);
  font-size: 18px;
  margin: 0 0 12px;
}
</style>
