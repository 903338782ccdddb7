/** A min-heap by timestamp. Equal timestamps keep their insertion order. */
export class TimeHeap<T> {
  private readonly times: number[] = []
  private readonly order: number[] = []
  private readonly values: T[] = []
  private added = 0

  /** The earliest time, or Infinity. */
  get next(): number {
    return this.times[0] ?? Infinity
  }

  add(time: number, value: T): void {
    let at = this.times.length
    const order = this.added++
    while (at > 0) {
      const parent = (at - 1) >> 1
      if ((this.times[parent] as number) <= time) break
      this.move(parent, at)
      at = parent
    }
    this.place(at, time, order, value)
  }

  /** Removes and returns the earliest value. Only for a heap that is not empty. */
  take(): T {
    const first = this.values[0] as T
    const time = this.times.pop() as number
    const order = this.order.pop() as number
    const value = this.values.pop() as T
    if (this.times.length > 0) this.sink(time, order, value)
    return first
  }

  private sink(time: number, order: number, value: T): void {
    const { length } = this.times
    let at = 0
    for (let child = 1; child < length; child = 2 * at + 1) {
      if (child + 1 < length && this.isBefore(child + 1, this.times[child] as number, this.order[child] as number))
        child++
      if (!this.isBefore(child, time, order)) break
      this.move(child, at)
      at = child
    }
    this.place(at, time, order, value)
  }

  private isBefore(at: number, time: number, order: number): boolean {
    const own = this.times[at] as number
    return own < time || (own === time && (this.order[at] as number) < order)
  }

  private move(from: number, to: number): void {
    this.place(to, this.times[from] as number, this.order[from] as number, this.values[from] as T)
  }

  private place(at: number, time: number, order: number, value: T): void {
    this.times[at] = time
    this.order[at] = order
    this.values[at] = value
  }
}
