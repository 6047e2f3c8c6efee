// Compares two texts line by line.
import { diffArrays } from 'diff'

/** number counts the lines of the old text if the line is removed, and otherwise those of the new one. */
export interface Line { change: 'removed' | 'added' | 'none', number: number, text: string }

/** The unchanged lines that are shown on each side of a change. */
const context = 3
/** Beyond this many changed lines, the whole text counts as replaced. */
const maxEditLength = 2000

const linesOf = (text: string) => text ? text.split('\n') : []

function compare(a: string[], b: string[]): Line[] {
  const runs = diffArrays(a, b, { maxEditLength }) ?? [{ value: a, removed: true, added: false }, { value: b, removed: false, added: true }]
  let before = 0
  let after = 0
  return runs.flatMap(({ value, removed, added }) => value.map((text): Line => {
    before += added ? 0 : 1
    after += removed ? 0 : 1
    return removed ? { change: 'removed', number: before, text } : { change: added ? 'added' : 'none', number: after, text }
  }))
}

/** The changed lines and those around them. Null stands for a run of other lines. */
export function changedLines(before: string, after: string): Array<Line | null> {
  const lines = compare(linesOf(before), linesOf(after))
  const isNearChange = (i: number) => lines.slice(Math.max(0, i - context), i + context + 1).some(({ change }) => change !== 'none')
  return lines.map((line, i) => isNearChange(i) ? line : null).filter((line, i, all) => line || all[i - 1] !== null)
}
