// Turns the overview's responses into a list of problems.
import type { RouteLocationRaw } from 'vue-router'
import type { DataPlane, HeldEntity, RouteCollision, TrafficGroup, UnhealthyTarget } from '@/api/fleet'
import { errorTone, percent, plural, relative, type Tone } from '@/format'
import { outcomes, state } from '@/pages/data-planes/state'

export interface Problem {
  key: string
  tone: Tone
  title: string
  /** The subject is an entity with a page of its own, or else plain text. */
  subject: string | { kind: string, entity: { id: string, name?: string | null }, workspace?: string | null }
  detail: string
  more?: { text: string, to: RouteLocationRaw }
}

const dataPlanes = { text: 'Data planes', to: { name: 'data-planes' } }

export const failingServices = (services: TrafficGroup[]): Problem[] => services.filter((g) => g.id && errorTone(g.error_rate) !== 'good').map((g) => {
  const codes = Object.entries(g.codes).filter(([code]) => code.startsWith('5')).sort((a, b) => b[1] - a[1]).map(([code]) => code)
  return {
    key: g.id!,
    tone: errorTone(g.error_rate),
    title: 'Failing service',
    subject: { kind: 'service', entity: { id: g.id!, name: g.name }, workspace: g.workspace },
    detail: `${percent(g.error_rate)} of ${plural(g.requests, 'request')} failed with ${codes.slice(0, 3).join(', ')}`,
    more: { text: 'Failed requests', to: { name: 'requests', query: { service: g.id, status: '5xx' } } },
  }
})

export const unhealthy = (targets: UnhealthyTarget[]): Problem[] => targets.map((t) => ({
  key: t.id,
  tone: 'bad',
  title: t.health === 'DNS_ERROR' ? 'Unresolved target' : 'Unhealthy target',
  subject: { kind: 'upstream', entity: t.upstream, workspace: t.workspace },
  detail: `${t.target} went down${t.since ? ` ${relative(t.since)}` : ''} on ${plural(t.nodes, 'data plane')}: ${t.detail || t.why}`,
  more: { text: 'Health', to: { name: 'health', query: { upstream: t.upstream.name } } },
}))

export const colliding = (collisions: RouteCollision[]): Problem[] => collisions.map(({ route, takes_from: other }) => {
  const entity = (route ?? other)!
  const target = other ? `route ${other.name ?? other.id} of workspace ${other.workspace}` : 'another workspace'
  return {
    key: `collision-${route?.id}-${other?.id}`,
    tone: 'warning',
    title: 'Route collision',
    subject: { kind: 'route', entity, workspace: entity.workspace },
    detail: route
      ? `Could take requests from ${target}. Change its hosts or paths.`
      : 'Another workspace could take its requests. Tell an operator, or tag it allow-overlap if that is intended.',
  }
})

/** One problem per entity, however many nodes hold it back. */
export function heldBack(nodes: DataPlane[]): Problem[] {
  const held = new Map<string, { entity: HeldEntity, nodes: number }>()
  for (const entity of nodes.filter((n) => n.connected).flatMap((n) => n.held_back)) {
    held.set(entity.id, { entity, nodes: (held.get(entity.id)?.nodes ?? 0) + 1 })
  }
  return [...held.values()].map(({ entity: e, nodes: n }) => ({
    key: `held-${e.id}`,
    tone: e.outcome === 'blocking' ? 'bad' : 'warning',
    title: 'Held back',
    subject: `${e.kind.replace(/s$/, '').replaceAll('_', ' ')} ${e.name || e.id}`,
    detail: `${outcomes[e.outcome] ?? e.outcome} on ${plural(n, 'data plane')}: ${e.field ? `${e.field}: ` : ''}${e.message}`,
    more: dataPlanes,
  }))
}

/** Every write makes nodes sync for a moment, so a node lags only if it was also behind in the previous response. */
export function nodeProblems(nodes: DataPlane[], previous: DataPlane[]): Problem[] {
  const wasBehind = new Set(previous.filter((n) => n.state === 'syncing').map((n) => n.id))
  const noneConnected = !nodes.some((n) => n.connected)
  return nodes.flatMap((n): Problem[] => {
    const base = { key: n.id, subject: `${n.hostname} (${n.id.slice(0, 8)})`, more: dataPlanes }
    if (!n.connected) {
      return [{ ...base, tone: noneConnected ? 'bad' : 'warning', title: 'Disconnected node', detail: `Last seen ${relative(n.last_seen)}` }]
    }
    if (['revoked', 'refused', 'held', 'stalled'].includes(n.state)) {
      return [{ ...base, tone: 'bad', title: 'Node not updating', detail: [state(n).text, n.reason].filter(Boolean).join(': ') }]
    }
    if (n.state === 'syncing' && wasBehind.has(n.id)) {
      return [{ ...base, tone: 'warning', title: 'Lagging node', detail: n.lag ? `${plural(n.lag, 'revision')} behind` : 'Still syncing' }]
    }
    return []
  })
}
