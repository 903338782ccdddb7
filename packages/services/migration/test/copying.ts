import { ErrorCode } from '@millrace/base'
import type { BatchPosition, StoredBatches } from '@millrace/client'
import type { ClientTimer, ClientWorld } from '@millrace/client/internal'
import { baseOffset, encodeBatch, isControl, isTransactional, nextOffset, producerId } from '@millrace/records'
import { onTestFinished } from 'vitest'
import type { CopiedPartition, OpenTransaction } from '../src/copy/copied-partition.ts'
import { BacklogThrottle } from '../src/copy/backlog-throttle.ts'
import { PartitionCopy } from '../src/copy/partition-copy.ts'
import { RateLimiter } from '../src/copy/rate-limiter.ts'

interface Made {
  readonly text?: string
  readonly records?: number
  readonly epoch?: number
  readonly timestamp?: number
}

export function batch(at: number, { text, records = 1, epoch = 0, timestamp = 1_000 }: Made = {}): Uint8Array {
  const all = Array.from({ length: records }, (_, number) => ({
    timestamp,
    key: null,
    value: Buffer.from(text ?? `record ${at + number}`),
    headers: [],
  }))
  return encodeBatch(all, { baseOffset: at, leaderEpoch: epoch })
}

/** A fake clock that the test advances. */
export class Time {
  private nowMs = 0
  private timers: { readonly atMs: number; readonly run: () => void }[] = []

  readonly clock = {
    now: () => this.nowMs,
    wallMs: () => this.nowMs,
    random: () => 0,
    after: (ms: number, run: () => void) => this.after(ms, run),
    afterReading: (run: () => void) => this.after(0, run),
  } as unknown as ClientWorld

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.after(ms, resolve))
  }

  async pass(ms: number): Promise<void> {
    const endMs = this.nowMs + ms
    for (;;) {
      await new Promise((resolve) => void setImmediate(resolve))
      const [next] = this.timers
      if (next === undefined || next.atMs > endMs) break
      this.timers.shift()
      this.nowMs = next.atMs
      next.run()
    }
    this.nowMs = endMs
  }

  private after(ms: number, run: () => void): ClientTimer {
    const due = { atMs: this.nowMs + ms, run }
    this.timers = [...this.timers, due].toSorted((one, other) => one.atMs - other.atMs)
    const timer = {
      cancel: () => void (this.timers = this.timers.filter((pending) => pending !== due)),
      unref: () => timer,
    }
    return timer
  }
}

export class Copied implements CopiedPartition {
  readonly topic = 'orders'
  readonly partition = 0
  readonly source = { topic: 'orders', topicId: 'hSsoLmkSRlCYXSPjO1mLDw' }
  readonly deleteRetentionMs = 60_000
  readonly isCompacted: boolean
  readonly batches: Uint8Array[]
  logStart = 0
  writtenMs = 0
  /** The offset up to which the followers have replicated. */
  replicated = Number.POSITIVE_INFINITY

  constructor({ batches = [], isCompacted = false }: { batches?: Uint8Array[]; isCompacted?: boolean } = {}) {
    this.batches = batches
    this.isCompacted = isCompacted
  }

  get endOffset(): number {
    const last = this.batches.at(-1)
    return last === undefined ? 0 : nextOffset(last, 0)
  }

  get highWatermark(): number {
    return Math.min(this.endOffset, this.replicated)
  }

  batchAt(offset: number): Promise<Uint8Array | null> {
    return Promise.resolve(this.batches.find((stored) => nextOffset(stored, 0) > offset) ?? null)
  }

  openTransactions(): readonly OpenTransaction[] {
    const open = new Map<number, OpenTransaction>()
    for (const stored of this.batches) {
      const id = producerId(stored, 0)
      if (isControl(stored, 0)) open.delete(id)
      else if (isTransactional(stored, 0) && !open.has(id))
        open.set(id, { producerId: id, producerEpoch: 0, txnStartOffset: baseOffset(stored, 0), lastTimestamp: 1_000 })
    }
    return [...open.values()]
  }

  append(batches: readonly Uint8Array[]): ErrorCode {
    this.batches.push(...batches)
    return ErrorCode.NONE
  }

  deleteBefore(offset: number): void {
    this.logStart = offset
  }
}

type Answer = Partial<StoredBatches> | Error

/** The fake source's earliest, latest and max-timestamp offsets. A test may change them. */
export interface Offsets {
  earliest?: number
  latest?: number
  newest?: number
}

const RESPONSE_MS = 100

/** Mirrors from a fake source until the test ends. `answer` supplies the fetch responses. */
export function copying(
  local: Copied,
  answer: (position: BatchPosition, calls: number) => Answer,
  offsets: Offsets = {},
) {
  const time = new Time()
  const warnings: string[] = []
  const speed = { bytesPerSecond: Number.POSITIVE_INFINITY, hasClients: false, answerMs: RESPONSE_MS }
  let calls = 0
  const range = () => ({ earliest: offsets.earliest ?? 0, latest: offsets.latest ?? 3 })
  const read = async (position: BatchPosition): Promise<StoredBatches> => {
    const found = answer(position, calls++)
    const { earliest: logStart, latest: highWatermark } = range()
    await time.sleep(speed.answerMs)
    if (found instanceof Error) throw found
    const usual = { bytes: new Uint8Array(), wasFirst: true, highWatermark, lastStableOffset: highWatermark, logStart }
    return { ...usual, leaderEpoch: 0, ...found }
  }
  const backlogThrottle = new BacklogThrottle(time.clock, () => speed.hasClients)
  const copy = new PartitionCopy({
    local,
    reader: { read },
    clock: time.clock,
    offsets: { range: async () => range(), newestRecord: async () => offsets.newest ?? null },
    limit: new RateLimiter(time.clock, () => speed.bytesPerSecond),
    backlogThrottle,
    warn: (warning) => void warnings.push(warning),
    denied: (problem) => void warnings.push(problem),
  })
  onTestFinished(() => copy.end())
  void copy.run()
  return { copy, time, warnings, speed, backlogThrottle }
}
