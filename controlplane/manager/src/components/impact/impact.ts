// Finds the recent traffic that depends on an entity.
import type { InjectionKey, Ref } from 'vue'
import { adminAPI, listAll } from '@/api/client'
import type { Traffic } from '@/api/fleet'

export type ImpactKind = 'service' | 'route' | 'upstream' | 'plugin'

/** The id of the plugin whose row menu was opened: the delete dialog has only its name, which is not unique. */
export const selectedPlugin: InjectionKey<Ref<string>> = Symbol('selectedPlugin')

export const impactMinutes = 5
const shownRoutes = 5

async function filtersOf(kind: ImpactKind, key: string): Promise<Array<{ service?: string, route?: string }>> {
  if (kind === 'upstream') {
    const services = await listAll<{ id: string, host: string }>('services')
    return services.filter(({ host }) => host === key).map(({ id }) => ({ service: id }))
  }
  if (kind === 'plugin') {
    const { service, route } = await adminAPI.get<Record<string, { id: string } | null>>(`plugins/${encodeURIComponent(key)}`)
    return [{ service: service?.id, route: route?.id }]
  }
  return [{ [kind]: key }]
}

export async function impactOf(kind: ImpactKind, key: string) {
  const results = await Promise.all((await filtersOf(kind, key)).map((filter) =>
    adminAPI.get<Traffic>('clustering/traffic', { global: false, params: { ...filter, window: impactMinutes * 60, top: shownRoutes } })))
  return {
    requests: results.reduce((sum, r) => sum + r.total.requests, 0),
    // Several services can be uncounted only in the same sum.
    uncounted: Math.max(0, ...results.map((r) => r.uncounted ?? 0)),
    routes: results.flatMap((r) => r.routes).sort((a, b) => b.requests - a.requests).slice(0, shownRoutes),
  }
}
