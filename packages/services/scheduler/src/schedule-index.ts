import { hash } from 'node:crypto'
import { Heap } from '@millrace/base'

/** Where a waiting record is in its schedule topic, and when it is due. */
export interface IndexEntry {
  readonly dueMs: number
  readonly offset: number
}

/** 96 bits of a schedule ID's SHA-256 hash. With a billion IDs, the probability of any collision is below 10^-11. */
type Fingerprint = readonly [number, number, number]

/**
 * The index is sharded, so that resizing never blocks the event loop for long, even with tens of millions of entries.
 */
const SHARDS = 128

/**
 * Indexes the waiting records of a schedule topic by due time and by ID. Ties are broken by offset. It stores neither
 * payloads nor full IDs, so a growing index needs at most 38 bytes per record.
 */
export class ScheduleIndex {
  private readonly shards = new Map<number, Shard>()

  get size(): number {
    return [...this.shards.values()].reduce((sum, shard) => sum + shard.size, 0)
  }

  /** The memory that the entries use. */
  get bytes(): number {
    return [...this.shards.values()].reduce((sum, shard) => sum + shard.bytes, 0)
  }

  /** The earliest due time, or Infinity if the index is empty. */
  get nextDueMs(): number {
    return [...this.shards.values()].reduce((first, shard) => Math.min(first, shard.entry(0).dueMs), Infinity)
  }

  get(id: Uint8Array): IndexEntry | null {
    const print = fingerprint(id)
    return this.shards.get(print[0] & (SHARDS - 1))?.get(print) ?? null
  }

  /** Adds or replaces the entry of an ID. Null removes it. */
  set(id: Uint8Array, entry: IndexEntry | null): void {
    const print = fingerprint(id)
    const number = print[0] & (SHARDS - 1)
    const shard = this.shards.get(number) ?? (entry === null ? null : new Shard())
    if (shard === null) return
    shard.remove(print)
    if (entry !== null) shard.add(print, entry)
    if (shard.size === 0) this.shards.delete(number)
    else this.shards.set(number, shard)
  }

  /** The first entries that are due by `untilMs`, in order. */
  due(untilMs: number, limit: number): IndexEntry[] {
    const candidates = new Heap<{ shard: Shard; at: number; entry: IndexEntry }>((a, b) =>
      deliveryOrder(a.entry, b.entry),
    )
    const offer = (shard: Shard, at: number): void => {
      const entry = at < shard.size ? shard.entry(at) : null
      if (entry !== null && entry.dueMs <= untilMs) candidates.push({ shard, at, entry })
    }
    for (const shard of this.shards.values()) offer(shard, 0)
    const entries: IndexEntry[] = []
    for (let next = candidates.pop(); next !== undefined && entries.length < limit; next = candidates.pop()) {
      entries.push(next.entry)
      offer(next.shard, 2 * next.at + 1)
      offer(next.shard, 2 * next.at + 2)
    }
    return entries
  }

  /** Yields all due times in no particular order. The index must not change during the iteration. */
  *dueTimes(): Generator<number, void> {
    for (const shard of this.shards.values()) for (let at = 0; at < shard.size; at++) yield shard.entry(at).dueMs
  }
}

export function deliveryOrder(a: IndexEntry, b: IndexEntry): number {
  return a.dueMs - b.dueMs || a.offset - b.offset
}

function fingerprint(id: Uint8Array): Fingerprint {
  // A string is cheaper to allocate than a buffer.
  const digest = hash('sha256', id, 'binary')
  const word = (at: number): number =>
    digest.charCodeAt(at) |
    (digest.charCodeAt(at + 1) << 8) |
    (digest.charCodeAt(at + 2) << 16) |
    (digest.charCodeAt(at + 3) << 24)
  return [word(0), word(4), word(8)]
}

const GROWTH = 1.125
const MAX_LOAD = 0.8
const MIN_CAPACITY = 4
const EMPTY = -1

/** A binary min-heap in typed arrays, with a hash table (linear probing) from fingerprints to positions in the heap. */
class Shard {
  size = 0
  /** The due time and offset of each heap entry. */
  private times = new Float64Array()
  private prints = new Int32Array()
  private slots = new Int32Array()

  constructor() {
    this.resize()
  }

  get bytes(): number {
    return this.times.byteLength + this.prints.byteLength + this.slots.byteLength
  }

  entry(at: number): IndexEntry {
    return { dueMs: this.times[2 * at] as number, offset: this.times[2 * at + 1] as number }
  }

  get(print: Fingerprint): IndexEntry | null {
    const at = this.slots[this.find(print)] as number
    return at === EMPTY ? null : this.entry(at)
  }

