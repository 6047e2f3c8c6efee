// Axis and stacking helpers for charts.

/** The smallest number >= n that is 1, 2, 2.5 or 5 times a power of ten. */
export function roundUp(n: number): number {
  if (n <= 0) {
    return 1
  }
  const power = 10 ** Math.floor(Math.log10(n))
  const step = [1, 2, 2.5, 5, 10].find((s) => n <= s * power * 1.0000001) ?? 10
  return step * power
}

/** Evenly spaced axis ticks from 0 to a round number that is at least most. */
export function ticks(most: number): number[] {
  const top = roundUp(most)
  // Prefer the number of parts whose step is a whole multiple of the unit of top's second digit.
  const unit = 10 ** Math.floor(Math.log10(top) - 1)
  const n = [4, 5].find((parts) => Number.isInteger(Number((top / parts / unit).toPrecision(6)))) ?? 4
  return Array.from({ length: n + 1 }, (_, i) => top * i / n)
}

/** The cumulative sums of the series, for a stacked chart. */
export function stacked(series: Array<Array<number | null>>): number[][] {
  const sums: number[][] = []
  series.forEach((values, i) => {
    sums.push(values.map((v, at) => (v ?? 0) + (i > 0 ? sums[i - 1]![at]! : 0)))
  })
  return sums
}
