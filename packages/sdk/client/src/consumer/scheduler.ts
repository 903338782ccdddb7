import { getOrInsert } from '@millrace/base'
import type { ConsumedRecord } from '../records/record.ts'
import type { Cursor, OwnedPartition } from './cursor.ts'
import type { Entry } from './entries.ts'
import type { MemoryBudget } from './queue.ts'
import { type Account, Turns } from './turns.ts'

/** A record, or a batch of records, that the application is handling. */
export interface Task {
  readonly cursor: Cursor
  readonly entry: Entry
  readonly startedMs: number
  readonly account: Account<Cursor>
  /** Whether the task contains records from more than one record batch in the log. */
  readonly isMerged: boolean
  /** Whether the task is a batch that took all waiting records of its partition. */
  readonly isComplete: boolean
}

/** How an application consumes its records. */
export interface DispatchMode {
  /** The maximum number of records in a task. It must be 1 with key order. */
  readonly records: number
  /** The ordering guarantee. `loop` is for applications that handle tasks sequentially in their own loop. */
  readonly order: 'loop' | 'partition' | 'key'
  /**
   * Returns the desired number of records in a cursor's next task. Unlike `records`, this is a soft limit: a record
   * batch from the log is never split to meet it.
   */
  readonly targetRecords?: ((cursor: Cursor, firstOffset: number) => number) | undefined
  /** Returns a hard limit for a cursor's next task, in addition to `records`. */
  readonly maxRecords?: ((cursor: Cursor) => number) | undefined
  /** Whether handlers are expected to return early when their partition is revoked or lost. */
  readonly isInterruptible?: boolean
  /** Whether keys and values must be instances of `Buffer`. */
  readonly asBuffers?: boolean
  /**
   * Called when a cursor has advanced past offsets that have no records (such as transaction markers), and no records
   * follow them. The callback must not call the scheduler.
   */
  readonly skipped?: (cursor: Cursor, from: number) => void
}

/** What may be fetched now. */
export interface FetchPlan {
  /** The cursors to fetch, longest waiting first, because a broker fills its response in request order. */
  readonly cursors: readonly Cursor[]
  /** The byte limit for all requests together. `partitionBytes` is the limit per partition. */
  readonly bytes: number
  readonly partitionBytes: number
}

/**
 * How long the buffer must stay full before fetches may use the reserved part of `prefetchBytes` (see `Scheduler`). A
 * fast application frees space within this time, and so never needs the reserve.
 */
const RESERVE_AFTER_MS = 50
/** During a memory shortage, a partition that makes no progress for this long drops its buffered records. */
const STALL_MS = 2_000

/**
 * Decides which records to dispatch and which partitions to fetch. It has no timers and does no I/O.
 *
 * Fetching depends on how much of `prefetchBytes` is in use:
 *
 * - Below half, all partitions are fetched.
 * - Above half, only partitions with few buffered records are fetched.
 * - Above three quarters, slow or stalled partitions drop their buffered records if the application is idle.
 * - The last eighth is a reserve that a backlog cannot take. It is kept for caught-up partitions and for topics other
 *   than the one with the backlog.
 */
