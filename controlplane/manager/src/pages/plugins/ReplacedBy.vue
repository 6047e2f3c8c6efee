<script setup lang="ts">
// Says which configs of the same plugin run in place of the one in a form. It reads a few of each kind, however many there are.
import { refDebounced } from '@vueuse/core'
import { computed } from 'vue'
import { adminAPI } from '@/api/client'
import { useInfo } from '@/api/info'
import type { Values } from '@/api/schemas'
import { valueAt, withValue } from '@/components/form/values'
import type { ListPage } from '@/components/list/list'
import { useQuery } from '@/composables/useQuery'
import { plugins } from '@/entities/lists/plugins'
import { originalOf } from '@/entities/plugins/defined'
import { idOf, scopes } from '@/entities/plugins/scope'

const props = defineProps<{ name: string, isLimiter: boolean }>()
const values = defineModel<Values>({ required: true })

const mostShown = 5
const owners = { consumer_group: 'groups', consumer: 'consumers', everyone: 'routes or services' }

const scope = computed(() => scopes.flatMap((kind) => {
  const id = idOf(values.value, kind.field)
  return id ? [{ ...kind, id }] : []
}))
/** The Admin API's description of this config. */
const replaces = computed(() => {
  const parts = scope.value.map(({ field, id }) => `${field}:${id}`)
  return [parts.join(',') || 'global', ...values.value.log_only ? ['log_only'] : []].join(',')
})

async function readConfigs([appliesTo, owner]: [string, string]) {
  const params = { name: props.name, replaces: replaces.value, applies_to: appliesTo, size: mostShown, expand: 'names' }
  const page = await adminAPI.get<ListPage>('plugins', { params })
  const configs = page.data.filter(({ id }) => id !== values.value.id).map((plugin) => ({
    to: { name: 'plugin-detail', params: { pluginType: props.name, id: plugin.id } },
    label: plugins.ownerOf!(plugin, page).replace(/^of /, ''),
  }))
  return { owner, isPerCaller: appliesTo !== 'everyone', configs: configs.sort((a, b) => a.label.localeCompare(b.label)), hasMore: !!page.offset }
}
const readAll = () => Promise.all(Object.entries(owners).map(readConfigs))
const { data: found, error, loading } = useQuery(() => ['replaced by', props.name, replaces.value, values.value.id], readAll, { transient: true })
const isSlow = refDebounced(loading, 500)

const orderPath = 'ordering.before.access'
const precedes = computed(() => [valueAt(values.value, orderPath) ?? []].flat().filter(Boolean))
const isGeneral = computed(() => !values.value.consumer && !values.value.consumer_group)
/** A limiter that runs before authentication cannot be replaced by a config of the consumer. */
const runsFirst = computed(() => props.isLimiter && isGeneral.value && precedes.value.includes('*'))

const all = computed(() => found.value?.filter(({ configs }) => configs.length) ?? [])
const replacing = computed(() => all.value.filter(({ isPerCaller }) => !isPerCaller || !runsFirst.value))
const hasCallers = computed(() => isGeneral.value && all.value.some(({ isPerCaller }) => isPerCaller))

/** No bundled authentication plugin has a higher priority. */
const authenticationPriority = 2000
const { info } = useInfo()
const isBeforeLogin = computed(() => (info.value.plugins?.available_on_server?.[props.name]?.priority ?? 0) > authenticationPriority)

const twins: Record<string, string> = { 'rate-limiting': 'rate-limiting-advanced', 'rate-limiting-advanced': 'rate-limiting' }
const twin = computed(() => ({
  name: 'plugin-create',
  params: { pluginType: twins[originalOf(props.name)] },
  query: Object.fromEntries(scope.value.map(({ parameter, id }) => [parameter, id])),
}))

function runFirst(event: Event) {
  const others = precedes.value.filter((name) => name !== '*')
  values.value = withValue(values.value, orderPath, (event.target as HTMLInputElement).checked ? [...others, '*'] : others)
}
</script>

<template>
  <div role="status">
    <p
      v-if="loading && isSlow"
      class="sluice-muted note"
    >
      Looking for configs that replace this one…
    </p>
    <KAlert
      v-else-if="error"
      appearance="info"
      :message="`It is unknown whether other configs replace this one: ${error}`"
    />
    <KAlert
      v-else-if="all.length"
      :appearance="replacing.length ? 'warning' : 'info'"
      data-testid="replaced-by"
    >
      <template v-if="replacing.length">
        <p v-if="hasCallers && isBeforeLogin">
          <b>This config may not apply to everyone.</b> These have a {{ name }} config of their own, which takes precedence.
          But the plugin starts before authentication, and a consumer's or group's config cannot replace what it does then.
        </p>
        <p v-else>
          <b>This {{ isLimiter ? 'limit' : 'config' }} does not apply to everyone.</b>
          These have a {{ name }} config of their own, which runs instead:
        </p>
        <ul
          v-for="{ owner, configs, hasMore } in replacing"
          :key="owner"
        >
          <li
            v-for="{ to, label } in configs"
            :key="to.params.id"
          >
            <router-link :to="to">{{ label }}</router-link>
          </li>
          <li v-if="hasMore">more {{ owner }}</li>
        </ul>
      </template>
      <p v-if="hasCallers && precedes.length && !runsFirst">
        On routes where its order makes this config run before authentication, those of consumers and groups run in addition.
        That does not hold for caches, or for plugins without an access phase.
      </p>
      <template v-if="hasCallers && isLimiter">
        <label>
          <input
            :checked="runsFirst"
            type="checkbox"
            @change="runFirst"
          >
          Limit those consumers too, in addition to their own limits
        </label>
        <p>
          It then runs before authentication, so it counts by IP address instead of by consumer.
          <template v-if="twin.params.pluginType">
            To count by consumer, add a plugin that they do not have, such as <router-link :to="twin">{{ twin.params.pluginType }}</router-link>.
          </template>
        </p>
      </template>
    </KAlert>
    <p
      v-if="values.consumer_group"
      class="sluice-muted note"
    >
      Of a consumer's groups, only one's {{ name }} config runs: the most specific, or else that of the group whose name sorts first.
    </p>
  </div>
</template>

<style scoped>
.k-alert {
  margin-bottom: 16px;
  max-width: 960px;
  overflow-wrap: anywhere;
}

.k-alert :is(p, ul) {
  margin: 0;
}

.k-alert a {
  color: inherit;
  text-decoration: underline;
}

.note {
  font-size: 14px;
  margin: 0 0 16px;
}

label {
  align-items: baseline;
  display: flex;
  font-weight: 600;
  gap: 8px;
}

ul ~ label {
  margin-top: 8px;
}

input {
  flex: none;
  margin: 0;
}
</style>
