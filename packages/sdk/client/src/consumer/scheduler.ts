import type { ConsumedRecord } from '../records/record.ts'
import type { Cursor, OwnedPartition } from './cursor.ts'
import type { MemoryBudget, Entry } from './queue.ts'

/** An entry that the application is handling. */
export interface Task {
  readonly cursor: Cursor
  readonly entry: Entry
}

/** How an application consumes its records. */
export interface DispatchMode {
  /** The maximum number of records in a task. It must be 1 with key order. */
  readonly records: number
  /** The ordering guarantee. `loop` is for applications that handle tasks sequentially in their own loop. */
  readonly order: 'loop' | 'partition' | 'key'
  /** A lower limit for the next task of a cursor. Unlike `records`, it never splits a batch of the log. */
  readonly targetRecords?: ((cursor: Cursor, firstOffset: number) => number) | undefined
  /** Whether keys and values must be instances of `Buffer`. */
  readonly asBuffers?: boolean
  /** Called when a cursor has passed offsets without records, and has nothing after them. It must not call the scheduler. */
  readonly skipped?: (cursor: Cursor, from: number) => void
}

/** What may be fetched now. */
export interface FetchPlan {
  /** Those that have waited longest come first, because a broker fills its response in this order. */
  readonly cursors: readonly Cursor[]
  /** For all requests together, and for each partition. */
  readonly bytes: number
  readonly partitionBytes: number
  /** Others were omitted for lack of memory. They must not wait long for these requests. */
  readonly isPartial: boolean
}

/** With key order, the maximum number of records that are read ahead of one that is not done. */
const MAX_READ_AHEAD = 10_000
/** A partition releases its memory when others have been starved for this long. */
const STALL_MS = 2_000

/**
 * Decides what is dispatched and what is fetched. It has no clock and sends nothing.
 *
 * Half of `prefetchBytes` is for buffered records, the other half for requests in flight. Above half, only partitions without records are fetched, and only
 * if the application is idle. Above three quarters, slow or stalled partitions release their records.
 */
export class Scheduler {
  readonly budget: MemoryBudget = { bytes: 0, openBytes: 0, entryBytes: 0 }
  mode: DispatchMode = { records: 1, order: 'loop' }
  /** The application has requested a task, and there was none. */
  isStarving = false
  private readonly half: number
  /** The maximum size of a task's records, as they are in the log. A single larger batch is not split. */
  private readonly maxTaskBytes: number
  /** Called with each batch that is opened. Its records wait if it sets `isLoading`. */
  private readonly opened: (cursor: Cursor, records: readonly ConsumedRecord[]) => void
  /** The cursors that have records, in round-robin order. */
  private readonly waiting = new Set<Cursor>()
  /** A loop gets all records of a batch before those of another partition. */
  private current: Cursor | null = null
  /** A single record above the limit must not hold up the other partitions. */
  private largestRecord = 0
  /** Since when the memory limit has kept an idle application from getting records. */
  private shortSince: number | null = null
  private turns = 0

  constructor(prefetchBytes: number, opened: Scheduler['opened'], maxTaskBytes = Number.POSITIVE_INFINITY) {
    this.maxTaskBytes = maxTaskBytes
    this.half = prefetchBytes / 2
    this.opened = opened
  }

  /** Whether a fetch can be due. */
  get mayFetch(): boolean {
    return this.isStarving || this.budget.bytes < this.half
  }

  /** Whether the next task is from the same batch as the last one. */
  get isInBatch(): boolean {
    return this.current !== null && this.current.queue.hasOpenRecords
  }

  /** Whether the application has records, after which it may rewind their partition. */
  get mayRefetch(): boolean {
    return this.budget.bytes > 0
  }

  /** Called when a cursor has received records. */
  onRecords(cursor: Cursor): void {
    cursor.owner.turn = ++this.turns
    this.waiting.add(cursor)
  }

  /** Starts the next task, if there is one. Throws `ProtocolError` at a corrupt batch. */
  take(nowMs: number): Task | null {
    const task = (this.isInBatch ? this.begin(this.current as Cursor, nowMs) : null) ?? this.beginNext(nowMs)
    this.isStarving = task === null
    return task
  }

  /** Passes the record of a loop's task, and gives the task the next one of its batch. False if that needs `take`. */
  advance({ cursor: { owner, queue }, entry }: Task): boolean {
    if (owner.state !== 'reading' || !mayDispatch(owner) || !queue.advance(entry)) return false
    owner.firstUncommitted ??= queue.position
    return true
  }

  /** Finishes a task. If its entry is not done, it is dispatched again at `dueMs`, or never. */
  end({ cursor, entry }: Task, dueMs: number | null): void {
    const { owner } = cursor
    owner.running--
    if (dueMs !== null && cursor.isLive) cursor.queue.retry(entry, dueMs)
    if (entry.key === null) return
    owner.runningKeys.delete(entry.key)
    if (entry.isDone || !cursor.isLive) owner.cursor.queue.releaseKey(entry.key)
  }

