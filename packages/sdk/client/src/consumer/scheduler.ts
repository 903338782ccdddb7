import type { ConsumedRecord } from '../records/record.ts'
import type { Lease, Ownership } from './lease.ts'
import type { Budget, Entry } from './queue.ts'

/** An entry that the application is handling. */
export interface Task {
  readonly lease: Lease
  readonly entry: Entry
}

/** How an application consumes its records. */
export interface DispatchMode {
  /** 1, or `Infinity` for whole batches. */
  readonly records: number
  /** The ordering guarantee. `loop` is for applications that handle tasks sequentially in their own loop. */
  readonly order: 'loop' | 'partition' | 'key'
}

/** What may be fetched now. */
export interface FetchPlan {
  /** Those that have waited longest come first, because a broker fills its response in this order. */
  readonly leases: readonly Lease[]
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
  readonly budget: Budget = { bytes: 0, openBytes: 0, entryBytes: 0 }
  mode: DispatchMode = { records: 1, order: 'loop' }
  /** The application has requested a task, and there was none. */
  isStarving = false
  private readonly half: number
  /** Called with each batch that is opened. Its records wait if it sets `isLoading`. */
  private readonly opened: (lease: Lease, records: readonly ConsumedRecord[]) => void
  /** The leases that have records, in round-robin order. */
  private readonly waiting = new Set<Lease>()
  /** A loop gets all records of a batch before those of another partition. */
  private current: Lease | null = null
  /** A single record above the limit must not hold up the other partitions. */
  private largestRecord = 0
  /** Since when the memory limit has kept an idle application from getting records. */
  private shortSince: number | null = null
  private turns = 0

