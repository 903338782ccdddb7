import type { ConsumedRecord } from '@millrace/client'
import type { Input, Receive, SinkNode, SourceNode } from '../graph/node.ts'
import { changelogOf, inputsOf, type Part } from '../graph/topology.ts'
import type { Row } from '../row.ts'
import { Changes } from './changes.ts'
import { type Marker, type NodeTime, readMarker } from './event-time.ts'
import { keyText, withSortedFields } from './keys.ts'
import { Pending } from './pending.ts'
import { sinkOperator } from './sink.ts'
import { readRow } from './source.ts'
import type { PendingWork, StepContext } from './step-context.ts'
import { StepErrors } from './step-error.ts'
import { StepRuntime } from './step-runtime.ts'
import { type ReadCommitted, type Store, TaskStore } from './store.ts'
import type { TaskHost, TaskOptions, TaskCommit } from './task-options.ts'
import { type Source, sourceTime, OF_STEP, nodeTimes } from './part-times.ts'
import { NO_LIMITS, type TopicLimits } from './topic-limits.ts'

/**
 * One sub-topology for one partition. It has no threads, promises or clocks of its own: records and the time come in through `process` and
 * `advance`, and outputs leave through the host before these return, apart from those of asynchronous steps.
 *
 * The cycle of a worker: `process` records; `await settled()`; `commit()`; write outputs, changelog and offsets in a transaction; write the changes to
 * the database; `written()`. After a failure the task is discarded, and a new one starts from the database.
 */
export class Task {
  readonly id: string
  private readonly partition: number
  private readonly host: TaskHost
  private readonly errors: StepErrors
  private readonly stores: ReadonlyMap<string, TaskStore<unknown, unknown>>
  private readonly sources: readonly Source[]
  private readonly steps: readonly StepRuntime[]
  /** The steps with timers. */
  private readonly timed: readonly StepRuntime[]
  private readonly sinks: readonly SinkNode[]
  /** The watermarks of steps and sinks, in topological order. */
  private readonly times: ReadonlyMap<string, NodeTime>
  /** Whether there was an earlier run that has committed something. */
  private readonly hasRun: boolean
  /** The last marker sent to each topic. */
  private readonly markers = new Map<string, string>()
  private readonly pending = new Pending()
  private readonly changes: Changes
  private readonly equalKey: StepContext['equalKey']
  private readonly keyId: StepContext['keyId']
  /** A monotonic clock, for everything related to event time. */
  private now: number
  /** The wall clock, for the application's wall-clock timers. */
  private wallClock: number
  /** The time up to which such timers fire. It is fixed while some are left, or timers that set further timers would starve the records. */
  private wallTimers = -Infinity
  private hasWallTimersLeft = false
  /** For errors: the records of rows that are in asynchronous steps. */
  private readonly inputs = new WeakMap<Row, ConsumedRecord>()
  private hasEnded = false
  /** Until it knows which topics have records, the clock is ignored, and timers that were due before the start still have to fire. */
  private isNew = true
  /** Whether the watermark of a source has changed, and has not yet been propagated to the steps. */
  private hasMoved = false

  constructor(options: TaskOptions) {
    const {
      application,
      part,
      partition,
      host,
      cachedEntries: capacity,
      freezes = false,
      checksState: checks = false,
    } = options
    this.id = `${part.id}_${partition}`
    this.partition = partition
    this.host = host
    this.errors = new StepErrors((error) => host.failed(error))
    this.hasRun = Object.keys(options.times ?? {}).length > 0
    this.now = options.now
    this.wallClock = options.now
    this.stores = new Map(
      part.stores.map((spec) => {
        const read: ReadCommitted = (key) => host.read(spec.name, key)
        const topic = changelogOf(application, spec)
        const limits = (): TopicLimits => this.limits(topic)
        return [spec.name, new TaskStore(spec, topic, { read, capacity, freezes, limits, checks })]
      }),
    )
    this.equalKey = options.hasSortedKeys === true ? withSortedFields : (key) => key
    this.keyId = (key) => keyText(this.equalKey(key))
    this.changes = new Changes(this.keyId)
    const { receivers, steps } = this.operators(part, options)
    this.steps = steps
    this.timed = steps.filter((step) => step.hasTimers)
    this.sinks = part.sinks
    this.sources = part.sources.map((node) => ({
      node,
      time: sourceTime(node, options),
      forward: forwarder(part, { node: node.name }, receivers),
    }))
    this.times = nodeTimes(part, { sources: this.sources, steps, times: options.times ?? {} })
  }

  /** Processes an input record. Until the first `advance` reports otherwise, no topic is assumed to have further records. */
  process(record: ConsumedRecord): void {
    if (this.isNew) {
      this.advance(this.now)
      for (const { time } of this.sources) time.setUnread(false, this.now)
    }
    const { errors } = this
    errors.call(() => {
      errors.within(record, () => {
        for (const source of this.sources) if (source.node.topic === record.topic) this.read(source, record)
      })
      this.moveTime()
    })
  }

