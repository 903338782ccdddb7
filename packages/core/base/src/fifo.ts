/** A FIFO queue whose `shift` takes amortized constant time. `Array.prototype.shift` copies a long array. */
export class Fifo<T> {
  private readonly items: (T | undefined)[] = []
  private from = 0

  get length(): number {
    return this.items.length - this.from
  }

  get first(): T | undefined {
    return this.items[this.from]
  }

  at(index: number): T | undefined {
    return this.items[this.from + index]
  }

  push(item: T): void {
    this.items.push(item)
  }

  /** Sorts the items. The sort is stable. */
  sort(compare: (a: T, b: T) => number): void {
    this.items.splice(0, this.from)
    this.from = 0
    this.items.sort((a, b) => compare(a as T, b as T))
  }

  shift(): T | undefined {
    const item = this.items[this.from]
    this.items[this.from++] = undefined
    if (2 * this.from >= this.items.length) {
      this.items.splice(0, this.from)
      this.from = 0
    }
    return item
  }
}