  constructor(prefetchBytes: number, opened: Scheduler['opened']) {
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

  /** Called when a lease has received records. */
  filled(lease: Lease): void {
    lease.owner.turn = ++this.turns
    this.waiting.add(lease)
  }

  /** Starts the next task, if there is one. Throws `ProtocolError` at a corrupt batch. `only` restricts it to one lease. */
  take(nowMs: number, only?: Lease): Task | null {
    if (only !== undefined) return only.isLive ? this.begin(only, nowMs) : null
    const task = (this.isInBatch ? this.begin(this.current as Lease, nowMs) : null) ?? this.beginNext(nowMs)
    this.isStarving = task === null
    return task
  }

  /** Passes the record of a loop's task, and gives the task the next one of its batch. False if that needs `take`. */
  advance({ lease: { owner, queue }, entry }: Task): boolean {
    if (owner.state !== 'reading' || !mayDispatch(owner) || !queue.advance(entry)) return false
    owner.unsettled ??= queue.position
    return true
  }

  /** Finishes a task. If its entry is not done, it is dispatched again at `dueMs`, or never. */
  end({ lease, entry }: Task, dueMs: number | null): void {
    const { owner } = lease
    owner.running--
    if (dueMs !== null && lease.isLive) lease.queue.retry(entry, dueMs)
    if (entry.key === null) return
    owner.runningKeys.delete(entry.key)
    if (entry.isDone || !lease.isLive) owner.lease.queue.leave(entry.key)
  }

  /** Whether a partition that is being revoked has no more work. */
  isDrained(owner: Ownership): boolean {
    return !owner.isHeld || (owner.running === 0 && (!mayDispatch(owner) || overtaken(owner.lease) === -1))
  }

  /** Frees memory that others need. Returns the time at which something is due without another change. */
  review(leases: readonly Lease[], nowMs: number): number {
    const { openBytes } = this.budget
    if (this.budget.bytes >= this.half && leases.some(({ owner }) => !owner.isPaused))
      for (const { owner, queue } of this.waiting) if (owner.isPaused) queue.trim()
    if (this.budget.bytes < this.limit) this.shortSince = null
    if (!this.isStarving) return Number.POSITIVE_INFINITY
    const isShort =
      this.budget.bytes >= this.limit && leases.some((one) => this.isStarved(one, leases) || this.lacksRoom(one))
    let dueMs = Number.POSITIVE_INFINITY
    for (const lease of this.waiting) {
      const { owner, queue } = lease
      if (owner.state === 'reading' && mayDispatch(owner)) dueMs = Math.min(dueMs, queue.retries[0]?.dueMs ?? dueMs)
      if (!isShort || !queue.hasMore || this.takesMore(lease)) continue
      queue.idleSince ??= nowMs
      if (this.isStalled(lease, nowMs)) queue.trim()
      else dueMs = Math.min(dueMs, queue.idleSince + STALL_MS)
    }
    this.shortSince = isShort ? (this.shortSince ?? nowMs) : null
    if (this.shortSince !== null && nowMs - this.shortSince >= STALL_MS) this.makeRoom()
    // What was freed may let a batch be opened.
    return this.budget.openBytes < openBytes ? nowMs : Math.min(dueMs, (this.shortSince ?? dueMs) + STALL_MS)
  }

  /** Whether more records of a lease are wanted, if there is memory for them. */
  wants(lease: Lease, nowMs: number): boolean {
    const { owner, terms, queue } = lease
    if (owner.state !== 'reading') return false
    if (terms.search !== null) return terms.search !== 'committed'
    return !owner.isPaused && queue.fetched.offset < terms.end && !this.isStalled(lease, nowMs)
  }

  /** Chooses among the wanted leases that can be fetched now. */
  plan(wanted: readonly Lease[], all: readonly Lease[]): FetchPlan {
    const byTurn = (a: Lease, b: Lease): number => a.owner.turn - b.owner.turn
    if (this.budget.bytes < this.half)
      return { leases: wanted.toSorted(byTurn), bytes: this.half, partitionBytes: this.half, isPartial: false }
    const hasRoom = this.isStarving && this.budget.bytes < this.limit
    const leases = hasRoom ? wanted.filter((lease) => this.isStarved(lease, all)).sort(byTurn) : []
    const bytes = this.half / 2
    return { leases, bytes, partitionBytes: bytes / leases.length, isPartial: leases.length < wanted.length }
  }

  private get limit(): number {
    return 1.5 * this.half + this.largestRecord
  }

  /** Slow handlers could take hours to free the memory. The largest queues that wait for them release as much as is needed. */
  private makeRoom(): void {
    this.shortSince = null
    for (const lease of [...this.waiting].sort((a, b) => b.queue.bytes - a.queue.bytes))
      if (this.budget.bytes >= this.limit && !this.takesMore(lease)) lease.queue.trim()
  }

  private beginNext(nowMs: number): Task | null {
    for (const lease of this.waiting) {
      const task = this.begin(lease, nowMs)
      if (task !== null || lease.queue.isEmpty) this.waiting.delete(lease)
      if (task === null) continue
      this.waiting.add(lease)
      this.current = this.mode.order === 'loop' ? lease : null
      return task
    }
    return null
  }

  private begin(lease: Lease, nowMs: number): Task | null {
    const { owner, queue } = lease
    const entry = mayDispatch(owner) ? this.nextEntry(lease, nowMs) : undefined
    if (entry === undefined) return null
    owner.running++
    if (entry.next > queue.begun) queue.begun = entry.next
    owner.unsettled ??= queue.position
    if (entry.key !== null) owner.runningKeys.add(entry.key)
    if (this.mode.records === 1 && entry.bytes > this.largestRecord) this.largestRecord = entry.bytes
    return { lease, entry }
  }

  private nextEntry(lease: Lease, nowMs: number): Entry | undefined {
    const { queue } = lease
    const { ready, retries } = queue
    if (lease.owner.state === 'draining') {
      const at = overtaken(lease)
      return at === -1 ? undefined : ready.splice(at, 1)[0]
    }
    // Retries and other records alternate, because either could starve the other.
    const isDue = retries.length > 0 && (retries[0] as Entry).dueMs <= nowMs
    const other = isDue && !queue.wasRetry ? undefined : (ready.shift() ?? this.newEntry(lease))
    queue.wasRetry = isDue && other === undefined
    return queue.wasRetry ? retries.shift() : other
  }

  private newEntry(lease: Lease): Entry | undefined {
    const { owner, queue } = lease
    while (this.takesMore(lease)) {
      if (!queue.hasOpenRecords) {
        const records = this.budget.openBytes < this.limit ? queue.open() : []
        if (records.length === 0) return undefined
        this.opened(lease, records)
        continue
      }
      const entry = queue.cut(this.mode.records)
      const { key } = entry.records[0] as ConsumedRecord
      if (this.mode.order !== 'key' || key === null) return entry
      entry.key = Buffer.from(key).toString('latin1')
      const line = queue.lines.get(entry.key) ?? []
      const mustWait = queue.lines.has(entry.key) || owner.runningKeys.has(entry.key)
      queue.lines.set(entry.key, line)
      if (!mustWait) return entry
      line.push(entry)
    }
    return undefined
  }

  /** Whether a further record of the lease could become an entry now. */
  private takesMore({ owner, queue, isLoading }: Lease): boolean {
    const { order } = this.mode
    if (isLoading || owner.state !== 'reading' || !mayDispatch(owner)) return false
    if (order !== 'key') return queue.retries.length === 0 && (order === 'loop' || owner.running === 0)
    // Entries keep their memory until they are done, so partitions whose records fail must leave some to the others.
    const maxBytes = queue.retries.length > 0 ? this.half / 2 : this.half
    return queue.entries.length === 0 || (this.budget.entryBytes < maxBytes && queue.entries.length < MAX_READ_AHEAD)
  }

  private lacksRoom(lease: Lease): boolean {
    return this.budget.openBytes >= this.limit && lease.queue.hasMore && this.takesMore(lease)
  }

  /** Whether the lease has nothing to hand out, and less than its share of the memory. */
  private isStarved(lease: Lease, all: readonly Lease[]): boolean {
    const { queue, terms } = lease
    const isAtEnd = queue.fetched.offset >= terms.end
    return !queue.hasMore && !isAtEnd && queue.bytes < this.half / all.length && this.takesMore(lease)
  }

  private isStalled(lease: Lease, nowMs: number): boolean {
    const { retries, idleSince } = lease.queue
    const isLong = idleSince !== null && nowMs - idleSince >= STALL_MS
    return (isLong || retries.length > 0) && !this.takesMore(lease)
  }
}

/** Whether the application may get records of this partition now. */
export function mayDispatch({ state, isPaused, seeking, mustCommitStart }: Ownership): boolean {
  return (state === 'reading' || state === 'draining') && !isPaused && seeking === null && !mustCommitStart
}

/**
 * The index of a ready entry that a later one has overtaken; -1 for none. Its offset blocks the commit, so the later ones would be
 * redelivered. While a retry is pending that cannot be avoided, and nothing is drained.
 */
function overtaken({ queue: { ready, retries, begun } }: Lease): number {
  return retries.length > 0 ? -1 : ready.findIndex(({ next }) => next < begun)
}
