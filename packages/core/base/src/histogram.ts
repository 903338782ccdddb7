/** The inclusive upper bounds of the buckets of a {@link Histogram}. */
export const BUCKET_BOUNDS_US: readonly number[] = [
  500,
  1e3,
  2.5e3,
  5e3,
  1e4,
  2.5e4,
  5e4,
  1e5,
  2.5e5,
  5e5,
  1e6,
  2.5e6,
  5e6,
  1e7,
  3e7,
  Infinity,
]

/** Counts durations in fixed buckets. Recording one allocates nothing. */
export class Histogram {
  readonly #buckets = new Float64Array(BUCKET_BOUNDS_US.length)
  #sumUs = 0

  record(us: number): void {
    let at = 0
    while (us > (BUCKET_BOUNDS_US[at] as number)) at++
    this.#buckets[at] = (this.#buckets[at] as number) + 1
    this.#sumUs += us
  }

  get sumUs(): number {
    return this.#sumUs
  }

  get count(): number {
    return this.countUpTo(Infinity)
  }

  /** Returns how many durations were at most `boundUs`, which must be one of the bucket bounds. */
  countUpTo(boundUs: number): number {
    return this.#buckets.reduce(
      (sum, count, at) => ((BUCKET_BOUNDS_US[at] as number) <= boundUs ? sum + count : sum),
      0,
    )
  }
}
