// Proposes cluster-wide counters for a new rate limit with a long window. The Admin API's default is local, as in Kong.
import { computed, ref, watch, type Ref } from 'vue'
import { memberOf, withField, type Field, type Values } from '@/api/schemas'
import { valueAt, withValue } from '@/components/form/values'

const secondsPerDay = 86_400
const description = 'For a window of a day or more, cluster is proposed: with local counters, each node admits the whole limit, and a new one starts from zero.'

/** Whether a value, or any value within it, is a window of a day or more. */
function hasLongWindow(value: unknown, name = ''): boolean {
  if (Array.isArray(value)) {
    return value.some((element) => hasLongWindow(element, name))
  }
  if (value && typeof value === 'object') {
    return Object.entries(value).some(([member, v]) => hasLongWindow(v, member))
  }
  if (name === 'window_size') {
    return Number(value) >= secondsPerDay
  }
  return ['day', 'month', 'year'].includes(name) && Number(value) > 0
}

/** The path of the field that says where a plugin counts, if its default is local. */
function strategyPath(plugin?: Field): string | undefined {
  const name = ['policy', 'strategy'].find((candidate) => {
    const field = memberOf(memberOf(plugin, 'config'), candidate)
    return field?.default === 'local' && field.one_of?.includes('cluster')
  })
  return name && `config.${name}`
}

/** Whether a plugin counts requests or amounts against a limit. */
export const isLimiter = (plugin?: Field): boolean => !!strategyPath(plugin)

/** Selects cluster while the window is long, unless a strategy is stored or was chosen. Returns the schema with the reason. */
export function useClusterProposal(schema: Ref<Field | undefined>, values: Ref<Values>) {
  const path = computed(() => strategyPath(schema.value))
  const proposed = ref(false)
  watch(() => hasLongWindow(values.value.config), (long) => {
    if (!path.value) {
      return
    }
    const strategy = valueAt(values.value, path.value)
    const untouched = strategy === (proposed.value ? 'cluster' : undefined)
    proposed.value = long && untouched
    if (untouched) {
      values.value = withValue(values.value, path.value, long ? 'cluster' : undefined)
    }
  })
  return computed(() => proposed.value ? withField(schema.value!, path.value!, (f) => ({ ...f, description })) : schema.value)
}
