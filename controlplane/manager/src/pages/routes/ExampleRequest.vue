<script setup lang="ts">
// A request's URL and curl command, with what its plugins ask for, and a way to correct the proxy's address.
import { computed, ref, useId } from 'vue'
import { adminAPI } from '@/api/client'
import { useLoaded } from '@/components/form/load'
import SecretText from '@/components/SecretText.vue'
import { originalOf, useCurrentPlugins } from '@/entities/plugins/defined'
import { titleOf } from '@/entities/plugins/titles'
import { curlOf, isSendable, parseAddress, urlOf } from './curl'
import type { Example } from './example'
import { chosenAddresses } from './proxyAddress'
import type { Sample } from './samples'

const props = defineProps<{ example: Example, apiKey?: string }>()
const id = useId()
const keyPlaceholder = 'YOUR_KEY'

useCurrentPlugins()
const { data: logins } = useLoaded(() => adminAPI.get<{ authentication_plugins?: string[] }>('routes', { params: { size: 1, expand: 'authentication' } }))
const enforced = computed(() => props.example.plugins.filter((step) => !step.log_only && step.condition_met !== false))
const keyAuth = computed(() => enforced.value.find((step) => originalOf(step.name) === 'key-auth'))

/** The sample with the key in its header, if it takes one. */
const keyed = computed((): Sample | undefined => {
  const { sample } = props.example
  const config = keyAuth.value?.config
  if (!props.apiKey && !config?.key_in_header) {
    return undefined
  }
  const [name = 'apikey'] = (config?.key_names ?? []) as string[]
  const withKey: Sample = { ...sample, headers: [...sample.headers, [name, props.apiKey ?? keyPlaceholder]] }
  return isSendable(withKey) ? withKey : undefined
})
const otherLogins = computed(() => enforced.value
  .filter((step) => logins.value?.authentication_plugins?.includes(step.name) && !(keyed.value && step === keyAuth.value))
  .map((step) => titleOf(step.name)))

const scheme = computed(() => props.example.sample.scheme)
const isInvalid = ref(false)
function choose(event: Event) {
  const text = (event.target as HTMLInputElement).value.trim()
  isInvalid.value = !!text && !parseAddress(text, scheme.value)
  if (!isInvalid.value) {
    chosenAddresses.value = { ...chosenAddresses.value, [scheme.value]: text }
  }
}
</script>

<template>
  <div class="example">
    <p>
      <span class="sluice-muted">URL</span> <b data-testid="example-url">{{ urlOf(example.sample, example.proxy) }}</b>
    </p>
    <SecretText
      data-testid="example-command"
      :text="curlOf(keyed ?? example.sample, example.proxy)"
    />
    <p v-if="keyed && !apiKey">Replace <code>{{ keyPlaceholder }}</code> with a consumer's API key.</p>
    <p v-if="otherLogins.length">Add credentials for {{ otherLogins.join(', ') }}.</p>
    <p v-if="scheme === 'https'">Remove <code>--insecure</code> once the host has a certificate that your machine trusts.</p>
    <details>
      <summary class="sluice-muted">Is the proxy not at {{ example.proxy.host }}:{{ example.proxy.port }}?</summary>
      <label :for="id">Proxy address for {{ scheme.toUpperCase() }}</label>
      <input
        :id="id"
        :aria-describedby="`${id}-help`"
        :aria-invalid="isInvalid"
        autocomplete="off"
        class="sluice-field"
        :defaultValue.prop="chosenAddresses[scheme]"
        placeholder="HOST:PORT"
        @change="choose"
      >
      <p
        :id="`${id}-help`"
        aria-live="polite"
        :class="isInvalid ? 'field-error' : 'sluice-muted'"
      >
        {{ isInvalid ? 'Expected HOST or HOST:PORT.' : 'For example, your load balancer or a published port. This browser remembers it.' }}
      </p>
    </details>
  </div>
</template>

<style scoped>
.example {
  font-size: 14px;
  overflow-wrap: anywhere;
}

p {
  margin: 0;
}

.example :deep(code) {
  white-space: pre-wrap;
}

summary {
  cursor: pointer;
}

label {
  display: block;
  margin-top: 4px;
}
</style>
