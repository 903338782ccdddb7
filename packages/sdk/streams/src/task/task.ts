import type { ConsumedRecord } from '@millrace/client'
import type { Receive, SinkNode, StepNode } from '../graph/node.ts'
import { changelogTopic, dropsLate } from '../graph/topology.ts'
import type { Row } from '../row.ts'
import { Changes } from './changes.ts'
import type { ErasedKeys } from './erased-keys.ts'
import { type ErasableStep, eraseKeys } from './erasure.ts'
import { type Clock, finite, isPlausible, type Marker, resultTime, type StepWatermark } from './event-time.ts'
import { FanOut } from './fan-out.ts'
import { followedBy, Jobs } from './jobs.ts'
import { KeyScan } from './key-scan.ts'
import { keyText, withSortedFields } from './keys.ts'
import { isForeign } from './merged-watermark.ts'
import { Pending } from './pending.ts'
import { Redeliveries } from './redeliveries.ts'
import { sinkOperator } from './sink.ts'
import { firstRecord, joinedFirst, Source } from './source.ts'
import type { PendingWork, StepContext } from './step-context.ts'
import { StepError, StepErrors } from './step-error.ts'
import { StepTimers } from './step-timers.ts'
import { type ReadCommitted, type Store, type StoreChange, TaskStore } from './store.ts'
import type { TaskHost, TaskOptions, TaskCommit } from './task-options.ts'
import { tombstoneReceiver } from './tombstones.ts'
import { NO_LIMITS, type TopicLimits } from './topic-limits.ts'
import { forwarder, type Receivers, STEP_SUFFIX, stepWatermarks } from './wiring.ts'

/**
 * Runs one sub-topology for one partition. A task has no threads, promises or clocks of its own: `process` supplies
 * records, and `advance` supplies the time. Outputs are passed to the host before these calls return, except for those
 * of asynchronous steps.
 *
 * A worker repeats this cycle: `process` records; `await pending.settled()`; `commit()`; write outputs, changelog and
 * offsets in a transaction; write the changes to the database; `written()`. After a failure the task is discarded, and
 * a new one starts from the database.
 */
export class Task {
  readonly id: string
  readonly pending: Pending
  readonly jobs: Jobs
  readonly fanOut: FanOut
  private readonly markerId: string
  private readonly host: TaskHost
  private readonly errors: StepErrors
  private readonly stores: ReadonlyMap<string, TaskStore<unknown, unknown>>
  private readonly sources: readonly Source[]
  private readonly ordering: readonly Source[]
  /** For each source, the function that forwards its rows downstream. */
  private readonly forwarders: ReadonlyMap<Source, (row: Row) => void>
  /** The timers of each step that has any, in topological order. */
  private readonly timers: StepTimers[] = []
  private readonly steps = new Map<string, ErasableStep>()
  private readonly stepCounters: Record<string, Record<string, number>> = {}
  private readonly sinks: readonly SinkNode[]
  private readonly watermarks: ReadonlyMap<string, StepWatermark>
  /** The watermarks of steps and sinks, in topological order. */
  private readonly orderedWatermarks: readonly StepWatermark[]
  /** Whether an earlier run of this task has committed anything. */
  private readonly hasRun: boolean
  /**
   * The last watermark marker sent to each repartition topic, used to avoid sending duplicates. Sending a data record
   * clears the topic's entry, because downstream tasks need a marker after the data even if the watermark is unchanged.
   */
  private readonly markers = new Map<string, string>()
  private readonly changes: Changes
  private readonly redeliveries: Redeliveries
  /** The function that expires overdue values, for each table with a TTL. */
  private readonly expirers = new Map<string, StepContext['expireJoined']>()
  private readonly equalKey: StepContext['equalKey']
  private readonly keyId: StepContext['keyId']
  private readonly adopting: Set<string>
  private clock: Clock
  /** The wall clock, for the application's wall-clock timers. */
  private wallClock: number
  /**
   * The time up to which wall-clock timers fire. It advances only once all due timers have fired. If it kept advancing,
   * timers that set new timers could run forever and block record processing.
   */
  private wallTimers = -Infinity
  private hasWallTimersLeft = false
  /** The input record of each row in an asynchronous step, for error reports. */
  private readonly inputs = new WeakMap<Row, ConsumedRecord>()
  private hasEnded = false
  /**
   * True until the first `advance`. A new task does not yet know which inputs have unread records, so it cannot treat
   * any input as idle. It has also not yet fired the timers that were due before it started.
   */
  private isNew = true

