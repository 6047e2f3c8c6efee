<script setup lang="ts">
import { useRoute, useRouter } from 'vue-router'
import EntityForm from '@/components/form/EntityForm.vue'
import PageHeader from '@/components/PageHeader.vue'
import { useBack } from '@/composables/useBack'
import { partialForm } from '@/entities/forms'

const router = useRouter()
const { cancel } = useBack()
const id = String(useRoute().params.id ?? '')
</script>

<template>
  <PageHeader
    :about="id
      ? 'Saving changes every plugin that uses this partial.'
      : 'Use redis-ce for acme, rate-limiting and response-ratelimiting, redis-ee for other plugins with Redis, and model for AI plugins.'"
    :title="`${id ? 'Edit' : 'New'} Partial`"
  />
  <EntityForm
    :id="id"
    :cancel="cancel({ name: 'partials' })"
    collection="partials"
    :spec="partialForm"
    :subject="(partial) => `Partial &quot;${partial.name ?? partial.id}&quot;`"
    @saved="router.push({ name: 'partials-detail', params: { id: String($event.id) } })"
  />
</template>
