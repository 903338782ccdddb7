import { ErrorCode } from '@millrace/base'
import type { Cluster } from '../cluster/cluster.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import { startOffsets, type StartPosition } from '../cluster/list-offsets.ts'
import { KafkaError } from '../errors.ts'
import type { RecordDecoder } from '../records/decoder.ts'
import { nameOf, type TopicPartition } from '../records/topic-partition.ts'
import type { ClientTimer } from '../world.ts'
import type { FetchSettings } from './fetch-requests.ts'
import { Fetcher } from './fetcher.ts'
import { type Lease, Ownership, type Terms } from './lease.ts'
import { RecordPreparation } from './record-preparation.ts'
import { Scheduler, type Task } from './scheduler.ts'

/** What a reading shares with its consumer. */
export interface ReadingContext {
  readonly cluster: Cluster
  readonly pool: ConnectionPool
  readonly decoder: Pick<RecordDecoder<unknown, unknown>, 'prepare' | 'hasLoaded'>
  /** Aborted when the consumer begins to close. */
  readonly signal: AbortSignal
  /** Closes the consumer. */
  readonly fail: (error: unknown) => void
  /** Null without a group. */
  readonly group: {
    /** Null while the session is known to be valid, otherwise a promise that resolves when it is confirmed. */
    doubtAt(wallMs: number): Promise<void> | null
    /** The topic was recreated, and the owner has a lease for the new one. */
    recreated(owner: Ownership): void
  } | null
}

/** Records are dispatched for this long before yielding to the event loop, for heartbeats, commits and fetches. */
const SLICE_MS = 20
/** Fetch planning visits every partition, so handled records trigger it only after a delay of 1 ms per this many partitions. */
const PLANNED_PER_MS = 100

/** Moves a consumer's records from the brokers to the application: supplies the scheduler with a clock, and executes its decisions. */
export class Reading {
  readonly scheduler: Scheduler
  /** A copy of `signal.aborted`, which is too slow to read for every record. */
  isStopped = false
  isClosed = false
  private readonly place: ReadingContext
  private readonly rules: FetchSettings
  private readonly fetcher: Fetcher
  private readonly owners = new Map<string, Ownership>()
  private listeners: (() => void)[] = []
  private timer: ClientTimer | null = null
  /** The next turn of the event loop, and whether the scheduler and the application must check again then. */
  private turn: { readonly timer: ClientTimer; readonly sinceMs: number; plans: boolean; tells: boolean } | null = null
  private doubt: Promise<void> | null = null
  private plannedMs = 0

  constructor(place: ReadingContext, rules: FetchSettings) {
    this.place = place
    this.rules = rules
    const changed = (): void => this.changed()
    const preparation = new RecordPreparation({ ...place, changed }, rules.giveUpAfterMs)
    this.scheduler = new Scheduler(rules.prefetchBytes, (lease, records) => preparation.begin(lease, records))
    this.fetcher = new Fetcher(this, place, rules)
    if (place.signal.aborted) this.stop()
    else place.signal.addEventListener('abort', () => this.stop(), { once: true })
  }

  get all(): readonly Ownership[] {
    return [...this.owners.values()]
  }

  find(place: TopicPartition): Ownership | undefined {
    return this.owners.get(nameOf(place))
  }

  /** Throws `KafkaError` unless the consumer owns the partition. One that is being revoked is accepted, because a handler cannot know of that. */
  assigned(place: TopicPartition): Ownership {
    const owner = this.find(place)
    if (owner !== undefined) return owner
    const what = `partition ${place.partition} of topic ${place.topic}`
    throw new KafkaError(ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, what, 'it is not assigned to this consumer')
  }

  add(place: TopicPartition, terms: Terms): Ownership {
    const owner = new Ownership(place, terms, this.scheduler.budget)
    if (this.isStopped) owner.state = 'stopped'
    this.owners.set(nameOf(place), owner)
    this.changed()
    return owner
  }

  remove(owner: Ownership, state: 'released' | 'lost'): void {
    if (this.find(owner) === owner) this.owners.delete(nameOf(owner))
    owner.end(state)
    this.changed()
  }

  /** Seeks, and resolves with the new offset. No record of the partition is dispatched meanwhile. The last of several calls wins. */
  async seek(place: TopicPartition, to: StartPosition): Promise<number> {
    const owner = this.assigned(place)
    const seeking = this.offsetOf(place, to)
    owner.seeking = seeking
    try {
      const offset = await seeking
      const { topicId, terms } = owner.lease
      if (owner.seeking !== seeking || !owner.isHeld) return offset
      // A forward seek keeps the start of the open transaction, so that an abort still redelivers its records, including the current ones.
      if (owner.unsettled !== null && offset <= owner.unsettled.offset) owner.unsettled = null
      owner.renew({
        topicId: terms.search === 'committed' ? (this.place.cluster.known(owner.topic)?.topicId ?? topicId) : topicId,
        start: { offset, epoch: -1 },
        // The end offset may still have to be looked up.
        search: terms.search !== null && terms.untilEnd ? { offset } : null,
      })
      return offset
    } finally {
      if (owner.seeking === seeking) owner.seeking = null
      this.changed()
    }
  }