  constructor(options: TaskOptions) {
    const { application, subTopology, partition, host } = options
    const { cacheBytes: capacity, mayRepeat = false, freezes = false, checksState: checks = false } = options
    this.id = `${subTopology.id}_${partition}`
    this.markerId = this.id + (options.markerSuffix ?? '')
    this.host = host
    this.pending = new Pending(host)
    this.jobs = new Jobs({ mustPause: () => host.mustPause?.() === true, wake: () => host.answered?.() })
    this.errors = new StepErrors((error) => host.failed(error))
    this.fanOut = new FanOut(this.errors, options)
    this.adopting = new Set(options.adopting)
    this.hasRun = Object.keys(options.times ?? {}).length > 0
    this.clock = { now: options.now, realTime: options.now }
    this.wallClock = options.now
    this.stores = new Map(
      subTopology.stores.map((spec) => {
        const read: ReadCommitted = (key) => host.read(spec.name, key)
        const topic = changelogTopic(application, spec)
        const limits = (): TopicLimits => this.limits(topic)
        return [spec.name, new TaskStore(spec, topic, { read, capacity, limits, mayRepeat, freezes, checks })]
      }),
    )
    this.equalKey = options.hasSortedKeys === true ? withSortedFields : (key) => key
    this.keyId = (key) => keyText(this.equalKey(key))
    this.changes = new Changes(this.keyId)
    this.sinks = subTopology.sinks
    this.sources = subTopology.sources.map((node) => new Source(node, options, (row) => this.keepLate(node.name, row)))
    this.ordering = joinedFirst(this.sources, subTopology)
    this.watermarks = stepWatermarks(this.sources, options)
    this.orderedWatermarks = [...this.watermarks.values()]
    const receivers = this.operators(options)
    this.forwarders = new Map(
      this.sources.map((source) => [source, forwarder(subTopology, { node: source.node.name }, receivers)]),
    )
    const { errors, forwarders, stores } = this
    this.redeliveries = new Redeliveries(options, { errors, forwarders, receivers, stores, read: this.read.bind(this) })
  }

  /** Picks the record to process next. `heads` holds the next record of each topic that has one and is not `held`. */
  first(heads: readonly ConsumedRecord[], held?: readonly string[]): ConsumedRecord | undefined {
    // The end of another task's batch shows nothing about the next record of its topic.
    for (const head of heads) if (isForeign(head)) return head
    if (this.sources.length > 1) for (const source of this.sources) source.noteEnd(heads, this.clock, held)
    return heads.length > 1 ? firstRecord(this.ordering, heads, this.clock.realTime) : heads[0]
  }

  /**
   * Processes an input record. If `advance` has not been called yet, the task assumes that no other records are
   * waiting.
   */
  process(record: ConsumedRecord): void {
    let hasMoved = this.isNew
    if (this.isNew) {
      this.advance(this.clock.now)
      for (const source of this.sources) source.advance(this.clock, [])
    }
    const { errors } = this
    errors.beginCall()
    errors.input = record
    try {
      const isRedelivered = record.headers.length > 0 && this.redeliveries.receive(record)
      hasMoved ||= isRedelivered
      for (const source of this.sources)
        if (!isRedelivered && source.node.topic === record.topic && this.read(source, record)) hasMoved = true
    } finally {
      errors.input = null
    }
    // Check for due timers even if the watermark has not moved, because the record may have set a timer for a time that
    // has already passed. Without timers, only the markers need the watermarks of the steps.
    if ((hasMoved && this.timers.length > 0) || this.hasDue) this.moveTime()
    errors.endCall()
  }

  /**
   * Advances the task's clock to `now`, which may make inputs idle and fire timers. On the first call no input becomes
   * idle, so only the timers that were due before the task started fire.
   *
   * `unread` lists the topics with unprocessed records. `wallClock` drives the application's wall-clock timers, and
   * need not be monotonic.
   */
  advance(now: number, unread: readonly string[] = [], wallClock: number = now): void {
    const monotonic = Math.max(this.clock.now, now)
    this.clock = { now: monotonic, realTime: Math.max(monotonic, wallClock) }
    this.wallClock = wallClock
    for (const source of this.sources) source.advance(this.clock, this.isNew ? [source.node.topic, ...unread] : unread)
    this.isNew = false
    this.pending.advance(this.clock.now)
    if (!this.hasWallTimersLeft) this.wallTimers = wallClock
    this.errors.call(() => {
      if (this.host.holdsTimers?.() !== true) this.jobs.run()
      this.moveTime()
      for (const timers of this.timers) timers.fire('wall', this.wallTimers)
    })
    this.hasWallTimersLeft = this.timers.some((timers) => timers.next('wall') <= this.wallTimers)
  }