export class Scheduler {
  readonly budget: MemoryBudget = { bytes: 0, openBytes: 0, entryBytes: 0 }
  mode: DispatchMode = { records: 1, order: 'loop' }
  /** Whether the application has requested a task and none was available. */
  isStarving = false
  hasSeveralTopics = false
  /** All cursors, as of the last call to `review`. */
  private cursors: readonly Cursor[] = []
  /** The batches that were cut short for lack of memory. */
  private readonly cutShort = new WeakSet<Entry>()
  /**
   * Caches whether each topic is within its share of the memory, because this is checked for every waiting partition.
   * The cache becomes invalid when `openBytes` changes.
   */
  private shares: { readonly openBytes: number; readonly isWithin: Map<string, boolean> } | null = null
  private readonly half: number
  /**
   * The maximum size of a task's records, measured as stored in the log. A single batch that exceeds this size is not
   * split.
   */
  private readonly maxTaskBytes: number
  /** Called for each decoded batch. The callback can hold back the records by setting `cursor.isLoading`. */
  private readonly opened: (cursor: Cursor, records: readonly ConsumedRecord[]) => void
  private readonly waiting = new Turns<Cursor>()
  /**
   * The cursor being read when the application iterates record by record. It is kept until `endTurn`, because switching
   * cursors after every record would be slower.
   */
  private current: Cursor | null = null
  /**
   * The size of the largest record so far. It is added to the memory limit, so that one oversized record does not block
   * other partitions.
   */
  private largestRecord = 0
  /**
   * When the current memory shortage began, or null if there is none. In a shortage, the application is idle but gets
   * no records because of the memory limit.
   */
  private shortSince: number | null = null
  /**
   * When memory use reached half of `prefetchBytes`, or null while it is lower. `usesReserve` is derived from this
   * time.
   */
  private fullSince: number | null = null
  private usesReserve = false
  private turns = 0

  constructor(prefetchBytes: number, opened: Scheduler['opened'], maxTaskBytes = Number.POSITIVE_INFINITY) {
    this.maxTaskBytes = maxTaskBytes
    // `prefetchBytes` may be Infinity. Cap it, so that the memory reserve can be subtracted from the limit.
    this.half = Math.min(prefetchBytes, Number.MAX_SAFE_INTEGER) / 2
    this.opened = opened
  }

  /** The number of partitions that the memory limit keeps from fetching, dispatching or growing a batch. */
  get blockedPartitions(): number {
    const isFull = this.isStarving && this.budget.bytes >= this.limit
    return this.cursors.filter((cursor) => {
      const { newest } = cursor.queue.entries
      if (newest !== null && this.cutShort.has(newest)) return true
      const mayFetch = !isFull || (cursor.isCaughtUp && this.budget.bytes < 2 * this.half)
      if (!mayFetch && this.isStarved(cursor, this.cursors)) return true
      return !this.hasEntryMemory(cursor) || this.isOutOfMemory(cursor)
    }).length
  }

  /** Whether the next task is from the same batch as the last one. */
  get isInBatch(): boolean {
    return this.current !== null && this.current.queue.hasOpenRecords
  }

