import { assert } from '@millrace/base'
import { encodeBatch, setBaseOffset, setLeaderEpoch } from '@millrace/records'
import { WHOLE_LOG, type Cursor, OwnedPartition } from '../../src/consumer/cursor.ts'
import { type DispatchMode, Scheduler, type Task } from '../../src/consumer/scheduler.ts'
import { BatchReader, measureBatches } from '../../src/records/batch-reader.ts'

const TOPIC = 'orders'
const KEYS = [null, 'a', 'a', 'b', 'c', 'd']
const MAX_RECORDS = 5
const MAX_VALUE_BYTES = 300
/** Upper bounds for the size of a record and of a batch, both in the log and in memory. */
const RECORD_BYTES = MAX_VALUE_BYTES + 50
const BATCH_BYTES = MAX_RECORDS * RECORD_BYTES

interface Log {
  readonly batches: { readonly bytes: Uint8Array; readonly next: number; readonly epoch: number }[]
  /** The key of each record, by offset. Other offsets are gaps. */
  readonly keys: Map<number, string | null>
}

/** The simulated application's view of a cursor. */
interface Known {
  /** The offsets of the records that are not done, in order. */
  readonly open: Set<number>
  /**
   * The earliest time at which each dispatched offset may be redelivered. `Infinity` (never) unless its handler has
   * failed.
   */
  readonly dueMs: Map<number, number>
  handled: number
  /** The highest offset dispatched so far. A backward seek lowers it. */
  highest: number
}

export interface Running extends Task {
  readonly offsets: readonly number[]
  readonly key: string | null
}

export interface ModelShape {
  readonly mode: DispatchMode
  readonly partitions: number
  readonly prefetchBytes: number
}

/** Simulates the broker and the application around a scheduler, and throws when the scheduler violates an invariant. */
export class SchedulerModel {
  readonly scheduler: Scheduler
  readonly owners: OwnedPartition[]
  readonly running: Running[] = []
  nowMs = 0
  private readonly shape: ModelShape
  private readonly below: (count: number) => number
  private readonly logs: readonly Log[]
  private readonly known = new Map<Cursor, Known>()
  /** Running tasks whose results are ignored, because their records will be redelivered. */
  private readonly rewound = new Set<Running>()
  private readonly sought = new Set<Running>()
  private underWay: { readonly cursor: Cursor; readonly from: number; readonly bytes: Uint8Array }[] = []

  constructor(shape: ModelShape, below: (count: number) => number) {
    this.shape = shape
    this.below = below
    this.scheduler = new Scheduler(shape.prefetchBytes, () => undefined)
    this.scheduler.mode = shape.mode
    this.logs = Array.from({ length: shape.partitions }, () => this.randomLog())
    this.owners = this.logs.map((_, partition) => this.newOwner(partition))
  }

  /** Whether all records of a partition are done. */
  isRead({ cursor }: OwnedPartition): boolean {
    return this.of(cursor).open.size === 0 && cursor.queue.handled === this.logOf(cursor).batches.at(-1)?.next
  }

  /** Sends a fetch unless one is in flight. The broker fills the response in request order, with at least one batch. */
  ask(): void {
    const { scheduler, nowMs } = this
    const all = this.owners.map(({ cursor }) => cursor)
    scheduler.review(all, nowMs)
    if (this.underWay.length > 0) return
    const wanted = all.filter((cursor) => scheduler.wants(cursor, nowMs))
    const plan = scheduler.plan(wanted, all)
    let total = 0
    for (const cursor of plan.cursors) {
      const from = cursor.queue.fetched.offset
      const max = Math.min(plan.bytes, total + plan.partitionBytes)
      const parts: Uint8Array[] = []
      for (const { bytes } of this.logOf(cursor).batches.filter(({ next }) => next > from)) {
        if (total > 0 && total + bytes.length > max) break
        total += bytes.length
        parts.push(bytes)
      }
      if (parts.length > 0) this.underWay.push({ cursor, from, bytes: Buffer.concat(parts) })
    }
  }

  answer(): void {
    for (const { cursor, from, bytes } of this.underWay.splice(0)) {
      if (!cursor.isLive || cursor.queue.fetched.offset !== from) continue
      const { next: offset, epoch } = measureBatches(bytes)
      const range = { topic: TOPIC, partition: cursor.partition, from, below: cursor.range.end, aborted: [] }
      cursor.queue.add(new BatchReader(bytes, range), { offset, epoch })
      this.scheduler.onRecords(cursor)
    }
  }