  /**
   * Advances the clock that detects idle inputs. The first call only fires the timers that were due before the start: the clock applies from the second call
   * on. `unread` has the topics with records that this task has not processed yet. The application's timers fire by `wallClock`, which can jump.
   */
  advance(now: number, unread: readonly string[] = [], wallClock: number = now): void {
    this.now = Math.max(this.now, now)
    this.wallClock = wallClock
    for (const { node, time } of this.sources) time.setUnread(this.isNew || unread.includes(node.topic), this.now)
    this.isNew = false
    this.pending.advance(this.now)
    if (!this.hasWallTimersLeft) this.wallTimers = wallClock
    this.errors.call(() => {
      this.moveTime()
      for (const step of this.timed) step.moveClock(this.wallTimers)
    })
    this.hasWallTimersLeft = this.timed.some((step) => step.isDueBy('wall'))
  }

  /** When `advance` may have something to do, if no record comes before: the task can sleep until then. Infinity: never. */
  wakeAt(): number {
    let wake = this.pending.next
    for (const step of this.steps) {
      const eventTimer = step.next('event') + (this.times.get(step.node.name)?.behindMs ?? 0)
      const wallTimer = this.now + (step.next('wall') - this.wallClock)
      wake = Math.min(wake, wallTimer, ...this.sources.map(({ time }) => time.reaches(eventTimer, this.now)))
    }
    return wake
  }

  /**
   * The markers that have to be written to all partitions of the repartition topics, after the records that were sent before. Poll often, such as every 200 ms:
   * without records there are none, because event time advances by itself downstream of an idle task.
   */
  takeMarkers(): { readonly topic: string; readonly marker: Marker }[] {
    return this.sinks.flatMap(({ role, name, topic }) => {
      const reached = this.times.get(name)
      const last = this.markers.get(topic)
      if (role === 'topic' || reached === undefined) return []
      const { isIdle, next } = reached
      const time = reached.time === -Infinity ? null : reached.time
      // Downstream tasks expect records from a new task anyway. In an earlier run it may have reported that it is idle.
      if (last === undefined && time === null && !isIdle && !this.hasRun) return []
      const told = { from: this.id, time, isIdle, ...(isIdle && next < Infinity ? { next } : {}) }
      if (JSON.stringify(told) === last) return []
      this.markers.set(topic, JSON.stringify(told))
      const aheadMs = reached.clock - reached.time
      return [{ topic, marker: aheadMs > 0 ? { ...told, aheadMs } : told }]
    })
  }

  /** Whether timers are due that had to wait. They come before the next record. */
  get hasDue(): boolean {
    for (const step of this.timed) if (step.isDue || step.isDueBy('wall')) return true
    return false
  }

  /** Rows that are in asynchronous steps. */
  get pendingRows(): number {
    return this.pending.count
  }

  /** Whether the asynchronous steps have all the rows that a commit should wait for. Then the task should get no records, and its timers should wait. */
  get isFull(): boolean {
    return this.pending.isFull
  }

  /** Resolves when no row is in an asynchronous step. Rejects with what `failed` of the host has thrown for one of them. */
  settled(): Promise<void> {
    return this.pending.settled()
  }

  /** A commit has waited this much longer for `settled`. Calls without a timeout fail when the total is too long. */
  waited(ms: number): void {
    this.pending.waited(ms)
  }

  /** Abandons the task. Asynchronous steps start no more calls, because another task resumes from the last commit. */
  end(): void {
    this.hasEnded = true
  }

  /** Takes the changes since the last commit. Only when the task is settled. Throws `UnstorableError`. */
  commit(): TaskCommit {
    if (this.pending.count > 0) throw new Error(`task ${this.id} has ${this.pending.count} rows in asynchronous steps`)
    for (const step of this.steps) step.commit()
    return {
      changes: Array.from(this.stores.values(), (store) => store.takeChanges()).flat(),
      times: this.reachedTimes(),
    }
  }

  /** The database has the changes of the last commit, and the offsets are committed. */
  written(): void {
    for (const store of this.stores.values()) store.trim()
    for (const step of this.steps) step.written()
  }

  /** The database was changed externally. */
  forget(): void {
    for (const store of this.stores.values()) store.forget()
  }

  /** The current state of a store, with the changes that are not committed yet. */
  store(name: string): Store<unknown, unknown> | undefined {
    return this.stores.get(name)
  }

  /** The watermark of each topic that the task reads; -Infinity before the first record. */
  eventTimes(): ReadonlyMap<string, number> {
    return new Map(this.sources.map(({ node, time }) => [node.topic, time.time]))
  }

  /** Counters of the steps, such as `late`, by step. */
  counters(): Readonly<Record<string, Readonly<Record<string, number>>>> {
    return Object.fromEntries(this.steps.map(({ node, counters }) => [node.name, counters]))
  }

