/** A binary min-heap. Equal items come out in no particular order. */
export class Heap<T> {
  #items: T[] = []
  readonly #compare: (a: T, b: T) => number
  readonly #moved: ((item: T, index: number) => void) | undefined

  /**
   * `compare` works as in `Array.sort`. `moved` is called whenever an item's index changes, so that callers can pass
   * that index to `update` and `siftUp`.
   */
  constructor(compare: (a: T, b: T) => number, moved?: (item: T, index: number) => void) {
    this.#compare = compare
    this.#moved = moved
  }

  get size(): number {
    return this.#items.length
  }

  peek(): T | undefined {
    return this.#items[0]
  }

  push(item: T): void {
    this.siftUp(this.#items.push(item) - 1)
  }

  pop(): T | undefined {
    const first = this.#items[0]
    const last = this.#items.pop() as T
    if (this.size > 0) this.#siftDown(last, 0)
    return first
  }

  /** Removes all items for which `predicate` returns false, in linear time. */
  retain(predicate: (item: T) => boolean): void {
    this.#items = this.#items.filter(predicate)
    for (let at = this.size - 1; at >= 0; at--) this.#siftDown(this.#items[at] as T, at)
  }

  /** Restores the order after the item at this index has changed. */
  update(index: number): void {
    const item = this.#items[index] as T
    this.#siftDown(item, this.siftUp(index))
  }

  /** A cheaper `update` for an item whose sort key has decreased. Returns its new index. */
  siftUp(index: number): number {
    const items = this.#items
    const item = items[index] as T
    let at = index
    while (at > 0) {
      const parent = (at - 1) >> 1
      if (this.#compare(item, items[parent] as T) >= 0) break
      this.#put(items[parent] as T, at)
      at = parent
    }
    this.#put(item, at)
    return at
  }

  #siftDown(item: T, index: number): void {
    const items = this.#items
    let at = index
    for (let child = 2 * at + 1; child < items.length; child = 2 * at + 1) {
      if (child + 1 < items.length && this.#compare(items[child + 1] as T, items[child] as T) < 0) child++
      if (this.#compare(items[child] as T, item) >= 0) break
      this.#put(items[child] as T, at)
      at = child
    }
    this.#put(item, at)
  }

  #put(item: T, index: number): void {
    this.#items[index] = item
    this.#moved?.(item, index)
  }
}