  fetch(): void {
    this.ask()
    this.answer()
  }

  /** Starts the next task. Returns false if the application is busy or no task is available. */
  take(): boolean {
    if (this.running.length >= (this.shape.mode.order === 'loop' ? 1 : 4)) return false
    const task = this.scheduler.take(this.nowMs)
    if (task !== null) this.begin(task)
    return task !== null
  }

  /** Simulates a `for await` loop that moves on to the next record. */
  advance(task: Running): void {
    const { order, records } = this.shape.mode
    if (order !== 'loop' || records > 1 || !this.scheduler.advance(task)) return this.end(task)
    this.of(task.cursor).open.delete(task.offsets[0] as number)
    this.running.pop()
    this.begin(task)
  }

  /** Ends a task. A non-null `dueMs` means that it failed and is retried at that time. */
  end(task: Running, dueMs: number | null = null): void {
    const known = this.of(task.cursor)
    for (const offset of this.rewound.has(task) ? [] : task.offsets)
      if (dueMs === null) known.open.delete(offset)
      else known.dueMs.set(offset, dueMs)
    this.running.splice(this.running.indexOf(task), 1)
    if (dueMs === null) task.cursor.queue.done(task.entry)
    this.scheduler.end(task, dueMs)
  }

  seek(owner: OwnedPartition): void {
    owner.replaceCursor({
      start: { offset: this.below(this.logOf(owner.cursor).batches.at(-1)?.next ?? 0), epoch: -1 },
    })
  }

  /**
   * Simulates a handler that seeks back to the record that it is handling. Records at lower offsets are unaffected.
   * Applies only when records are ordered by key, and at most once per handler call.
   */
  seekToOwn(call: Running): void {
    if (this.sought.has(call)) return
    this.sought.add(call)
    const { cursor } = call
    const [from = 0] = call.offsets
    if (this.shape.mode.order !== 'key' || !cursor.isLive || !cursor.queue.rewind(from)) return
    const { open, dueMs, highest } = this.of(cursor)
    this.of(cursor).highest = Math.min(highest, from)
    const offsets = [...this.logOf(cursor).keys.keys()].filter((offset) => offset >= from || open.has(offset))
    open.clear()
    for (const offset of offsets) open.add(offset)
    for (const offset of offsets) if (offset >= from) dueMs.delete(offset)
    for (const task of this.running)
      if (task.cursor === cursor && (task.offsets[0] as number) >= from) this.rewound.add(task)
  }

  /** Releases or loses a partition, and then assigns it again. */
  replace(owner: OwnedPartition, state: 'released' | 'lost'): void {
    if (state === 'released' && !owner.isPaused) this.checkDrained(owner.cursor)
    owner.end(state)
    this.owners[owner.partition] = this.newOwner(owner.partition)
  }

  check(): void {
    const { bytes, openBytes } = this.scheduler.budget
    const { prefetchBytes } = this.shape
    const queues = this.owners.map(({ cursor }) => cursor.queue)
    assert(bytes === queues.reduce((sum, queue) => sum + queue.bytes, 0), 'the budget is the sum of the live queues')
    assert(openBytes >= 0 && openBytes <= bytes, 'open records are a part of the budget')
    assert(openBytes <= 0.75 * prefetchBytes + RECORD_BYTES + BATCH_BYTES, 'open records stay within their limit')
    // Allow some slack, because decoded records use slightly more memory than their batches.
    assert(bytes <= 1.15 * prefetchBytes + RECORD_BYTES + BATCH_BYTES, 'the memory stays within prefetchBytes')
    for (const { cursor } of this.owners) this.checkPosition(cursor)
  }

  private begin(task: Task): void {
    const offsets = task.entry.records.map(({ offset }) => offset)
    const begun = { ...task, offsets, key: this.logOf(task.cursor).keys.get(offsets[0] as number) ?? null }
    this.checkAllowed(begun)
    this.checkOrder(begun)
    this.checkFull(begun)
    for (const offset of offsets) this.of(task.cursor).dueMs.set(offset, Number.POSITIVE_INFINITY)
    this.of(task.cursor).highest = Math.max(this.of(task.cursor).highest, ...offsets)
    this.running.push(begun)
  }

