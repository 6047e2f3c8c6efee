<script setup lang="ts">
// The button that gives a consumer its quotas back.
import { ref } from 'vue'
import { adminAPI, messageOf } from '@/api/client'
import { isPermitted } from '@/api/rights'
import { useNotify } from '@/composables/useNotify'

const props = defineProps<{ consumer: string }>()
const emit = defineEmits<{ reset: [] }>()
const { done, failed } = useNotify()
const asking = ref(false)

async function reset() {
  asking.value = false
  try {
    await adminAPI.delete(`consumers/${props.consumer}/usage`)
    done('The consumer\'s own counters were reset.')
  } catch (failure) {
    failed(messageOf(failure))
  }
  emit('reset') // also after a failure: a reset that timed out is still stored
}
</script>

<template>
  <p v-if="isPermitted('entities', 'delete')">
    <KButton
      appearance="secondary"
      @click="asking = true"
    >
      Reset quotas
    </KButton>
  </p>
  <KPrompt
    action-button-text="Reset"
    message="All of this consumer's own counters restart from zero. Its request history stays, and so do counters that it shares with others."
    title="Reset the quotas?"
    :visible="asking"
    @cancel="asking = false"
    @proceed="reset"
  />
</template>