  /** Whether a partition that is being revoked has no more work. */
  isDrained(owner: OwnedPartition): boolean {
    return !owner.isHeld || (owner.running === 0 && (!mayDispatch(owner) || findOvertaken(owner.cursor) === -1))
  }

  /** Frees memory that others need. Returns the time at which something is due without another change. */
  review(cursors: readonly Cursor[], nowMs: number): number {
    const { openBytes } = this.budget
    if (this.budget.bytes >= this.half && cursors.some(({ owner }) => !owner.isPaused))
      for (const { owner, queue } of this.waiting) if (owner.isPaused) queue.trim()
    if (this.budget.bytes < this.limit) this.shortSince = null
    if (!this.isStarving) return Number.POSITIVE_INFINITY
    const isShort =
      this.budget.bytes >= this.limit && cursors.some((one) => this.isStarved(one, cursors) || this.isOutOfMemory(one))
    let dueMs = Number.POSITIVE_INFINITY
    for (const cursor of this.waiting) {
      const { owner, queue } = cursor
      if (owner.state === 'reading' && mayDispatch(owner)) dueMs = Math.min(dueMs, queue.retries[0]?.dueMs ?? dueMs)
      if (!isShort || !queue.hasMore || this.takesMore(cursor)) continue
      queue.idleSince ??= nowMs
      if (this.isStalled(cursor, nowMs)) queue.trim()
      else dueMs = Math.min(dueMs, queue.idleSince + STALL_MS)
    }
    this.shortSince = isShort ? (this.shortSince ?? nowMs) : null
    if (this.shortSince !== null && nowMs - this.shortSince >= STALL_MS) this.freeMemory()
    // What was freed may let a batch be opened.
    return this.budget.openBytes < openBytes ? nowMs : Math.min(dueMs, (this.shortSince ?? dueMs) + STALL_MS)
  }

  /** Whether more records of a cursor are wanted, if there is memory for them. */
  wants(cursor: Cursor, nowMs: number): boolean {
    const { owner, range, queue } = cursor
    if (owner.state !== 'reading') return false
    if (range.unresolvedStart !== null) return range.unresolvedStart !== 'committed'
    return !owner.isPaused && queue.fetched.offset < range.end && !this.isStalled(cursor, nowMs)
  }

  /** Chooses among the wanted cursors that can be fetched now. */
  plan(wanted: readonly Cursor[], all: readonly Cursor[]): FetchPlan {
    const byTurn = (a: Cursor, b: Cursor): number => a.owner.turn - b.owner.turn
    if (this.budget.bytes < this.half)
      return { cursors: wanted.toSorted(byTurn), bytes: this.half, partitionBytes: this.half, isPartial: false }
    const hasCapacity = this.isStarving && this.budget.bytes < this.limit
    const cursors = hasCapacity ? wanted.filter((cursor) => this.isStarved(cursor, all)).sort(byTurn) : []
    const bytes = this.half / 2
    return { cursors, bytes, partitionBytes: bytes / cursors.length, isPartial: cursors.length < wanted.length }
  }

  private get limit(): number {
    return 1.5 * this.half + this.largestRecord
  }

  /** Slow handlers could take hours to free the memory. The largest queues that wait for them release as much as is needed. */
  private freeMemory(): void {
    this.shortSince = null
    for (const cursor of [...this.waiting].sort((a, b) => b.queue.bytes - a.queue.bytes))
      if (this.budget.bytes >= this.limit && !this.takesMore(cursor)) cursor.queue.trim()
  }

  private beginNext(nowMs: number): Task | null {
    for (const cursor of this.waiting) {
      const task = this.begin(cursor, nowMs)
      if (task !== null || cursor.queue.isEmpty) this.waiting.delete(cursor)
      if (task === null) continue
      this.waiting.add(cursor)
      this.current = this.mode.order === 'loop' && this.mode.records === 1 ? cursor : null
      return task
    }
    return null
  }

  private begin(cursor: Cursor, nowMs: number): Task | null {
    const { owner, queue } = cursor
    const entry = mayDispatch(owner) ? this.nextEntry(cursor, nowMs) : undefined
    if (entry === undefined) return null
    if (this.mode.records > 1) this.fillBatch(cursor, entry)
    owner.running++
    if (entry.next > queue.begun) queue.begun = entry.next
    owner.firstUncommitted ??= queue.position
    if (entry.key !== null) owner.runningKeys.add(entry.key)
    if (this.mode.records === 1 && entry.bytes > this.largestRecord) this.largestRecord = entry.bytes
    return { cursor, entry }
  }