  /** Whether any records are buffered or in progress, in which case the application may rewind a partition. */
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
    const task = (this.current === null ? null : this.begin(this.current, nowMs)) ?? this.beginNext(nowMs)
    this.isStarving = task === null
    return task
  }

  /** Gives the next partition its turn in a loop over records. */
  endTurn(): void {
    this.current = null
  }

  /**
   * Marks the task's record as handled and reuses the task for the next record of the batch. Returns false if the
   * caller must use `take` instead.
   */
  advance({ cursor: { owner, queue }, entry }: Task): boolean {
    if (this.current === null || owner.state !== 'reading' || !mayDispatch(owner) || !queue.advance(entry)) return false
    owner.firstUncommitted ??= queue.position
    return true
  }

  /** Ends a task. An unfinished entry is dispatched again at `dueMs`, or never if that is null. */
  end({ cursor, entry, account, startedMs, isComplete }: Task, dueMs: number | null, clock?: { now(): number }): void {
    const { owner } = cursor
    this.waiting.end(account, clock !== undefined && this.waiting.isContended ? clock.now() - startedMs : 0, isComplete)
    owner.running--
    entry.isRunning = false
    if (dueMs !== null && !entry.isDone) cursor.queue.retry(entry, dueMs)
    if (entry.key === null) return
    owner.runningKeys.delete(entry.key)
    if (entry.isDone) owner.cursor.queue.releaseKey(entry.key)
  }

  /** Whether a partition that is being revoked has no more work. A seek must end, so that its target is committed. */
  isDrained(owner: OwnedPartition): boolean {
    if (!owner.isHeld) return true
    return owner.running === 0 && owner.seeking === null && (!mayDispatch(owner) || findOvertaken(owner.cursor) === -1)
  }

  /** Frees memory that starved partitions need. Returns the time at which the next review is due. */
  review(cursors: readonly Cursor[], nowMs: number): number {
    this.cursors = cursors
    this.shares = null
    this.hasSeveralTopics = cursors.some(({ topic }) => topic !== cursors[0]?.topic)
    const dueMs = this.reviewStalls(cursors, nowMs)
    this.fullSince = this.budget.bytes < this.half ? null : (this.fullSince ?? nowMs)
    const reserveMs = (this.fullSince ?? Number.POSITIVE_INFINITY) + RESERVE_AFTER_MS
    this.usesReserve = nowMs >= reserveMs
    return this.usesReserve ? dueMs : Math.min(dueMs, reserveMs)
  }

  /** Whether a cursor should fetch more records, memory permitting. */
  wants(cursor: Cursor, nowMs: number): boolean {
    const { owner, range, queue } = cursor
    if (owner.state !== 'reading') return false
    if (range.unresolvedStart !== null) return range.unresolvedStart !== 'committed'
    return !owner.isPaused && queue.fetched.offset < range.end && !this.isStalled(cursor, nowMs)
  }

  /** Chooses which of the `wanted` cursors to fetch now, and the byte limits. */
  plan(wanted: readonly Cursor[], all: readonly Cursor[]): FetchPlan {
    const byTurn = (a: Cursor, b: Cursor): number => a.owner.turn - b.owner.turn
    const backlogRoom = 2 * this.half - this.reserve - this.budget.bytes
    if (this.budget.bytes < this.half)
      return { cursors: wanted.toSorted(byTurn), bytes: Math.min(this.half, backlogRoom), partitionBytes: this.half }
    const hasCapacity = this.isStarving && this.budget.bytes < this.limit
    const hasReserve = this.usesReserve && this.budget.bytes < 2 * this.half
    const smallTopics = hasReserve ? topicsWithinShare(all, this.reserve) : null
    const isDue = (cursor: Cursor): boolean => {
      if (smallTopics?.has(cursor.topic) === true) return true
      const keepsUp = hasReserve && cursor.isCaughtUp
      if (!this.isStarved(cursor, all)) return keepsUp && cursor.queue.bytes < this.reserve / all.length
      return hasCapacity || keepsUp || (hasReserve && backlogRoom > 0)
    }
    const cursors = wanted.filter(isDue).sort(byTurn)
    const bytes = hasCapacity
      ? Math.min(this.half / 2, Math.max(this.reserve, backlogRoom))
      : Math.min(this.reserve / 2, backlogRoom + this.reserve)
    // Give each partition at least a sixteenth of the bytes. When there are many partitions, most are idle, so an even
    // split would make the limit needlessly small.
    return { cursors, bytes, partitionBytes: bytes / Math.min(cursors.length, 16) }
  }

  private get reserve(): number {
    return this.half / 4
  }

  private get limit(): number {
    return 1.5 * this.half + this.largestRecord
  }

  private reviewStalls(cursors: readonly Cursor[], nowMs: number): number {
    const { openBytes } = this.budget
    if (this.budget.bytes >= this.half && cursors.some(({ owner }) => !owner.isPaused))
      for (const { owner, queue } of this.waiting.cursors) if (owner.isPaused) queue.trim()
    if (this.budget.bytes < this.limit) this.shortSince = null
    if (!this.isStarving) return Number.POSITIVE_INFINITY
    const isShort =
      this.budget.bytes >= this.limit &&
      cursors.some((candidate) => this.isStarved(candidate, cursors) || this.isOutOfMemory(candidate))
    let dueMs = Number.POSITIVE_INFINITY
    for (const cursor of this.waiting.cursors) {
      const { owner, queue } = cursor
      if (owner.state === 'reading' && mayDispatch(owner)) dueMs = Math.min(dueMs, queue.retries[0]?.dueMs ?? dueMs)
      if (!isShort || !queue.hasMore || this.takesMore(cursor)) continue
      queue.idleSince ??= nowMs
      if (this.isStalled(cursor, nowMs)) queue.trim()
      else dueMs = Math.min(dueMs, queue.idleSince + STALL_MS)
    }
    this.shortSince = isShort ? (this.shortSince ?? nowMs) : null
    if (this.shortSince !== null && nowMs - this.shortSince >= STALL_MS) this.freeMemory()
    // If memory was freed, review again immediately, because another batch may now fit.
    return this.budget.openBytes < openBytes ? nowMs : Math.min(dueMs, (this.shortSince ?? dueMs) + STALL_MS)
  }

  /** Trims the largest queues until enough memory is free. Waiting for slow handlers could take hours. */
  private freeMemory(): void {
    this.shortSince = null
    for (const cursor of this.waiting.cursors.sort((a, b) => b.queue.bytes - a.queue.bytes))
      if (this.budget.bytes >= this.limit && !this.takesMore(cursor)) cursor.queue.trim()
  }

  private beginNext(nowMs: number): Task | null {
    const task = this.waiting.next((cursor) => this.begin(cursor, nowMs))
    this.current = task !== null && this.mode.order === 'loop' && this.mode.records === 1 ? task.cursor : null
    return task
  }

  private begin(cursor: Cursor, nowMs: number): Task | null {
    const { owner, queue } = cursor
    const entry = mayDispatch(owner) ? this.nextEntry(cursor, nowMs) : undefined
    if (entry === undefined) return null
    const isBatch = this.mode.records > 1 && !cursor.isLoading
    const maxRecords = isBatch ? Math.min(this.mode.records, this.mode.maxRecords?.(cursor) ?? Infinity) : 1
    if (entry.count < maxRecords && queue.hasOpenRecords) queue.extend(entry, maxRecords)
    const { count } = entry
    if (isBatch) this.fillBatch(cursor, entry, maxRecords)
    owner.running++
    entry.isRunning = true
    if (entry.next > queue.begun) queue.begun = entry.next
    owner.firstUncommitted ??= queue.position
    if (entry.key !== null) owner.runningKeys.add(entry.key)
    if (this.mode.records === 1 && entry.bytes > this.largestRecord) this.largestRecord = entry.bytes
    const account = this.waiting.start(cursor)
    const isComplete = isBatch && !queue.hasMore
    return { cursor, entry, startedMs: nowMs, account, isMerged: entry.count > count, isComplete }
  }

  /** Builds a batch by adding a cursor's buffered records to its newest entry, up to the size limits. */
  private fillBatch(cursor: Cursor, entry: Entry, maxRecords: number): void {
    const { queue } = cursor
    const { targetRecords } = this.mode
    const target = Math.min(
      maxRecords,
      targetRecords?.(cursor, (entry.records[0] as ConsumedRecord).offset) ?? maxRecords,
    )
    let logBytes = queue.openLogBytes
    while (entry.count < target && queue.nextLogBytes !== null) {
      logBytes += queue.nextLogBytes
      if (logBytes > this.maxTaskBytes) return
      if (!this.mayGrow(cursor, entry)) return void this.cutShort.add(entry)
      try {
        const records = queue.openOne()
        if (records.length > 0) this.opened(cursor, records)
      } catch {
        // Ignore the corrupt batch for now, so that the records before it are handled first. The next attempt to decode
        // it throws the error again.
        return
      }
      if (cursor.isLoading) return
      queue.extend(entry, maxRecords)
    }
  }

  /**
   * Whether there is enough memory to add more records to a batch. Even if slow handlers hold most of the memory, the
   * batch may grow up to its partition's share of the memory reserve.
   */
  private mayGrow(cursor: Cursor, { bytes }: Entry): boolean {
    if (bytes < this.half / 128 || (this.budget.entryBytes < this.half && this.budget.openBytes < this.limit))
      return true
    return bytes < this.waiting.shareOf(cursor, this.reserve) && this.mayOpen(cursor)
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
        const records = this.mayOpen(cursor) ? queue.open() : []
        if (records.length === 0 && queue.handled > handled) this.mode.skipped?.(cursor, handled)
        if (records.length === 0) return undefined
        this.opened(cursor, records)
        continue
      }
      const entry = queue.takeEntry()
      const { key } = entry.records[0] as ConsumedRecord
      if (this.mode.order !== 'key' || key === null) return entry
      if (!queue.enqueueByKey(entry, Buffer.from(key).toString('latin1'), owner.runningKeys)) return entry
    }
    return undefined
  }

  /** Whether the cursor may create another entry now. */
  private takesMore(cursor: Cursor): boolean {
    const { owner, queue } = cursor
    const { order } = this.mode
    if (cursor.isLoading || cursor.awaitsRetry || owner.state !== 'reading' || !mayDispatch(owner)) return false
    if (order === 'key') return this.hasEntryMemory(cursor)
    return queue.retries.length === 0 && (order === 'loop' || owner.running === 0)
  }

  /**
   * Whether a partition may create more entries (records taken for dispatch). The memory of an entry cannot be
   * reclaimed until it is handled, so without this limit a partition with slow or failing keys could starve the other
   * partitions.
   */
  private hasEntryMemory({ queue }: Cursor): boolean {
    const { entryBytes } = this.budget
    if (this.mode.order !== 'key' || queue.entries.size === 0) return true
    if (entryBytes < (queue.retries.length > 0 ? this.half / 2 : this.half)) return true
    return queue.entryBytes < this.reserve / 16 && entryBytes < this.half + this.reserve
  }

  private mayOpen(cursor: Cursor): boolean {
    const { openBytes } = this.budget
    const excess = openBytes - this.limit
    if (excess < (cursor.isCaughtUp ? this.reserve : 0)) return true
    if (excess >= 2 * this.reserve) return false
    if (this.shares?.openBytes !== openBytes) this.shares = { openBytes, isWithin: new Map() }
    return getOrInsert(this.shares.isWithin, cursor.topic, () =>
      this.waiting.isTopicWithinShare(cursor, this.reserve, ({ queue }) => queue.openBytes),
    )
  }

  private isOutOfMemory(cursor: Cursor): boolean {
    return !this.mayOpen(cursor) && cursor.queue.hasMore && this.takesMore(cursor)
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
    return (isLong || retries.length > 0 || (cursor.awaitsRetry && cursor.queue.hasMore)) && !this.takesMore(cursor)
  }
}

/** Returns the topics whose buffered records use less than an equal share of `bytes`. */
function topicsWithinShare(cursors: readonly Cursor[], bytes: number): ReadonlySet<string> {
  const held = new Map<string, number>()
  for (const { topic, queue } of cursors) held.set(topic, (held.get(topic) ?? 0) + queue.bytes)
  return new Set([...held].flatMap(([topic, own]) => (own < bytes / held.size ? [topic] : [])))
}

/** Whether the application may get records of this partition now. */
function mayDispatch({ state, isPaused, seeking, mustCommitStart, awaitsAbortedCalls }: OwnedPartition): boolean {
  if (mustCommitStart || awaitsAbortedCalls) return false
  return (state === 'reading' || state === 'draining') && !isPaused && seeking === null
}

/**
 * Finds a ready entry that has been overtaken, meaning that a later entry was already dispatched. The overtaken entry
 * must still run, or the later entries cannot be committed and will be redelivered. Returns its index in `ready`, or -1
 * if there is none. Also returns -1 while a retry is pending, because the retry blocks the commit anyway.
 */
function findOvertaken({ queue: { ready, retries, begun } }: Cursor): number {
  return retries.length > 0 ? -1 : ready.findIndex(({ next }) => next < begun)
}