  /** Creates the operators in reverse order, because each needs the functions of those downstream. */
  private operators(
    part: Part,
    { lates = {}, mayRepeat = false }: TaskOptions,
  ): { readonly receivers: Receivers; readonly steps: readonly StepRuntime[] } {
    const receivers = new Map<string, Receive>()
    const steps: StepRuntime[] = []
    const { errors, host } = this
    for (const node of part.nodes.toReversed()) {
      if (node.kind === 'source') continue
      const pending = this.pendingWork(node.name)
      if (node.kind === 'sink') {
        const to = { send: host.send.bind(host), limits: () => this.limits(node.topic), now: () => this.wallClock }
        receivers.set(node.name, errors.guarded(node.name, sinkOperator(node, to, pending)))
        continue
      }
      const step = new StepRuntime(node, {
        partition: this.partition,
        pending,
        output: (output) => forwarder(part, { node: node.name, output }, receivers),
        store: (name) => this.stores.get(name) ?? this.host.global(name),
        timerKeys: (store) => this.host.timerKeys(store),
        mustPause: () => host.mustPause?.() === true,
        holdsTimers: () => host.holdsTimers?.() === true,
        wallClock: () => this.wallClock,
        comingTime: (row) => this.times.get(node.name)?.coming(row.timestamp) ?? -Infinity,
        input: () => errors.input,
        resume: (row, input, receive) => errors.within(input, () => errors.guarded(node.name, receive)(row, 0)),
        changes: this.changes,
        equalKey: this.equalKey,
        keyId: this.keyId,
        lates: lates[node.name] ?? [],
        mayRepeat,
        failed: (error, record) => errors.fail(node.name, record, error),
      })
      steps.unshift(step)
      receivers.set(node.name, errors.guarded(node.name, node.create(step)))
    }
    return { receivers, steps }
  }

  private limits(topic: string): TopicLimits {
    return this.host.limits?.(topic) ?? NO_LIMITS
  }

  private read({ node, time, forward }: Source, record: ConsumedRecord): void {
    const marker = node.role === 'repartition' && record.value === null ? readMarker(record.headers) : null
    if (marker !== null) return time.marker(marker, this.now)
    const row = this.decode(node, record, Math.max(this.now, time.time))
    if (row === null) return
    time.record(row.timestamp, this.now)
    if (time.update(this.now)) this.hasMoved = true
    forward(row)
  }

  private decode(node: SourceNode, record: ConsumedRecord, now: number): Row | null {
    try {
      return readRow(node, record, now)
    } catch (error) {
      this.errors.fail(node.name, null, error)
      return null
    }
  }

  private moveTime(isForced = false): void {
    let isChanged = isForced || this.hasMoved
    this.hasMoved = false
    for (const { time } of this.sources) if (time.update(this.now)) isChanged = true
    // A timer can be set for a time that has passed.
    for (const step of this.timed) if (step.isDue) isChanged = true
    if (isChanged) for (const time of this.times.values()) time.update()
  }

  /** By source. The first one also has the times of steps that have advanced without an idle source. */
  private reachedTimes(): TaskCommit['times'] {
    const ahead = Array.from(this.times)
      .filter(([, time]) => time.isAhead)
      .map(([name, { reached }]) => [`${name}${OF_STEP}`, [reached, null]] as const)
    return Object.fromEntries(
      this.sources.map(({ node, time }, at) => [
        node.name,
        at === 0 ? { ...time.times(), ...Object.fromEntries(ahead) } : time.times(),
      ]),
    )
  }

  private pendingWork(step: string): PendingWork {
    const { errors } = this
    return {
      hasEnded: () => this.hasEnded,
      begin: (row) => {
        if (errors.input !== null) this.inputs.set(row, errors.input)
        this.pending.begin()
        const release = this.times.get(step)?.hold()
        return () => {
          release?.()
          this.outsideOfCalls(() => this.moveTime(true))
          this.pending.end()
          this.host.answered?.()
        }
      },
      resume: (row, run) => {
        this.outsideOfCalls(() => errors.within(this.inputs.get(row) ?? null, () => errors.guarded(step, run)(row, 0)))
      },
      after: (ms, run) => this.pending.at(Math.max(this.now, this.host.now?.() ?? 0) + ms, run),
      watch: (giveUp) => this.pending.watch(giveUp),
      onDrain: (run) => this.pending.onDrain(run),
      limit: (isFull) => this.pending.limit(isFull),
    }
  }

  /** No call into the task is active when an asynchronous step has a result, so `settled` reports what the host throws. */
  private outsideOfCalls(run: () => void): void {
    try {
      this.errors.call(run)
    } catch (error) {
      this.pending.fail(error)
    }
  }
}

type Receivers = ReadonlyMap<string, Receive>

/** The function that emits a row to all nodes downstream of an output. */
function forwarder({ nodes }: Part, from: Input, receivers: Receivers): (row: Row) => void {
  const targets = nodes.flatMap((target) =>
    inputsOf(target).flatMap(({ node, output }, input) =>
      node === from.node && output === from.output ? [{ receive: receivers.get(target.name) as Receive, input }] : [],
    ),
  )
  const [first] = targets
  if (first === undefined) return () => {}
  if (targets.length === 1) return (row) => first.receive(row, first.input)
  const last = targets.length - 1
  return (row) => {
    // A function may mutate its value, which the other steps share.
    for (const [at, { receive, input }] of targets.entries()) receive(at < last ? row.copy() : row, input)
  }
}
