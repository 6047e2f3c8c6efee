// Compares two texts line by line.

/** number counts the lines of the old text if the line is removed, and otherwise those of the new one. */
export interface Line { change: 'removed' | 'added' | 'none', number: number, text: string }

/** The unchanged lines that are shown on each side of a change. */
const context = 3
/** Beyond this many pairs of lines, the old text counts as replaced from its first change on. */
const mostPairs = 16_000_000

const linesOf = (text: string) => text ? text.split('\n') : []

/** Returns a function that counts the lines which a from line i on and b from line j on have in common. */
function commonOf(a: string[], b: string[]): (i: number, j: number) => number {
  if (a.length * b.length > mostPairs) {
    return () => 0
  }
  const width = b.length + 1
  const counts = new Uint16Array((a.length + 1) * width)
  const common = (i: number, j: number) => counts[i * width + j]!
  for (let i = a.length - 1; i >= 0; i--) {
    for (let j = b.length - 1; j >= 0; j--) {
      counts[i * width + j] = a[i] === b[j] ? common(i + 1, j + 1) + 1 : Math.max(common(i + 1, j), common(i, j + 1))
    }
  }
  return common
}

function compare(a: string[], b: string[]): Line[] {
  const common = commonOf(a, b)
  const lines: Line[] = []
  let i = 0
  let j = 0
  while (i < a.length || j < b.length) {
    if (a[i] === b[j]) {
      lines.push({ change: 'none', number: j + 1, text: b[j]! })
      i++
      j++
    } else if (j === b.length || (i < a.length && common(i + 1, j) >= common(i, j + 1))) {
      lines.push({ change: 'removed', number: i + 1, text: a[i]! })
      i++
    } else {
      lines.push({ change: 'added', number: j + 1, text: b[j]! })
      j++
    }
  }
  return lines
}

/** The changed lines and those around them. Null stands for a run of other lines. */
export function changedLines(before: string, after: string): Array<Line | null> {
  const lines = compare(linesOf(before), linesOf(after))
  const isNearChange = (i: number) => lines.slice(Math.max(0, i - context), i + context + 1).some(({ change }) => change !== 'none')
  return lines.map((line, i) => isNearChange(i) ? line : null).filter((line, i, all) => line || all[i - 1] !== null)
}
