import assert from 'node:assert/strict'
import type { Steps } from '@millrace/base'
import { baseOffset, crc32c, nextOffset, storedCrc } from '@millrace/records'
import type { BatchObserver, LargeState } from '../src/index.ts'

interface Entry {
  readonly base: number
  readonly end: number
  readonly crc: number
}

/** An observer that lists every batch of its log, so that tests can compare the list with the log. */
export class BatchList implements BatchObserver {
  entries: Entry[] = []
  /** Number of replayed batches, and of loaded snapshots. */
  replayed = 0
  loaded = 0
  /** Whether the observer can undo the next truncation itself, without a replay. */
  canUndo: () => boolean

  constructor(canUndo: () => boolean = () => true) {
    this.canUndo = canUndo
  }

  get offsets(): number[] {
    return this.entries.map(({ base }) => base)
  }

  load(snapshot: Uint8Array | null, endOffset: number): boolean {
    this.entries = []
    if (snapshot === null) return true
    const text = new TextDecoder().decode(snapshot)
    const [crc, content] = text.split('|')
    if (content === undefined || crc !== String(crc32c(new TextEncoder().encode(content)))) return false
    this.entries = JSON.parse(content) as Entry[]
    this.loaded++
    assert.ok((this.entries.at(-1)?.end ?? 0) <= endOffset, 'a snapshot knows no more than its name says')
    return true
  }

  replay(bytes: Uint8Array, at: number): void {
    this.replayed++
    this.add(bytes, at)
  }

  appended(bytes: Uint8Array, at: number): void {
    this.add(bytes, at)
  }

  truncated(endOffset: number): boolean {
    if (!this.canUndo()) return false
    this.entries = this.entries.filter(({ end }) => end <= endOffset)
    return true
  }

  snapshot(): Uint8Array {
    return encode(this.entries)
  }

  private add(bytes: Uint8Array, at: number): void {
    const base = baseOffset(bytes, at)
    assert.ok(base >= (this.entries.at(-1)?.end ?? 0), `batch ${base} after ${this.entries.at(-1)?.end}`)
    this.entries.push({ base, end: nextOffset(bytes, at), crc: storedCrc(bytes, at) })
  }
}

/** A `BatchList` that is snapshotted like a large state: incrementally, over several event loop turns. */
export class LargeBatchList extends BatchList implements LargeState {
  readonly large = this

  get minSnapshotBytes(): number {
    return 40 * this.entries.length
  }

  knowsChangesSince(offset: number): boolean {
    return offset >= (this.entries[0]?.base ?? Infinity)
  }

  *snapshotInSteps(since: number | null): Steps<Uint8Array[]> {
    const bytes = encode(this.entries.filter(({ base }) => base >= (since ?? 0)))
    if (bytes.length % 3 === 0) yield
    return [bytes.subarray(0, 10), bytes.subarray(10)]
  }

  *loadInSteps({ bytes, endOffset, isIncrement }: Parameters<LargeState['loadInSteps']>[0]): Steps<boolean> {
    const before = isIncrement ? this.entries : []
    yield
    if (!this.load(bytes.subarray(0, bytes.length), endOffset)) return false
    this.entries = [...before, ...this.entries]
    return true
  }
}

/** Limits that give even a small log many snapshots, most of them incremental. */
export const MANY_SNAPSHOTS = {
  producerSnapshotIntervalBytes: 1500,
  wholeProducerStateBytes: 100,
  producerIncrements: 5,
  producerSnapshotWriteBytes: 150,
  producerSnapshotRemovals: 2,
  unindexedBytes: 1000,
}

function encode(entries: readonly Entry[]): Uint8Array {
  const content = JSON.stringify(entries)
  return new TextEncoder().encode(`${crc32c(new TextEncoder().encode(content))}|${content}`)
}

/** Returns the entries that a `BatchList` should have for these batches. */
export function listOf(batches: readonly Uint8Array[]): Entry[] {
  return batches.map((batch) => ({ base: baseOffset(batch, 0), end: nextOffset(batch, 0), crc: storedCrc(batch, 0) }))
}
