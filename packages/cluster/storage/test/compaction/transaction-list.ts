import { baseOffset, crc32c, isControl, isTransactional, nextOffset, producerId, readControl } from '@millrace/records'
import type { BatchObserver } from '../../src/index.ts'

interface Entry {
  readonly producer: number
  readonly base: number
  readonly end: number
  readonly kind: 'plain' | 'transactional' | 'commit' | 'abort'
}

export interface Aborted {
  readonly producerId: number
  readonly firstOffset: number
  readonly lastOffset: number
}

/** The producer state that compaction and `read_committed` consumers need from an observer. */
export interface ProducerObserver extends BatchObserver {
  readonly firstOpenOffset: number
  firstUndecidedOffset(highWatermark: number): number
  isAborted(producerId: number, offset: number): boolean
  abortedWithin(from: number, below: number): readonly Aborted[]
  lastBatchOf(producerId: number): number | null
}

/**
 * A simple model of the broker's producer state. It lists every batch that has a producer ID, and answers all queries
 * from that list.
 */
export class TransactionList implements ProducerObserver {
  firstOpenOffset = Infinity
  private entries: Entry[] = []
  private aborted: Aborted[] = []
  private ended: Aborted[] = []

  load(snapshot: Uint8Array | null, endOffset: number): boolean {
    const [crc, content = '[]'] = snapshot === null ? [] : Buffer.from(snapshot).toString().split('|')
    const isDamaged = snapshot !== null && crc !== String(crc32c(Buffer.from(content)))
    this.entries = isDamaged ? [] : (JSON.parse(content) as Entry[])
    this.compute()
    return !isDamaged && this.entries.every(({ end }) => end <= endOffset)
  }

  replay(bytes: Uint8Array, at: number): void {
    const producer = producerId(bytes, at)
    if (producer < 0) return
    const kind = isControl(bytes, at)
      ? readControl(bytes, at).type
      : isTransactional(bytes, at)
        ? 'transactional'
        : 'plain'
    this.entries.push({
      producer,
      base: baseOffset(bytes, at),
      end: nextOffset(bytes, at),
      kind: kind as Entry['kind'],
    })
    this.compute()
  }

  appended(bytes: Uint8Array, at: number): void {
    this.replay(bytes, at)
  }

  truncated(endOffset: number): boolean {
    this.entries = this.entries.filter(({ end }) => end <= endOffset)
    this.compute()
    return true
  }

  snapshot(): Uint8Array {
    const content = JSON.stringify(this.entries)
    return Buffer.from(`${crc32c(Buffer.from(content))}|${content}`)
  }

  firstUndecidedOffset(highWatermark: number): number {
    const undecided = this.ended.filter(({ lastOffset }) => lastOffset >= highWatermark)
    return Math.min(this.firstOpenOffset, ...undecided.map(({ firstOffset }) => firstOffset))
  }

  isAborted(producer: number, offset: number): boolean {
    return this.abortedWithin(offset, offset + 1).some(({ producerId: id }) => id === producer)
  }

  abortedWithin(from: number, below: number): readonly Aborted[] {
    return this.aborted.filter((txn) => txn.firstOffset < below && txn.lastOffset >= from)
  }

  lastBatchOf(producer: number): number | null {
    const last = this.entries.findLast(({ producer: id, kind }) => id === producer && /plain|transactional/.test(kind))
    return last === undefined ? null : last.end - 1
  }

  private compute(): void {
    const open = new Map<number, number>()
    this.aborted = []
    this.ended = []
    for (const { producer, base, kind } of this.entries) {
      const firstOffset = open.get(producer)
      if (kind === 'transactional') open.set(producer, firstOffset ?? base)
      if (kind === 'plain' || kind === 'transactional') continue
      if (firstOffset === undefined) continue
      const transaction = { producerId: producer, firstOffset, lastOffset: base }
      this.ended.push(transaction)
      if (kind === 'abort') this.aborted.push(transaction)
      open.delete(producer)
    }
    this.firstOpenOffset = Math.min(Infinity, ...open.values())
  }
}
