import { SeededRandom } from '../../../../cluster/runtime/src/random.ts'

/** Random choices that are reproducible from a seed. */
export class Random {
  private readonly random: SeededRandom

  constructor(seed: number) {
    this.random = new SeededRandom(`${seed}`)
  }

  next(): number {
    return this.random.uint32() / 2 ** 32
  }

  /** Returns an integer from `from` to `to`, inclusive. */
  int(from: number, to: number): number {
    return from + Math.floor(this.next() * (to - from + 1))
  }

  chance(of: number): boolean {
    return this.next() < of
  }

  pick<T>(list: readonly T[]): T {
    return list[Math.floor(this.next() * list.length)] as T
  }

  shuffled<T>(list: readonly T[]): T[] {
    const result = [...list]
    for (let at = result.length - 1; at > 0; at--) {
      const other = this.int(0, at)
      ;[result[at], result[other]] = [result[other] as T, result[at] as T]
    }
    return result
  }
}