  /** Returns the time until which the task can sleep if no record arrives, or Infinity. */
  wakeAt(): number {
    return Math.min(
      this.pending.next,
      ...this.sources.map(({ watermark }) => watermark.idleAt).filter((time) => time > this.clock.now),
      ...this.timers.map((timers) => this.clock.now + timers.watermark.untilDue(timers.next('event'))),
      ...this.timers.map((timers) => this.clock.now + timers.next('wall') - this.wallClock),
    )
  }

  /**
   * Returns the new watermark markers. Write each marker to all partitions of its repartition topic, after the records
   * that were already sent. Call this often, such as every 200 ms. An idle task produces no further markers, because
   * downstream tasks estimate its event time from their own clocks.
   */
  takeMarkers(): { readonly topic: string; readonly marker: Marker }[] {
    if (this.timers.length === 0 && !this.isNew) this.moveTime()
    return this.sinks.flatMap(({ role, name, topic }) => {
      const reached = this.watermarks.get(name)
      const last = this.markers.get(topic)
      if (role === 'topic' || reached === undefined) return []
      const { isIdle, next } = reached
      const time = finite(reached.time)
      // Skip the initial "active" marker if the task has never run before, because downstream tasks assume that a new
      // task is active. After a restart the marker is needed, since the previous run may have ended with an "idle"
      // marker.
      if (last === undefined && time === null && !isIdle && !this.hasRun) return []
      const marker = { from: this.markerId, time, isIdle, ...(isIdle && next < Infinity ? { next } : {}) }
      if (JSON.stringify(marker) === last) return []
      this.markers.set(topic, JSON.stringify(marker))
      const aheadMs = finite(reached.clock - reached.time) ?? 0
      return [{ topic, marker: aheadMs === 0 ? marker : { ...marker, aheadMs } }]
    })
  }

  /**
   * Whether there are due timers or an unfinished blocking job. That work must finish before the next record is
   * processed.
   */
  get hasDue(): boolean {
    for (const timers of this.timers) if (timers.isDue || timers.next('wall') <= this.wallTimers) return true
    return this.jobs.isBlocking
  }

  /** Whether nothing more happens unless a record arrives, or the clock of an idle input advances. */
  get isAtRest(): boolean {
    const isAwaiting = ({ watermark }: Source): boolean =>
      'isAwaitingWriters' in watermark && watermark.isAwaitingWriters
    return !this.hasDue && this.jobs.isFinished && this.pending.isSettled && !this.sources.some(isAwaiting)
  }

  /** Returns whether the entries that have changed since the last commit reach this count or approximate size. */
  changesReach(limit: { readonly count: number; readonly bytes: number }): boolean {
    if (this.stores.values().reduce((sum, store) => sum + store.changeCount, 0) >= limit.count) return true
    return this.stores.values().reduce((sum, store) => sum + store.estimateChangeBytes(), 0) >= limit.bytes
  }

  /**
   * Abandons the task. Its asynchronous steps start no more calls, because the task's replacement will reprocess
   * everything since the last commit.
   */
  end(): void {
    this.hasEnded = true
  }

  /**
   * Returns and clears the changes since the last commit. No asynchronous rows may be pending. Throws
   * `UnstorableError`.
   */
  commit(): TaskCommit {
    if (this.pending.count > 0) throw new Error(`task ${this.id} has ${this.pending.count} rows in asynchronous steps`)
    for (const timers of this.timers) timers.commit()
    return {
      // `flat` is many times slower for long arrays.
      changes: ([] as StoreChange[]).concat(...Array.from(this.stores.values(), (store) => store.takeChanges())),
      adopting: [...this.adopting],
      times: this.reachedTimes(),
    }
  }

  /** Called once the offsets are committed and the database has the changes of the last commit. */
  written(): void {
    for (const store of this.stores.values()) store.trim()
    for (const timers of this.timers) timers.written()
  }

  /** Queues the job that deletes keys from a step. Later steps get the deletions of its tables' rows. */
  erase(step: string, keys: ErasedKeys): void {
    this.jobs.addUrgent(eraseKeys(this.steps.get(step) as ErasableStep, keys))
  }

  /** Drops all cached state, after the database was changed externally. */
  forget(): void {
    for (const store of this.stores.values()) store.forget()
  }

  /** The current state of a store, with the changes that are not committed yet. */
  store(name: string): Store<unknown, unknown> {
    const store = this.stores.get(name)
    if (store === undefined) throw new Error(`there is no store ${name}`)
    return store
  }

