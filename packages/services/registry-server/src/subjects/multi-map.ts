/**
 * A map from each key to a set of values. Most keys have a single value, which is stored without a set to save memory.
 */
export class MultiMap<Key, Value extends object> {
  private readonly groups = new Map<Key, Value | Set<Value>>()

  get size(): number {
    return this.groups.size
  }

  get(key: Key): readonly Value[] {
    const found = this.groups.get(key)
    return found === undefined ? [] : found instanceof Set ? [...found] : [found]
  }

  has(key: Key): boolean {
    return this.groups.has(key)
  }

  add(key: Key, value: Value): void {
    const found = this.groups.get(key)
    if (found === undefined) this.groups.set(key, value)
    else if (found instanceof Set) found.add(value)
    else if (found !== value) this.groups.set(key, new Set([found, value]))
  }

  delete(key: Key, value: Value): void {
    const found = this.groups.get(key)
    if (found === value) this.groups.delete(key)
    else if (found instanceof Set && found.delete(value) && found.size === 0) this.groups.delete(key)
  }

  clear(): void {
    this.groups.clear()
  }
}
