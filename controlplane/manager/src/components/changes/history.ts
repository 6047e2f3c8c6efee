// The revisions that /history lists.
import type { RouteLocationRaw } from 'vue-router'
import { adminAPI, type Page } from '@/api/client'
import { may, seesAll } from '@/api/rights'
import type { RevisionSummary } from './words'

export interface Revision extends RevisionSummary {
  revision: number
  committed_at: number | null
  actor: string | null
  author: 'operator' | 'gateway' | 'kubernetes'
  restorable: boolean
  operator_change: boolean
  /** Whether it changed only consumers, so that a rollback past it keeps it. */
  consumers_only: boolean
}

/** The ID of a service or of a route, to select the changes that affected it. */
export interface Scope { service?: string, route?: string }

export interface HistoryQuery extends Scope {
  size: number
  offset?: string
  search?: string
  author?: string
  operator_change?: boolean
  since?: number
}

/** Leaves out the gateway's own writes, such as tokens and the state of ACME orders. */
export const notByGateway = { author: 'operator,kubernetes' }

export const mayReadHistory = (): boolean => seesAll('configuration') || may('entities', 'read')

/** Revisions of the current workspace, or of all workspaces when the default one is selected. The newest is first. */
export const revisions = (params: HistoryQuery): Promise<Page<Revision>> => adminAPI.get('history', { global: seesAll('configuration'), params })

/** The page with the changes that affected a service. The latest one is open. */
export const historyOf = (service: string): RouteLocationRaw => ({ name: 'history', query: { service } })