  /** The watermark of each topic that the task reads; -Infinity before the first record. */
  eventTimes(): ReadonlyMap<string, number> {
    return new Map(this.sources.map(({ node, watermark }) => [node.topic, watermark.time]))
  }

  /** Counters of the steps, such as `late`, by step. */
  counters(): Readonly<Record<string, Readonly<Record<string, number>>>> {
    return this.stepCounters
  }

  /**
   * Creates the operators from the sinks back to the sources, because each operator needs the receive functions of its
   * downstream operators.
   */
  private operators(options: TaskOptions): Receivers {
    const receivers = new Map<string, Receive>()
    const { errors, host } = this
    for (const { name } of options.subTopology.steps) this.stepCounters[name] = {}
    for (const node of options.subTopology.nodes.toReversed())
      if (node.kind === 'step') receivers.set(node.name, this.step(node, receivers, options))
      else if (node.kind === 'sink') {
        const send: TaskHost['send'] = (record) => {
          if (node.role !== 'topic') this.markers.set(node.topic, '')
          host.send(record, errors.input)
        }
        const to = {
          send,
          limits: () => this.limits(node.topic),
          now: () => this.wallClock,
          inputKey: () => errors.input?.key ?? null,
        }
        receivers.set(node.name, errors.guard(node.name, sinkOperator(node, to, this.pendingWork(node.name))))
      }
    return receivers
  }

  private step(node: StepNode, receivers: Receivers, options: TaskOptions): Receive {
    const { errors, host, jobs } = this
    // The watermark is undefined for steps that do not track time, such as `map`. The cast is safe, because those steps
    // never access it.
    const watermark = this.watermarks.get(node.name) as StepWatermark
    const counters = this.stepCounters[node.name] ?? {}
    const { gracePeriods: history = {} } = options
    const gracePeriods = Object.hasOwn(history, node.name) ? history[node.name] : undefined
    const joined = new Set(options.subTopology.steps.flatMap(({ reads }) => (reads.includes(node.name) ? reads : [])))
    joined.delete(node.name)
    const late = dropsLate(options.subTopology, node)
      ? undefined
      : forwarder(options.subTopology, { node: node.name, output: 'late' }, receivers)
    const listeners = new Map<string, (deletion: Row) => void>()
    const context: StepContext = {
      partition: options.partition,
      pending: this.pendingWork(node.name),
      output: (output) => forwarder(options.subTopology, { node: node.name, output }, receivers),
      store: <K, V>(name: string) => (this.stores.get(name) ?? host.global(name)) as Store<K, V>,
      hasStore: (name) => this.stores.has(name),
      receiver: (name) => receivers.get(name) as Receive,
      late: (row) => this.keepLate(node.name, row, late),
      emitEach: this.fanOut.createEmitter(node),
      adopting: this.adopting,
      lookups: { failure: null, needsHeaders: false },
      scan: (store) => this.scan(store, options),
      load: (job) => jobs.load(job),
      defer: (job) => jobs.addUrgent(followedBy(job, watermark.hold())),
      inBackground: (start) => jobs.addBackground(start),
      mustPause: () => host.mustPause?.() === true,
      timers: (store, onTimer, clock) => timers.create(store, onTimer, clock),
      watermark: () => watermark.closed,
      safeWatermark: () => timers.safeWatermark,
      nextTimer: () => timers.next('event'),
      isPlausible: (time) => isPlausible(time, this.clock.realTime),
      resultTime: (own, stored) => resultTime(own, stored, this.clock.realTime),
      wallClock: () => this.wallClock,
      gracePeriods: gracePeriods ?? [node.lateMs ?? 0],
      input: () => errors.input,
      resume: (row, input, receive) => errors.within(input, () => errors.attempt(node.name, row, receive)),
      changes: this.changes,
      expireJoined: (key, time) => joined.forEach((table) => this.expirers.get(table)?.(key, time)),
      onJoinedChange: (expire) =>
        void this.expirers.set(node.name, (key, time) => expire(key, Math.min(time, watermark.upcomingInput))),
      onErase: (store, listener) => void listeners.set(store, listener),
      equalKey: this.equalKey,
      keyId: this.keyId,
      count: (counter) => void (counters[counter] = (counters[counter] ?? 0) + 1),
      warn: host.warn,
      failed: (error, record, step = node.name) => errors.fail(step, record, error),
    }
    const timers: StepTimers = new StepTimers(node, { watermark, jobs, context, options })
    const receive = node.create(context)
    this.steps.set(node.name, { context, timers, listeners })
    if (timers.isUsed) this.timers.unshift(timers)
    return errors.guard(node.name, receive, tombstoneReceiver(node, options.subTopology, context))
  }

