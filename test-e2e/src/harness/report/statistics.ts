export function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}

/** Returns the highest value, or 0 if there is none. Unlike `Math.max`, it takes any number of values. */
export function highest(values: readonly number[]): number {
  return values.reduce((max, value) => Math.max(max, value), 0)
}

/** Returns the nearest-rank percentile of values in any order, or NaN if there are none. */
export function percentile(values: ArrayLike<number>, percent: number): number {
  const rank = Math.max(1, Math.ceil((percent * values.length) / 100))
  return Float64Array.from(values).toSorted()[rank - 1] ?? NaN
}

/** Returns the middle value. Of an even number of values, it returns the lower of the two in the middle. */
export function median(values: ArrayLike<number>): number {
  return percentile(values, 50)
}
