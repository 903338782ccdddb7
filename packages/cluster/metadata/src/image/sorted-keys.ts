/** The maximum number of keys per chunk, which bounds what one change has to move or copy. */
const CHUNK = 128

interface Chunk {
  /** The `token` of the only set that may modify this chunk in place. */
  readonly owner: symbol
  /** The chunk's keys in ascending order. Never empty. */
  readonly keys: number[]
}

/** A sorted set of numbers that uses about ten bytes per element. Clones share their chunks by copy-on-write. */
export class SortedKeys {
  size = 0
  private chunks: Chunk[] = []
  private token = Symbol()

  add(key: number): void {
    const last = this.chunks.at(-1)?.keys
    const isLargest = last === undefined || key > (last.at(-1) as number)
    if (isLargest && (last === undefined || last.length >= CHUNK)) this.chunks.push(this.chunk([key]))
    else if (isLargest) this.mutableChunk(this.chunks.length - 1).push(key)
    else if (!this.insert(key)) return
    this.size++
  }

  /** Deletes the keys from `from` up to, but not including, `to`. */
  deleteRange(from: number, to: number): void {
    const first = this.findChunk(from)
    let at = first
    for (let chunk = this.chunks[at]; chunk !== undefined && (chunk.keys[0] as number) < to; chunk = this.chunks[at]) {
      const start = lowerBound(chunk.keys, from)
      const count = lowerBound(chunk.keys, to) - start
      this.size -= count
      if (count === chunk.keys.length) this.chunks.splice(at, 1)
      else if (count > 0) this.mutableChunk(at++).splice(start, count)
      else return
    }
    this.mergeIfSmall(first)
    this.mergeIfSmall(first - 1)
  }

  /** The smallest key that is not below `from`; -1 if there is none. */
  next(from: number): number {
    const keys = this.chunks[this.findChunk(from)]?.keys
    return keys === undefined ? -1 : (keys[lowerBound(keys, from)] as number)
  }

  clone(): SortedKeys {
    const copy = new SortedKeys()
    copy.size = this.size
    copy.chunks = this.chunks.slice()
    this.token = Symbol()
    return copy
  }

  private insert(key: number): boolean {
    const at = this.findChunk(key)
    const keys = this.mutableChunk(at)
    const position = lowerBound(keys, key)
    if (keys[position] === key) return false
    keys.splice(position, 0, key)
    if (keys.length > CHUNK)
      this.chunks.splice(at, 1, this.chunk(keys.slice(0, CHUNK / 2)), this.chunk(keys.slice(CHUNK / 2)))
    return true
  }

  /** Merges two small neighboring chunks, so that deletions cannot leave one chunk per key. */
  private mergeIfSmall(at: number): void {
    if (at < 0 || at + 1 >= this.chunks.length) return
    const { keys } = this.chunks[at] as Chunk
    const { keys: following } = this.chunks[at + 1] as Chunk
    if (keys.length + following.length <= CHUNK / 2) this.chunks.splice(at, 2, this.chunk(keys.concat(following)))
  }

  /** Returns the index of the first chunk that has a key >= `key`, or `chunks.length` if there is none. */
  private findChunk(key: number): number {
    let low = 0
    for (let high = this.chunks.length; low < high;) {
      const middle = (low + high) >>> 1
      const { keys } = this.chunks[middle] as Chunk
      if ((keys[keys.length - 1] as number) < key) low = middle + 1
      else high = middle
    }
    return low
  }

  private mutableChunk(at: number): number[] {
    const { owner, keys } = this.chunks[at] as Chunk
    return owner === this.token ? keys : (this.chunks[at] = this.chunk(keys.slice())).keys
  }

  private chunk(keys: number[]): Chunk {
    return { owner: this.token, keys }
  }
}

/** The position of the first key that is not below `key`. */
function lowerBound(keys: readonly number[], key: number): number {
  let low = 0
  for (let high = keys.length; low < high;) {
    const middle = (low + high) >>> 1
    if ((keys[middle] as number) < key) low = middle + 1
    else high = middle
  }
  return low
}