  /** Adds an entry. Its fingerprint must not be in the shard yet. */
  add(print: Fingerprint, { dueMs, offset }: IndexEntry): void {
    if (this.size === this.capacity) this.resize()
    const at = this.size++
    this.times[2 * at] = dueMs
    this.times[2 * at + 1] = offset
    for (let word = 0; word < 3; word++) this.prints[3 * at + word] = print[word] as number
    this.slots[this.probe(at, EMPTY)] = at
    this.siftUp(at)
  }

  remove(print: Fingerprint): void {
    const at = this.slots[this.find(print)] as number
    if (at === EMPTY) return
    const last = --this.size
    this.swap(at, last)
    this.vacate(this.probe(last, last))
    if (at < last) this.siftDown(this.siftUp(at))
    if (this.capacity > 2 * this.size + MIN_CAPACITY) this.resize()
  }

  private get capacity(): number {
    return this.times.length / 2
  }

  private resize(): void {
    const { times, prints, size } = this
    const capacity = Math.floor(size * GROWTH) + MIN_CAPACITY
    this.times = new Float64Array(2 * capacity)
    this.times.set(times.subarray(0, 2 * size))
    this.prints = new Int32Array(3 * capacity)
    this.prints.set(prints.subarray(0, 3 * size))
    this.slots = new Int32Array(Math.ceil(capacity / MAX_LOAD)).fill(EMPTY)
    for (let at = 0; at < size; at++) this.slots[this.probe(at, EMPTY)] = at
  }

  /** Returns the hash table slot of a fingerprint, or an empty slot if it is absent. */
  private find([first, second, third]: Fingerprint): number {
    const { slots, prints } = this
    for (let slot = this.home(second); ; slot = this.next(slot)) {
      const at = slots[slot] as number
      if (at === EMPTY) return slot
      if (prints[3 * at] === first && prints[3 * at + 1] === second && prints[3 * at + 2] === third) return slot
    }
  }

  /** Follows the probe sequence of the heap entry `at`, and returns the first slot that holds `value`. */
  private probe(at: number, value: number): number {
    let slot = this.home(this.prints[3 * at + 1] as number)
    while (this.slots[slot] !== value) slot = this.next(slot)
    return slot
  }

  private home(word: number): number {
    return (word & 0x7fffffff) % this.slots.length
  }

  private next(slot: number): number {
    return slot + 1 === this.slots.length ? 0 : slot + 1
  }

  /** Empties a slot by backward-shift deletion: later entries move back, but never before their home slot. */
  private vacate(first: number): void {
    const { slots, prints } = this
    const distance = (from: number, to: number): number => (to - from + slots.length) % slots.length
    let hole = first
    for (let slot = this.next(hole); slots[slot] !== EMPTY; slot = this.next(slot)) {
      const at = slots[slot] as number
      if (distance(this.home(prints[3 * at + 1] as number), slot) < distance(hole, slot)) continue
      slots[hole] = at
      hole = slot
    }
    slots[hole] = EMPTY
  }

  private precedes(one: number, other: number): boolean {
    const { times } = this
    const byTime = (times[2 * one] as number) - (times[2 * other] as number)
    return (byTime || (times[2 * one + 1] as number) - (times[2 * other + 1] as number)) < 0
  }

  /** Moves an entry up the heap, and returns its new position. */
  private siftUp(from: number): number {
    let at = from
    for (; at > 0 && this.precedes(at, (at - 1) >> 1); at = (at - 1) >> 1) this.swap(at, (at - 1) >> 1)
    return at
  }

  private siftDown(from: number): void {
    for (let at = from, child = 2 * at + 1; child < this.size; at = child, child = 2 * at + 1) {
      if (child + 1 < this.size && this.precedes(child + 1, child)) child++
      if (!this.precedes(child, at)) return
      this.swap(at, child)
    }
  }

  private swap(one: number, other: number): void {
    const oneSlot = this.probe(one, one)
    this.slots[this.probe(other, other)] = one
    this.slots[oneSlot] = other
    swapRuns(this.times, 2 * one, 2 * other, 2)
    swapRuns(this.prints, 3 * one, 3 * other, 3)
  }
}

// oxlint-disable-next-line max-params -- an options object would be one more allocation per swap.
function swapRuns(array: Float64Array | Int32Array, one: number, other: number, length: number): void {
  for (let step = 0; step < length; step++) {
    const kept = array[one + step] as number
    array[one + step] = array[other + step] as number
    array[other + step] = kept
  }
}
