<script setup lang="ts">
// The steps to a first proxied request, shown until a gateway has served one or has several routes.
import { computed } from 'vue'
import { adminAPI, type Page } from '@/api/client'
import { may } from '@/api/rights'
import StatusText from '@/components/StatusText.vue'
import { usePolling } from '@/composables/usePolling'

const props = defineProps<{
  /** Whether a data plane is connected; undefined if that is unknown. */
  connected: boolean | undefined
  /** Whether a route has received a request. */
  served: boolean
}>()

const { data } = usePolling(async () => {
  if (props.served) {
    return undefined
  }
  const routes = (await adminAPI.get<Page<{ paths: string[] | null }>>('routes', { params: { size: 2 } })).data
  if (routes.length > 1) {
    return undefined
  }
  return { route: routes[0], service: (await adminAPI.get<Page<{ id: string }>>('services', { params: { size: 1 } })).data[0] }
}, 10_000)

const steps = computed(() => {
  const { service, route } = data.value ?? {}
  return [
    ...props.connected === false
      ? [{ title: 'Connect a data plane', about: 'Data planes serve the traffic. "sluice start" includes one.', done: false, to: undefined }]
      : [],
    { title: 'Add a service', about: 'A service is the URL of an API that the gateway proxies to.', done: !!service, to: { name: 'service-create' } },
    {
      title: 'Add a route', about: 'A route sends requests with a path or host to the service.', done: !!route,
      to: { name: 'route-create', query: service ? { serviceId: service.id } : {} },
    },
  ]
})
const path = computed(() => data.value?.route?.paths?.find((p) => p.startsWith('/')) ?? '/')
</script>

<template>
  <section
    v-if="data && !served"
    class="sluice-panel"
    data-testid="first-steps"
  >
    <h2>First steps</h2>
    <ol>
      <li
        v-for="step in steps"
        :key="step.title"
      >
        <StatusText
          v-if="step.done"
          tone="good"
        >
          {{ step.title }}: done
        </StatusText>
        <router-link
          v-else-if="step.to && may('entities', 'create')"
          :to="step.to"
        >
          <b>{{ step.title }}</b>
        </router-link>
        <b v-else>{{ step.title }}</b>
        <div class="sluice-muted">{{ step.about }}</div>
      </li>
      <li>
        <b>Send a request</b>
        <div class="sluice-muted">On a data plane's host, with the default port: <code>curl -i http://localhost:8000{{ path }}</code></div>
      </li>
    </ol>
    <p v-if="may('configuration', 'create')">
      If you have a declarative configuration file, <router-link :to="{ name: 'import-export' }">import it</router-link> instead.
    </p>
  </section>
</template>

<style scoped>
section {
  margin-bottom: 16px;
  overflow-wrap: anywhere;
}

h2 {
  font-size: 16px;
  margin: 0;
}

ol {
  margin: 0;
  padding-left: 20px;
}

li,
p {
  margin: 8px 0 0;
}
</style>