  /** Counts a late record, and passes it to the reader of the output `late`, or else to the host. */
  private keepLate(node: string, row: Row, reader?: (row: Row) => void): void {
    const counters = (this.stepCounters[node] ??= {})
    counters['late'] = (counters['late'] ?? 0) + 1
    if (reader !== undefined) reader(row)
    else this.host.late?.(new StepError(node, { record: row, input: this.errors.input }, 'the record is late'))
  }

  private scan<K>(name: string, { host, pageSize = 256, sampleKeys }: TaskOptions): KeyScan<K> {
    const store = this.store(name) as TaskStore<K, unknown>
    return new KeyScan({
      keys: store.spec.keys,
      context: store.context.key,
      pageSize,
      sample: sampleKeys?.get(name),
      read: (range) => host.keys(name, range),
      uncommitted: () => store.uncommittedKeys(),
    })
  }

  private limits(topic: string): TopicLimits {
    return this.host.limits?.(topic) ?? NO_LIMITS
  }

  /** Processes a record from one source, and returns whether the source's watermark may have changed. */
  private read(source: Source, record: ConsumedRecord): boolean {
    const { time, isIdle } = source.watermark
    let row: Row | null = null
    try {
      row = source.read(record, this.clock)
    } catch (error) {
      this.errors.fail(source.node.name, null, error)
    }
    const { upcoming } = source.watermark
    source.watermark.upcoming = row?.timestamp ?? upcoming
    if (row !== null) this.forwarders.get(source)?.(row)
    source.watermark.upcoming = upcoming
    return row === null || isIdle || source.watermark.time > time
  }

  /** Advances the steps in topological order. If one step's timers pause, the timers of later steps wait too. */
  private moveTime(): void {
    if (this.fanOut.isPaused) return
    let timed = 0
    let hasPaused = false
    for (const watermark of this.orderedWatermarks) {
      const timers = this.timers[timed]?.watermark === watermark ? this.timers[timed++] : undefined
      watermark.advance(this.clock)
      const next: number = (hasPaused ? timers?.next('event') : timers?.fireDue()) ?? Infinity
      hasPaused ||= next <= watermark.due
      watermark.publish(next)
    }
  }

  /**
   * Returns the watermarks to commit, keyed by source name. A step's watermark can be ahead of an idle source, and then
   * cannot be derived from the sources. Such step watermarks are stored in the first source's entry. Stateless steps
   * are omitted, because their names change between application versions.
   */
  private reachedTimes(): TaskCommit['times'] {
    const steps = this.timers.map(
      ({ node, watermark }) => [node.name + STEP_SUFFIX, [watermark.snapshot(), null]] as const,
    )
    const ahead = Object.fromEntries(steps.filter(([, [time]]) => time !== null))
    return Object.fromEntries(
      this.sources.map(({ node, watermark }, at) => [node.name, { ...watermark.snapshot(), ...(at === 0 && ahead) }]),
    )
  }

  private pendingWork(step: string): PendingWork {
    const { errors } = this
    const now = (): number => Math.max(this.clock.now, this.host.now?.() ?? 0)
    return {
      now,
      hasEnded: () => this.hasEnded,
      begin: (row) => {
        if (errors.input !== null) this.inputs.set(row, errors.input)
        this.pending.begin()
        const release = this.watermarks.get(step)?.hold()
        return () => {
          release?.()
          this.outsideOfCalls(() => this.moveTime())
          this.pending.end()
          this.host.answered?.()
        }
      },
      resume: (row, run) => {
        this.outsideOfCalls(() => errors.within(this.inputs.get(row) ?? null, () => errors.guard(step, run)(row, 0)))
      },
      deliver: (emit) => this.pending.deliver(emit),
      after: (ms, run) => this.pending.at(now() + ms, run),
      reportStraggler: (since) => this.pending.reportStraggler(since),
      watch: (giveUp) => this.pending.watch(giveUp),
      onDrain: (run) => this.pending.onDrain(run),
      limit: (isFull) => this.pending.limit(isFull),
    }
  }

  /**
   * Runs the continuation of an asynchronous step. It runs outside any call from the host, so an error cannot be thrown
   * to a caller. The error makes `pending.settled()` reject instead.
   */
  private outsideOfCalls(run: () => void): void {
    try {
      this.errors.call(run)
    } catch (error) {
      this.pending.fail(error)
    }
  }
}
