// Types for the Admin API's description of planned or applied changes.

export interface FieldChange {
  field: string
  before: unknown
  after: unknown
  /** Whether the values are masked. */
  secret?: boolean
}

export interface EntityChange {
  /** Null if it is unknown whether the entity existed before. */
  operation: 'create' | 'update' | 'delete' | null
  kind: string
  id: string
  name: string | null
  workspace?: string | null
  fields: FieldChange[] | null
  /** The revision that revoked the access which this change brings back. */
  revoked_in?: number
  /** Other ways in which this change lifts a denial. */
  warnings?: string[]
}

/** Recent traffic of the routes that a change affects, busiest first. */
export interface Impact {
  window_seconds: number
  requests: number
  routes: Array<{ id: string, name: string | null, requests: number }> | null
}

export interface Changes {
  impact?: Impact
  /** The total number of changes; entities lists only the first ones. */
  changes: number
  entities: EntityChange[]
}