  private checkPosition(cursor: Cursor): void {
    const known = this.of(cursor)
    const { offset, epoch } = cursor.queue.position
    const [firstOpen = Number.POSITIVE_INFINITY] = known.open
    assert(offset <= firstOpen, 'handled passes no record that is not done')
    assert(offset >= known.handled, 'handled never goes back')
    assert(!cursor.queue.isEmpty || cursor.queue.bytes === 0, 'an empty queue has no memory')
    assert(cursor.queue.entries.size <= known.open.size, 'finished records have no entries')
    if (offset === known.handled) return
    assert(
      epoch === this.logOf(cursor).batches.find(({ next }) => next >= offset)?.epoch,
      'the epoch is that before it',
    )
    known.handled = offset
  }

  private checkAllowed({ cursor, offsets }: Running): void {
    const { open, dueMs } = this.of(cursor)
    assert(cursor.isLive && !cursor.owner.isPaused, 'only live leases that are not paused hand out records')
    assert(offsets.length > 0 && offsets.length <= this.shape.mode.records, 'a task has the wanted size')
    for (const offset of offsets) {
      assert(open.has(offset), 'a record that is done does not come again')
      assert((dueMs.get(offset) ?? 0) <= this.nowMs, 'a record comes again only after its failure and its delay')
      assert(cursor.owner.state === 'reading' || offset < this.of(cursor).highest, 'only overtaken records drain')
    }
  }

  private checkFull({ cursor, offsets }: Running): void {
    const { mode, prefetchBytes } = this.shape
    const { openBytes, entryBytes } = this.scheduler.budget
    const isAtLimit =
      offsets.length === mode.records || entryBytes >= prefetchBytes / 2 || openBytes >= 0.75 * prefetchBytes
    assert(isAtLimit || !cursor.queue.hasMore, 'a batch has all records that have arrived, up to its limits')
  }

  /** Checks the ordering guarantee against all running tasks, including those of earlier cursors. */
  private checkOrder({ cursor, offsets, key }: Running): void {
    const isByKey = this.shape.mode.order === 'key'
    if (isByKey && key === null) return
    const { keys } = this.logOf(cursor)
    const line = [...this.of(cursor).open].filter((offset) => !isByKey || keys.get(offset) === key)
    const isInOrder = offsets.every((offset, at) => line[at] === offset)
    const isBusy = this.running.some((other) => other.cursor.owner === cursor.owner && (!isByKey || other.key === key))
    assert(isInOrder && !isBusy, 'a record begins when those before it in its line have ended')
  }

  private checkDrained(cursor: Cursor): void {
    const { open, dueMs } = this.of(cursor)
    const begun = [...dueMs.keys()]
    if (begun.some((offset) => open.has(offset))) return
    assert(Math.max(-1, ...begun) < cursor.queue.handled, 'without a failure, no record of a drained lease comes again')
  }

  private of(cursor: Cursor): Known {
    let known = this.known.get(cursor)
    if (known === undefined) {
      const { offset: start } = cursor.range.start
      const open = new Set([...this.logOf(cursor).keys.keys()].filter((offset) => offset >= start))
      known = { open, dueMs: new Map(), handled: start, highest: -1 }
      this.known.set(cursor, known)
    }
    return known
  }

  private logOf({ partition }: Cursor): Log {
    return this.logs[partition] as Log
  }

  private newOwner(partition: number): OwnedPartition {
    return new OwnedPartition(
      { topic: TOPIC, partition },
      { ...WHOLE_LOG, topicId: 'id', unresolvedStart: null },
      this.scheduler.budget,
    )
  }

  /** Generates a compacted log, in which some batches are empty and others lack their last records. */
  private randomLog(): Log {
    const { below } = this
    const log: Log = { batches: [], keys: new Map() }
    for (let left = 4 + below(16), offset = 0, epoch = 0; left > 0; left--, epoch += Number(below(4) === 0)) {
      const records = Array.from({ length: below(MAX_RECORDS + 1) }, (_, at) => {
        const key = KEYS[below(KEYS.length)] ?? null
        log.keys.set(offset + at, key)
        const value = new Uint8Array(MAX_VALUE_BYTES - below(MAX_VALUE_BYTES / 2))
        return { timestamp: 7, key: key === null ? null : Buffer.from(key), value }
      })
      const span = Math.max(1, records.length + below(2))
      const bytes = encodeBatch(records, { lastOffsetDelta: span - 1 })
      setBaseOffset(bytes, 0, offset)
      setLeaderEpoch(bytes, 0, epoch)
      offset += span
      log.batches.push({ bytes, next: offset, epoch })
    }
    return log
  }
}
