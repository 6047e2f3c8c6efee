// Counts the changes that a rollback undoes, also those that a filter hides.
import type { Page } from '@/api/client'
import { revisions, type Revision } from '@/components/changes/history'
import { plural } from '@/format'

/** The latest changes that a rollback can undo. */
export const latestChanges = (): Promise<Page<Revision>> => revisions({ operator_change: true, size: 200 })

export const changesAfter = (latest: Page<Revision>, revision: number): Revision[] => latest.data.filter((r) => r.revision > revision)

/** Those of changesAfter that a rollback undoes. */
export const undoneAfter = (latest: Page<Revision>, revision: number, includeConsumers = false): Revision[] =>
  changesAfter(latest, revision).filter((r) => includeConsumers || !r.consumers_only)

/** Such as "3 later changes". */
export function countAfter(latest: Page<Revision>, revision: number, includeConsumers = false): string {
  const mayHaveMore = latest.offset && changesAfter(latest, revision).length === latest.data.length
  return `${mayHaveMore ? 'at least ' : ''}${plural(undoneAfter(latest, revision, includeConsumers).length, 'later change')}`
}
