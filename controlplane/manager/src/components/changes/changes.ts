// Types for the Admin API's description of planned or applied changes.

export interface FieldChange {
  field: string
  before: unknown
  after: unknown
  /** Whether the values are masked. */
  secret?: boolean
  /** The names of the entities in the values, by ID. */
  names?: Record<string, string>
}

/** An entity that a changed one refers to. */
export interface Reference { field: string, kind: string, id: string, name: string | null }

export interface EntityChange {
  /** Null if it is unknown whether the entity existed before. */
  operation: 'create' | 'update' | 'delete' | null
  kind: string
  id: string
  name: string | null
  workspace?: string | null
  references?: Reference[]
  fields: FieldChange[] | null
  /** The paths of an update's fields, where a list of revisions omits fields. */
  changed_fields?: string[]
  /** The revision that revoked the access which this change brings back. */
  revoked_in?: number
  /** Other ways in which this change lifts a denial. */
  warnings?: string[]
  /** What the changed settings mean. */
  notes?: string[] | null
}

/** Recent traffic of the routes that a change affects, busiest first. */
export interface Impact {
  window_seconds: number
  requests: number
  uncounted?: number
  routes: Array<{ id: string, name: string | null, requests: number }> | null
}

export interface LockoutRoute { id: string, name: string | null, workspace: string }

export interface LockoutCaller {
  /** Null for anonymous callers. */
  consumer: { id: string, username: string | null, custom_id: string | null } | null
  route: LockoutRoute
  /** The other route that gets the requests, and refuses them. */
  taken_by: LockoutRoute | null
  reason: string
  last_call_at: number
  calls: number
}

/** total counts the pairs of a caller and a route, of which callers has the latest. */
export interface LockoutList { total: number, consumers: number, anonymous: boolean, callers: LockoutCaller[] }

/** The recorded callers whom a change would refuse. A change that narrows no access has none. */
export interface Lockout {
  refused: LockoutList
  /** Those who lose a part of a route. */
  may_be_refused: LockoutList
  takeovers: Array<{ route: LockoutRoute, taken_by: LockoutRoute, last_call_at: number }>
  unjudged: Array<{ guard: string, routes: LockoutRoute[], total: number }>
  recorded_since: number | null
  record_full: boolean
  restricted: boolean
  incomplete: boolean
  unavailable: string | null
}

/** What a change does to a sample request of each affected route. Those with a warning come first. */
export interface Effect {
  /** plugins are those that the winner runs. */
  routes: Array<{ route: { id: string, name?: string }, request: string, winner: { id: string } | null, plugins: string[], text: string, warning?: string }>
  /** These also count the routes that are not listed. */
  total?: number
  warnings?: number
  incomplete?: boolean
  /** Why there are no routes. */
  unavailable?: string
}

/** Asks a dry run for its effect. */
export const effectHeader = { 'X-Sluice-Effect': 'true' }

export interface Counts { created: number, updated: number, deleted: number }

export interface Changes {
  effect?: Effect
  impact?: Impact
  lockout?: Lockout
  /** The total number of changes; entities may list fewer, and leaves out creations first. */
  changes: number
  entities: EntityChange[]
}
