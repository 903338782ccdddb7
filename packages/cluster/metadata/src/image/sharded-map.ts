interface Shard<Key, Value> {
  /** The `token` of the only map that may modify this shard in place. */
  readonly owner: symbol
  readonly entries: Map<Key, Value>
}

/**
 * A map that is cheap to clone, because clones share its shards by copy-on-write. Iteration goes shard by shard, in
 * insertion order within each shard.
 */
export class ShardedMap<Key, Value> {
  size = 0
  private readonly shardOf: (key: Key) => number
  private shards = new Map<number, Shard<Key, Value>>()
  private token = Symbol()

  constructor(shardOf: (key: Key) => number) {
    this.shardOf = shardOf
  }

  get(key: Key): Value | undefined {
    return this.shards.get(this.shardOf(key))?.entries.get(key)
  }

  set(key: Key, value: Value): void {
    const entries = this.mutableShard(this.shardOf(key))
    const before = entries.size
    this.size += entries.set(key, value).size - before
  }

  delete(key: Key): void {
    const number = this.shardOf(key)
    const entries = this.mutableShard(number)
    if (entries.delete(key)) this.size--
    if (entries.size === 0) this.shards.delete(number)
  }

  /**
   * Iterates over the values. If the map changes during iteration, each value is current, but new keys may be missed.
   */
  *values(): MapIterator<Value> {
    for (const [number, shard] of this.shards)
      for (const [key, value] of shard.entries) {
        const current = this.shards.get(number) === shard ? value : this.get(key)
        if (current !== undefined) yield current
      }
  }

  clone(): ShardedMap<Key, Value> {
    const copy = new ShardedMap<Key, Value>(this.shardOf)
    copy.size = this.size
    copy.shards = new Map(this.shards)
    this.token = Symbol()
    return copy
  }

  private mutableShard(number: number): Map<Key, Value> {
    const shard = this.shards.get(number)
    if (shard?.owner === this.token) return shard.entries
    const entries = new Map(shard?.entries)
    this.shards.set(number, { owner: this.token, entries })
    return entries
  }
}
