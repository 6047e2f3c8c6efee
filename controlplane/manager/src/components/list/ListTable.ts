// Registered as KTableData. The packages' lists have no slots for a search box or for more columns, but they all render
// a KTableData.
import { KTableData } from '@kong/kongponents'
import { computed, defineComponent, h, inject, ref, shallowRef, watch, type Component, type PropType, type VNode } from 'vue'
import { useRoute, useRouter } from 'vue-router'
import { healthChoices } from '@/components/state/healthFilter'
import HealthSelect from '@/components/state/HealthSelect.vue'
import { useStateColumns } from '@/components/state/listState'
import { queryText } from '@/composables/useBack'
import { entityList } from './entityList'
import { encodeCriteria, useFetcher, type Fetcher, type Sort } from './fetcher'
import ReferenceLinks from './ReferenceLinks.vue'
import SearchBox from './SearchBox.vue'

interface Header { key: string, label?: string, sortable?: boolean }

/** The columns that the Admin API can sort by. */
const sortable = new Set([
  'name', 'username', 'custom_id', 'prefix', 'target', 'host', 'hosts', 'path', 'paths', 'kid', 'group', 'client_id', 'tags', 'id',
  'created_at', 'updated_at', 'enabled', 'protocol', 'protocols', 'methods', 'port', 'weight', 'slots', 'algorithm',
])

export default defineComponent({
  inheritAttrs: false,
  props: {
    fetcher: { type: Function as PropType<Fetcher>, required: true },
    headers: { type: Array as PropType<Header[]>, required: true },
    initialFetcherParams: { type: Object as PropType<Sort>, default: undefined },
    tablePreferences: { type: Object as PropType<Sort & { columnVisibility?: Record<string, boolean> }>, default: undefined },
  },
  setup(props, { attrs, slots }) {
    const list = inject(entityList, undefined)
    if (!list) {
      return () => h(KTableData as Component, { ...attrs, ...props }, slots)
    }
    const { references } = list
    const route = useRoute()
    const router = useRouter()
    const search = ref(list.oneOfMany ? '' : queryText(route.query.search))
    const health = ref(queryText(route.query.health))
    if (!list.oneOfMany) {
      watch([search, health], () => void router.replace({ query: { ...route.query, search: search.value || undefined, health: health.value || undefined } }))
    }

    const rows = shallowRef<Array<Record<string, unknown>>>([])
    const stateColumns = list.state && useStateColumns(list.state, rows)
    const choices = list.state ? healthChoices(list.state) : []
    const choice = computed(() => choices.find(({ value }) => value === health.value))
    const criteria = computed(() => encodeCriteria(search.value.trim(), choice.value?.value))
    const { fetcher, error } = useFetcher(list, (query) => props.fetcher(query), rows)

    const { hidden = [], replaced = [] } = list.columns ?? {}
    const labelOf = (header: Header) => replaced.find(({ key }) => key === header.key)?.label ?? header.label
    const headers = computed(() => {
      const all: Header[] = props.headers.map((header) => ({ ...header, label: labelOf(header), sortable: sortable.has(header.key) }))
      if (references && !all.some(({ key }) => key === references.key)) {
        all.splice(1, 0, { key: references.key, label: references.label })
      }
      if (stateColumns) {
        all.splice(1, 0, ...stateColumns.value.map(({ key, label }) => ({ key, label })))
      }
      return all
    })
    const sorted = (given?: Sort) => given?.sortColumnKey || !headers.value[0]?.sortable
      ? given
      : { ...given, sortColumnKey: headers.value[0].key, sortColumnOrder: 'asc' }
    const preferences = computed(() => ({
      ...sorted(props.tablePreferences),
      columnVisibility: { ...Object.fromEntries(hidden.map((key) => [key, false])), ...props.tablePreferences?.columnVisibility },
    }))

    const noResults = () => ({
      'hide-toolbar': false,
      'empty-state-icon-variant': error.value ? 'error' : 'search',
      'empty-state-title': error.value ? 'The filter failed' : 'No results',
      'empty-state-message': error.value || (choice.value ? 'No match among those whose health is known.' : 'Nothing in this list matches.'),
      'empty-state-action-message': choice.value ? 'Clear filters' : 'Clear search',
      'empty-state-action-route': undefined,
      onEmptyStateActionClick: () => {
        search.value = ''
        health.value = ''
      },
    })
    return () => h(KTableData as Component, {
      ...attrs,
      'empty-state-icon-variant': 'default',
      ...criteria.value && noResults(),
      'search-input': criteria.value,
      sortable: true,
      fetcher,
      headers: headers.value,
      initialFetcherParams: { ...sorted(props.initialFetcherParams), query: criteria.value },
      tablePreferences: preferences.value,
    }, {
      ...Object.fromEntries(Object.entries(slots).filter(([name]) => name !== '_' && !(criteria.value && name.startsWith('empty-state')))),
      toolbar: () => h('div', { class: 'sluice-toolbar' }, [
        h(SearchBox, { modelValue: search.value, placeholder: list.placeholder, 'onUpdate:modelValue': (text: string) => { search.value = text } }),
        !!stateColumns?.value.length && h(HealthSelect, {
          choices, modelValue: choice.value?.value ?? '', 'onUpdate:modelValue': (value: string) => { health.value = value },
        }),
        // The packages' toolbar is one element with their filter, which is dropped, and their buttons.
        (slots.toolbar?.()[0]?.children as VNode[]).slice(1),
      ]),
      ...Object.fromEntries(
        [...replaced, ...stateColumns?.value ?? []].map(({ key, cell }) => [key, ({ row }: { row: Record<string, unknown> }) => cell(row)]),
      ),
      ...references && {
        [references.key]: ({ row }: { row: Record<string, unknown> }) => h(ReferenceLinks, {
          row,
          names: list.names,
          fields: references.fields,
          none: references.none,
        }),
      },
    })
  },
})