  /** Starts the next task. After null, `change` signals when there may be one. */
  take(only?: Lease): Task | null {
    const { scheduler } = this
    if (this.isClosed || !this.mayContinue()) return null
    try {
      const task = scheduler.take(scheduler.mode.order === 'loop' ? 0 : this.place.cluster.world.now(), only)
      // Records that were fetched before an error are still valid.
      if (task === null && only === undefined && this.fetcher.failure !== null) throw this.fetcher.failure
      if (task === null || !this.isInDoubt()) return task
      // Decoding a batch takes long enough for the process to be paused meanwhile.
      this.end(task, 0)
      this.changed()
      return null
    } catch (error) {
      if (!this.isStopped) this.place.fail(error)
      return null
    }
  }

  /** See `Scheduler.advance`. */
  advance(task: Task): boolean {
    return this.mayContinue() && this.scheduler.advance(task)
  }

  /** Marks the records of a task as handled, so that they can be committed. */
  pass({ lease, entry }: Task): void {
    lease.queue.done(entry)
  }

  /** The application has finished a task. Records that were not passed are dispatched again at `dueMs`, or never. */
  end(task: Task, dueMs: number | null = null): void {
    this.scheduler.end(task, dueMs)
    if (task.lease.owner.state !== 'reading') this.tell()
  }

  /** An application error stops the consumer, unless the task's result is already ignored. The records are redelivered in both cases. */
  failed(task: Task, error: unknown): void {
    if (task.lease.owner.state !== 'lost') this.place.fail(error)
    this.end(task)
  }

  /** Resolves after the next change. */
  change(): Promise<void> {
    return new Promise((resolve) => void this.listeners.push(resolve))
  }

  /** Resolves when a condition holds, or the consumer is closed. */
  async until(holds: () => boolean): Promise<void> {
    while (!this.isClosed && !holds()) await this.change()
  }

  /** Called after anything that can change what is fetched or dispatched. */
  changed(): void {
    if (this.isClosed) return
    this.nextTurn().plans = true
    this.tell()
  }

  /** The same for a broker's response: the next request is sent before the records are handled. */
  responded(): void {
    this.plan()
    this.tell()
  }

  close(): void {
    this.isClosed = true
    this.timer?.cancel()
    this.turn?.timer.cancel()
    for (const { lease } of this.owners.values()) lease.queue.discard()
    this.tell()
  }

  private async offsetOf(place: TopicPartition, from: StartPosition): Promise<number> {
    const { cluster, pool, signal } = this.place
    const rules = { pool, signal, committedOnly: this.rules.committedOnly }
    return (await startOffsets(cluster, [{ topic: place.topic, partition: place.partition, from }], rules))[0] as number
  }

  private isInDoubt(): boolean {
    const { cluster, group } = this.place
    return group !== null && group.doubtAt(cluster.world.wallMs()) !== null
  }

  /** False when the session may have expired, or it is time to yield to the event loop. */
  private mayContinue(): boolean {
    const { cluster, group } = this.place
    // Without heartbeats it is enough to read the clock for each batch.
    if (group === null && this.scheduler.isInBatch) return true
    const wallMs = cluster.world.wallMs()
    const doubt = group === null ? null : group.doubtAt(wallMs)
    const turn = this.turn ?? this.nextTurn()
    if (doubt === null && Math.abs(wallMs - turn.sinceMs) < SLICE_MS) return true
    this.scheduler.isStarving = false
    if (doubt === null) turn.tells = true
    else if (doubt !== this.doubt) void doubt.then(() => this.changed())
    this.doubt = doubt
    return false
  }

  private nextTurn(): NonNullable<Reading['turn']> {
    const { world } = this.place.cluster
    this.turn ??= {
      timer: world.afterReading(() => this.turned()),
      sinceMs: world.wallMs(),
      plans: false,
      tells: false,
    }
    return this.turn
  }

  private turned(): void {
    const { plans = false, tells = false } = this.turn ?? {}
    this.turn = null
    const { mayFetch } = this.scheduler
    const waitMs = this.plannedMs + Math.floor(this.owners.size / PLANNED_PER_MS) - this.place.cluster.world.now()
    if (plans || (mayFetch && waitMs <= 0)) this.plan()
    else if (mayFetch) this.planIn(waitMs)
    if (tells) this.tell()
  }

  private plan(): void {
    if (this.isStopped) return
    const nowMs = this.place.cluster.world.now()
    const leases: readonly Lease[] = Array.from(this.owners.values(), ({ lease }) => lease)
    const dueMs = Math.min(this.scheduler.review(leases, nowMs), this.fetcher.fetchDue(leases, nowMs))
    this.plannedMs = nowMs
    this.planIn(dueMs - nowMs)
  }

  private planIn(ms: number): void {
    const { world } = this.place.cluster
    this.timer?.cancel()
    this.timer = ms === Number.POSITIVE_INFINITY ? null : world.after(Math.max(1, ms), () => this.changed())
  }

  private tell(): void {
    const { listeners } = this
    this.listeners = []
    for (const listener of listeners) listener()
  }

  private stop(): void {
    this.isStopped = true
    for (const owner of this.owners.values()) if (owner.state === 'reading') owner.state = 'draining'
    this.tell()
  }
}