  /** Forms the batches of every mode: adds all buffered records of a cursor to its newest entry, up to the limits. */
  private fillBatch(cursor: Cursor, entry: Entry): void {
    const { queue } = cursor
    const { records: maxRecords, targetRecords } = this.mode
    const target = Math.min(
      maxRecords,
      targetRecords?.(cursor, (entry.records[0] as ConsumedRecord).offset) ?? maxRecords,
    )
    if (cursor.isLoading) return
    if (queue.hasOpenRecords) queue.extend(entry, maxRecords)
    let logBytes = queue.openLogBytes
    while (entry.count < target && queue.nextLogBytes !== null && this.mayGrow(entry)) {
      logBytes += queue.nextLogBytes
      if (logBytes > this.maxTaskBytes) return
      try {
        const records = queue.openOne()
        if (records.length > 0) this.opened(cursor, records)
      } catch {
        // A corrupt batch fails again in its own turn, after the records before it are handled.
        return
      }
      if (cursor.isLoading) return
      queue.extend(entry, maxRecords)
    }
  }

  /** Whether there is memory for a larger batch. Slow handlers of other partitions must not reduce it to one record. */
  private mayGrow({ bytes }: Entry): boolean {
    return bytes < this.half / 128 || (this.budget.entryBytes < this.half && this.budget.openBytes < this.limit)
  }

  private nextEntry(cursor: Cursor, nowMs: number): Entry | undefined {
    const { queue } = cursor
    const { ready, retries } = queue
    if (cursor.owner.state === 'draining') {
      const at = findOvertaken(cursor)
      return at === -1 ? undefined : ready.splice(at, 1)[0]
    }
    // Retries and other records alternate, because either could starve the other.
    const isDue = retries.length > 0 && (retries[0] as Entry).dueMs <= nowMs
    const other = isDue && !queue.wasRetry ? undefined : (ready.shift() ?? this.newEntry(cursor))
    queue.wasRetry = isDue && other === undefined
    return queue.wasRetry ? retries.shift() : other
  }

  private newEntry(cursor: Cursor): Entry | undefined {
    const { owner, queue } = cursor
    while (this.takesMore(cursor)) {
      if (!queue.hasOpenRecords) {
        const { handled } = queue
        const records = this.budget.openBytes < this.limit ? queue.open() : []
        if (records.length === 0 && queue.handled > handled) this.mode.skipped?.(cursor, handled)
        if (records.length === 0) return undefined
        this.opened(cursor, records)
        continue
      }
      const entry = queue.takeEntry()
      const { key } = entry.records[0] as ConsumedRecord
      if (this.mode.order !== 'key' || key === null) return entry
      entry.key = Buffer.from(key).toString('latin1')
      const line = queue.keyQueues.get(entry.key) ?? []
      const mustWait = queue.keyQueues.has(entry.key) || owner.runningKeys.has(entry.key)
      queue.keyQueues.set(entry.key, line)
      if (!mustWait) return entry
      line.push(entry)
    }
    return undefined
  }

  /** Whether a further record of the cursor could become an entry now. */
  private takesMore({ owner, queue, isLoading }: Cursor): boolean {
    const { order } = this.mode
    if (isLoading || owner.state !== 'reading' || !mayDispatch(owner)) return false
    if (order !== 'key') return queue.retries.length === 0 && (order === 'loop' || owner.running === 0)
    // Entries keep their memory until they are done, so partitions whose records fail must leave some to the others.
    const maxBytes = queue.retries.length > 0 ? this.half / 2 : this.half
    return queue.entries.length === 0 || (this.budget.entryBytes < maxBytes && queue.entries.length < MAX_READ_AHEAD)
  }

  private isOutOfMemory(cursor: Cursor): boolean {
    return this.budget.openBytes >= this.limit && cursor.queue.hasMore && this.takesMore(cursor)
  }

  /** Whether the cursor has nothing to hand out, and less than its share of the memory. */
  private isStarved(cursor: Cursor, all: readonly Cursor[]): boolean {
    const { queue, range } = cursor
    const isAtEnd = queue.fetched.offset >= range.end
    return !queue.hasMore && !isAtEnd && queue.bytes < this.half / all.length && this.takesMore(cursor)
  }

  private isStalled(cursor: Cursor, nowMs: number): boolean {
    const { retries, idleSince } = cursor.queue
    const isLong = idleSince !== null && nowMs - idleSince >= STALL_MS
    return (isLong || retries.length > 0) && !this.takesMore(cursor)
  }
}

/** Whether the application may get records of this partition now. */
function mayDispatch({ state, isPaused, seeking, mustCommitStart }: OwnedPartition): boolean {
  return (state === 'reading' || state === 'draining') && !isPaused && seeking === null && !mustCommitStart
}

/**
 * The index of a ready entry that a later one has overtaken; -1 for none. Its offset blocks the commit, so the later ones would be
 * redelivered. While a retry is pending that cannot be avoided, and nothing is drained.
 */
function findOvertaken({ queue: { ready, retries, begun } }: Cursor): number {
  return retries.length > 0 ? -1 : ready.findIndex(({ next }) => next < begun)
}
