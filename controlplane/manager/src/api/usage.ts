// The responses of the usage endpoints.
export interface Requests { requests: number, statuses: Record<'1xx' | '2xx' | '3xx' | '4xx' | '5xx' | '429', number> }

export interface UsageRow extends Requests { consumer: { id: string, username: string | null, custom_id: string | null } }

/** A plugin config. It has only an id if the caller may not read it. */
export interface Limiter extends Partial<Record<'route' | 'service' | 'consumer' | 'consumer_group', { id: string, name?: string } | null>> {
  id: string
  name?: string
  log_only?: boolean | null
}

export interface Quota {
  plugin: Limiter
  window?: string
  limit?: number
  credential?: string
  remaining: number | null
  reset: number | null
  unknown?: string
  replaces: Array<{ plugin: Limiter, limits: Record<string, number> }>
}

export interface Credential { id: string, kind: string, created_at: number, ttl: number | null, last_used_at: number | null }

export interface Quotas { quotas: Quota[], quotas_unknown: string | null }

/** An entry of /usage/quotas. main_quota stands for the consumer's plan. */
export interface Plan extends Quotas { consumer: { id: string }, main_quota: Quota | null }

/** incomplete says why the counts may be too low. */
export interface Completeness { incomplete: string | null }

export interface Usage extends Requests, Quotas, Completeness {
  days: Array<Requests & { date: string }>
  credentials: Credential[]
}

/** A row of a route's callers, whose consumer is null for anonymous requests, or of a consumer's routes. */
export interface Calls {
  consumer?: UsageRow['consumer'] | null
  route?: { id: string, name: string | null }
  last_call_at: number
  calls: number
}

/** How complete a list of Calls is. */
export interface Coverage { recorded_since: number | null, full: boolean }
