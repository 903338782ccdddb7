import { SeededRandom } from '@millrace/runtime'

/** The random choices from which a program is generated. */
export class Choices extends SeededRandom {
  /** Returns a random integer from `min` to `max`, inclusive. */
  between(min: number, max: number): number {
    return min + this.below(max - min + 1)
  }

  oneIn(count: number): boolean {
    return this.below(count) === 0
  }

  pick<const T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T
  }

  list<T>(min: number, max: number, create: (index: number) => T): T[] {
    return Array.from({ length: this.between(min, max) }, (_, index) => create(index))
  }
}
