import type { Random } from './world.ts'

/** Makes random choices for generated test plans. */
export class Draw {
  private readonly random: Random

  constructor(random: Random) {
    this.random = random
  }

  /** An integer from `min` to `max`. */
  between(min: number, max: number): number {
    return min + this.random.below(max - min + 1)
  }

  /** Returns true with a probability of `percent` %. */
  chance(percent: number): boolean {
    return this.random.below(100) < percent
  }

  pick<T>(from: readonly T[]): T {
    return from[this.random.below(from.length)] as T
  }

  /** Chooses some of the values, in the order of `from`. */
  subset<T>(from: readonly T[], percent: number): T[] {
    return from.filter(() => this.chance(percent))
  }

  /** Picks a name at random, in proportion to its weight. */
  weighted<T extends string>(weights: Readonly<Partial<Record<T, number>>>): T {
    const entries = Object.entries(weights) as [T, number][]
    let at = this.random.below(entries.reduce((sum, [, weight]) => sum + weight, 0))
    for (const [name, weight] of entries) {
      if (at < weight) return name
      at -= weight
    }
    return (entries[0] as [T, number])[0]
  }

  /**
   * Returns 0 with a probability of `percent` %, and otherwise a number up to `max`. All orders of magnitude are
   * equally likely.
   */
  rate(percent: number, max: number): number {
    if (this.chance(percent)) return 0
    const bits = Math.ceil(Math.log2(max + 1))
    return Math.min(max, this.between(0, 2 ** this.between(1, bits)))
  }

  /** A duration from a tenth of the mean to three times the mean. */
  around(mean: number): number {
    const low = Math.max(1, Math.floor(mean / 10))
    return this.chance(50) ? this.between(low, mean) : this.between(mean, mean * 3)
  }
}
