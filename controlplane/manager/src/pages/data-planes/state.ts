// A data plane's state in words, for the Data Planes page and the overview.
import type { DataPlane, Refusal } from '@/api/fleet'
import { count } from '@/format'

type Tone = 'success' | 'warning' | 'danger' | 'neutral'
export function state(n: DataPlane): { text: string, tone: Tone } {
  switch (true) {
    case !n.connected:
      return { text: 'disconnected', tone: 'neutral' }
    case n.state === 'revoked':
      return { text: 'revoked', tone: 'danger' }
    case n.state === 'refused':
      return { text: 'config rejected', tone: 'danger' }
    case n.state === 'held':
      return { text: 'held', tone: 'danger' }
    case n.state === 'stalled':
      return { text: 'stalled', tone: 'danger' }
    case n.draining:
      return { text: 'draining', tone: 'warning' }
    case n.held_back_total > 0: {
      const has = (outcome: string) => n.held_back.some((e) => e.outcome === outcome)
      // A node does not hold back what it does not support: it ignores that part.
      const state = has('unsupported') ? 'not fully applied' : 'held back'
      return { text: `${count(n.held_back_total)} ${state}`, tone: has('blocking') ? 'danger' : 'warning' }
    }
    case n.state === 'syncing':
      return { text: n.lag ? `${count(n.lag)} behind` : 'syncing', tone: 'warning' }
    case (n.left_out?.length ?? 0) > 0:
      return { text: 'entities skipped', tone: 'warning' }
    default:
      return { text: 'up to date', tone: 'success' }
  }
}

export const why = (r: Refusal) => `${r.kind} ${r.name || r.id}${r.field ? `, ${r.field}` : ''}: ${r.message}`
export const outcomes: Record<string, string> = {
  previous: 'Previous version in use',
  omitted: 'Not in use',
  blocking: 'Requests get 503',
  unsupported: 'Needs an upgrade',
}
