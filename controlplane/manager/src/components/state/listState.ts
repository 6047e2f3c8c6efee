// The health, requests and errors of a page of services, routes or upstreams. Loading them takes two API calls, however long the page is.
import { computed, h, watch, type Ref, type VNodeChild } from 'vue'
import { RouterLink } from 'vue-router'
import { errorShare, traffic, type Stats } from '@/api/fleet'
import { downTargets, type DownTarget } from '@/api/health'
import { historyOf } from '@/components/changes/history'
import { useOptionalPolling } from '@/composables/usePolling'
import type { Entity } from '@/entities/kind'
import { count } from '@/format'
import ErrorRate from './ErrorRate.vue'
import { entityState, type State } from './state'
import StateText from './StateText.vue'

export type StateKind = 'services' | 'routes' | 'upstreams'

export interface Column { key: string, label: string, cell: (row: Entity) => VNodeChild }

/** The traffic that decides health, in seconds. */
export const healthWindow = { window: 300, step: 10 }

/** The state of a row, or undefined if it has no traffic and nothing is down. */
export function rowState(kind: StateKind, row: Entity, stats: Stats | undefined, down: DownTarget[]): State | undefined {
  if (row.enabled === false) {
    return { label: 'Disabled' }
  }
  const upstream = kind === 'upstreams' ? row.name : row.host
  return entityState(stats, down.filter((target) => target.upstream.name === upstream).length)
}

/** Returns the columns that the caller may read. */
export function useStateColumns(kind: StateKind, rows: Ref<Entity[]>) {
  const ids = computed(() => rows.value.map(({ id }) => id).join(','))
  const flow = useOptionalPolling(async () => {
    if (kind === 'upstreams' || !ids.value) {
      return undefined
    }
    const asked = ids.value
    const response = await traffic({ ...healthWindow, top: rows.value.length, [kind]: asked })
    return { asked, uncounted: response.uncounted, byID: new Map(response[kind].map((group) => [group.id, group])) }
  }, 5000)
  watch(ids, () => void flow.refresh())
  const targets = useOptionalPolling(async () => kind === 'routes' ? undefined : downTargets(), 5000)

  const statsOf = (row: Entity) => flow.data.value?.byID.get(row.id!)
  const isLoaded = (row: Entity) => !!flow.data.value?.asked.includes(row.id!)
  // A row without metrics may have had requests, if data planes summed up some routes.
  const isIdle = (row: Entity) => !statsOf(row) && isLoaded(row) && !flow.data.value?.uncounted

  function stateOf(row: Entity): State {
    const state = rowState(kind, row, statsOf(row), targets.data.value ?? [])
    if (state) {
      return state
    }
    if (kind === 'upstreams' && targets.data.value) {
      return { label: 'No target down' }
    }
    if (!isLoaded(row)) {
      return { label: '–' }
    }
    return { label: isIdle(row) ? 'No requests' : 'Not counted' }
  }

  function healthCell(row: Entity) {
    const state = stateOf(row)
    if (kind !== 'services' || state.label !== 'Failing') {
      return h(StateText, { state })
    }
    const link = { to: historyOf(row.id!), onClick: (event: Event) => event.stopPropagation() }
    return h(StateText, { state }, () => h(RouterLink, link, () => 'Latest change'))
  }

  const health: Column = { key: 'health', label: 'Health', cell: healthCell }
  const counts: Column[] = [
    { key: 'requests', label: 'Requests, 5 min', cell: (row) => statsOf(row) || isIdle(row) ? count(statsOf(row)?.requests ?? 0) : '–' },
    { key: 'errors', label: 'Errors', cell: (row) => statsOf(row) ? h(ErrorRate, { share: errorShare(statsOf(row)!) }) : '–' },
  ]
  return computed<Column[]>(() => {
    if (kind !== 'upstreams' && !flow.denied.value) {
      return [health, ...counts]
    }
    return kind === 'routes' || targets.denied.value ? [] : [health]
  })
}
