import type { ConsumedRecord } from '@millrace/client'
import { type SubTopology, writerTasks } from '../../graph/topology.ts'
import type { ErasedKeys } from '../../task/erased-keys.ts'
import { isForeign } from '../../task/merged-watermark.ts'
import { preparation } from '../../task/source.ts'
import type { OutputRecord, TaskHost } from '../../task/task-options.ts'
import { Task } from '../../task/task.ts'
import { CommitRecords } from '../commit/commit-records.ts'
import { CommitWait } from '../commit/commit-wait.ts'
import { Purge } from '../commit/purge.ts'
import { Failures } from './failures.ts'
import { eachPartition, type InputPosition } from '../input/input.ts'
import { Inputs } from '../input/inputs.ts'
import { MarkerWriter } from '../commit/markers.ts'
import { groupOffsetsMs } from '../partitions/group-offsets.ts'
import type { CommitRecord } from '../commit/outputs.ts'
import { startTimes } from '../reprocessing/start-time.ts'
import { changelogEnds } from '../resume/changelog-ends.ts'
import { offsetsToCommit, positionText, type Progress } from '../resume/progress.ts'
import { readSampleKeys } from '../input/sample-keys.ts'
import { prepareSchemas } from '../versions/schema-check.ts'
import { rereadTables, tableSchemas } from '../versions/table-schemas.ts'
import { countTasks } from '../topics.ts'
import { LookupOrder } from './lookup-order.ts'
import type { LoopDeps } from './task-deps.ts'
import { Turn } from './turn.ts'
import { foreignKeyWaits, upstreamBacklogs, upstreamWaits } from './upstream-wait.ts'
import { WrittenTopics } from '../commit/written-topics.ts'
import { nextTurn } from '../world.ts'

/** What a task has done since it started here. */
export interface LoopCounts {
  records: number
  commits: number
  /** Records that could not be processed, and were skipped or written to the dead letter topic. */
  failedRecords: number
}

/**
 * The size of one generation of a store's cache. The cache has two generations, so a store uses up to twice this much
 * memory.
 */
export const CACHE_BYTES = 2 << 20
/** The approximate maximum size of a transaction. */
const RECORDS_IN_COMMIT = 20_000
const BYTES_IN_COMMIT = 16 << 20
const MAX_CHANGES = { count: RECORDS_IN_COMMIT, bytes: 32 << 20 }
/**
 * How often a task without new records checks whether its watermark has advanced. The shorter interval is used if
 * downstream tasks depend on that watermark through a repartition topic.
 */
const POLL_INTERVAL_MS = 1_000
const REPARTITION_POLL_MS = 200
const MIN_PAUSE_MS = 5
/** How often the clock advances while a commit waits for asynchronous steps. */
const CLOCK_MS = 50

/**
 * The main loop of a task, which processes records and commits periodically. After an error, the loop is discarded, and
 * a new loop resumes from the last commit.
 */
export class TaskLoop implements Disposable {
  readonly counts: LoopCounts = { records: 0, commits: 0, failedRecords: 0 }
  /** In a bounded run, the offsets at which the task had nothing left to do before its last commit, or else null. */
  restsAt: readonly InputPosition[] | null = null
  private readonly deps: LoopDeps
  private readonly task: Task
  private readonly inputs: Inputs
  private readonly lookups: LookupOrder | null
  private readonly written: WrittenTopics
  private readonly markers: MarkerWriter
  private readonly failures: Failures
  private readonly purge: Purge
  private readonly commitRecords: CommitRecords
  private readonly prepare: ReturnType<typeof preparation>
  private readonly changelogEnds: ReturnType<typeof changelogEnds>
  private readonly isMerging: boolean
  private readonly pollMs: number
  private records: CommitRecord[] = []
  /** The size of the values that were read and written since the last commit. */
  private bytes = 0
  private readonly turn: Turn
  private committed: string
  private progress: Progress
  private hasProcessed = false
  private isWriting = false
  /**
   * True while a commit waits for the asynchronous steps to drain. Timers do not fire during that time, because they
   * could keep starting new calls and delay the commit forever.
   */
  private isSettling = false
  private committedAt: number

  private constructor(deps: LoopDeps, sampleKeys: ReadonlyMap<string, unknown>) {
    const { topology, subTopology, partition, progress, idleMs, settings } = deps
    this.deps = deps
    this.turn = new Turn(deps.world)
    this.committedAt = deps.world.now()
    const written = (this.written = deps.written ?? new WrittenTopics(deps, [], settings.log))
    this.markers = new MarkerWriter(deps.world, deps.counts, written)
    this.failures = new Failures({ ...deps, written, send: (record) => this.send(record) })
    this.purge = new Purge(deps)
    this.commitRecords = new CommitRecords(deps, written)
    this.changelogEnds = changelogEnds(deps, progress)
    this.prepare = preparation(subTopology.sources)
    this.isMerging = progress.offsets.some(({ merged }) => merged !== undefined)
    this.pollMs = Math.min(
      subTopology.sinks.some(({ role }) => role === 'repartition') ? REPARTITION_POLL_MS : POLL_INTERVAL_MS,
      this.isMerging ? groupOffsetsMs(settings) : Infinity,
    )
    const suffix = (writer: SubTopology): string => deps.placements?.markerSuffix(writer) ?? ''
    const writers = writerTasks(topology, subTopology, (writer) => countTasks(writer, deps.counts), suffix)
    this.task = new Task({
      application: topology.name,
      subTopology,
      partition,
      secret: deps.secret,
      markerSuffix: suffix(subTopology),
      hasSortedKeys: topology.hasSortedKeys,
      sampleKeys,
      mayRepeat: settings.guarantee === 'atLeastOnce',
      host: this.host(),
      now: this.wallClock,
      idleMs,
      commitMs: settings.commitMs,
      ...(deps.sizes ?? { cacheBytes: CACHE_BYTES }),
      // Expect watermark markers only from topics in which this task has a partition. A repartition topic can have
      // fewer partitions than the other inputs, so some tasks never receive its markers.
      writers: Object.fromEntries(progress.offsets.map(({ topic }) => [topic, writers[topic] ?? []])),
      merged: new Map(progress.offsets.flatMap(({ topic, merged }) => (merged ? [[topic, merged.starts.length]] : []))),
      gracePeriods: deps.gracePeriods,
      checksState: written.checksState,
      from: startTimes(topology),
      completeUntil: deps.shared?.bound?.completeUntil,
      times: progress.times,
      adopting: progress.adopting,
    })
    const events = { signal: deps.ending, changed: () => this.inputs.changed() }
    const [upstream, backlogs] = [upstreamWaits(deps, events), upstreamBacklogs(deps, events)]
    const isJoinable = foreignKeyWaits(deps, events)
    this.inputs = new Inputs({ ...deps, upstream, backlogs, isJoinable }, progress.offsets, idleMs / 2)
    this.lookups = LookupOrder.create({ ...deps, written, task: this.task, now: () => this.wallClock })
    this.committed = deps.mustCommit === true ? '' : positionText(progress.offsets, progress.adopting ?? [])
    this.progress = progress
  }

  static async create(deps: LoopDeps): Promise<TaskLoop> {
    const storeSchemas = await prepareSchemas(deps.client, deps.topology, 'task')
    await storeSchemas()
    const loop = new TaskLoop(deps, await readSampleKeys(deps))
    await loop.load().catch((error: unknown) => {
      loop[Symbol.dispose]()
      throw error
    })
    return loop
  }

  /**
   * Processes the replacement tombstones from `lostTombstones`, and returns true when it has finished. The next commit
   * then records that the tables have been checked. Returns false if the task has to stop first, in which case its next
   * owner repeats the check.
   */
  async add(records: AsyncIterable<ConsumedRecord>): Promise<boolean> {
    for await (const record of records) {
      await this.runJobsUntil(() => !this.task.jobs.isBlocking)
      if (this.deps.ending.aborted) return false
      this.task.process(record)
      this.hasProcessed = true
      if (this.isDue || this.task.pending.isFull) await this.commit()
    }
    this.progress = { ...this.progress, unchecked: [] }
    return true
  }

  /** Deletes keys from a step, and commits. Returns false if the task has to stop first. */
  async erase(step: string, keys: ErasedKeys): Promise<boolean> {
    this.task.erase(step, keys)
    await this.runJobsUntil(() => !this.task.jobs.isBlocking)
    if (this.deps.ending.aborted) return false
    await this.commit()
    return true
  }

  /** Processes records until the task has to stop. Ends with a commit, unless the worker has lost the task. */
  async run(): Promise<void> {
    const { inputs } = this
    const { ending, dropped } = this.deps
    const stop = (): void => inputs.changed()
    ending.addEventListener('abort', stop, { once: true })
    using member = this.isMerging ? this.deps.shared?.offsets.join(ending) : undefined
    try {
      while (!ending.aborted) {
        this.advance()
        const rest = this.deps.shared?.bound && this.isAtRest ? inputs.offsets.flatMap(eachPartition) : null
        const isBusy = await this.process()
        if (this.isDue) {
          await this.commit({ mayProcess: true })
          this.restsAt = rest
        }
        await this.pause({ isBusy, ms: this.pauseMs })
      }
      if (!dropped.aborted) await this.commit()
      await member?.leave()
      if (member !== undefined && !dropped.aborted) await this.commit()
    } finally {
      ending.removeEventListener('abort', stop)
    }
  }

  /** Closes the consumers, and ignores the results of pending calls. */
  [Symbol.dispose](): void {
    this.inputs[Symbol.dispose]()
    this.task.end()
  }

  /** The offsets after the records that were processed, with the watermarks of their topics. */
  get positions(): readonly (InputPosition & { readonly eventTime: number })[] {
    const times = this.task.eventTimes()
    return this.inputs.offsets
      .flatMap(eachPartition)
      .map((position) => ({ ...position, eventTime: times.get(position.topic) ?? -Infinity }))
  }

  /** Describes the uncommitted work in words that change with each step of progress, or is null if there is none. */
  get work(): string | null {
    const { count } = this.task.pending
    const { records, commits } = this.counts
    return count === 0 && !this.isWriting
      ? null
      : `record ${records}, commit ${commits + 1}, ${count} in asynchronous steps`
  }

  /** Each step's counters, such as the number of late records, keyed by step name. */
  get stepCounts(): Readonly<Record<string, Readonly<Record<string, number>>>> {
    return this.task.counters()
  }

  private async load(): Promise<void> {
    const { deps, task } = this
    await task.jobs.loaded()
    const schemas = tableSchemas(deps.subTopology)
    const { adopting = [], schemas: stored = {} } = this.progress
    // If a reader schema has changed, first finish backfilling the `EmittedRows` stores (see `StepContext.adopting`).
    // The backfill reconstructs earlier output from the stored table values, and rereading the tables below changes
    // those values.
    if (adopting.length > 0 && Object.keys(schemas).some((topic) => schemas[topic] !== stored[topic]))
      await this.runJobsUntil(() => task.jobs.isFinished)
    if (deps.ending.aborted) return
    let hasReread = false
    for await (const _ of rereadTables(deps, (name) => task.store(name))) {
      hasReread = true
      if (this.isDue) await this.commit()
    }
    this.progress = { ...this.progress, schemas }
    if (!hasReread) return
    task.jobs.restartBackground()
    // Forget the last commit to force a new one, which records the new schemas even if no row has changed.
    this.committed = ''
    await this.commit()
  }

  /**
   * Runs the task's `Jobs` until `isDone` returns true or the task has to stop. No input records are processed
   * meanwhile.
   */
  private async runJobsUntil(isDone: () => boolean): Promise<void> {
    for (this.advance(); !isDone() && !this.deps.ending.aborted; this.advance()) {
      if (this.isDue) await this.commit()
      await this.pause({ isBusy: false, ms: this.pauseMs })
    }
  }

  /** Lets jobs and due timers run. */
  private advance(): void {
    const { inputs } = this
    this.turn.begin()
    this.task.advance(inputs.clock(), inputs.unread, this.wallClock)
  }

  /** Yields to the event loop. An idle task sleeps until it has work, for at most `ms`. */
  private pause({ isBusy, ms }: { readonly isBusy: boolean; readonly ms: number }): Promise<void> {
    const { hasDue, jobs, pending } = this.task
    if (pending.hasResults) return nextTurn(this.deps.world)
    const hasWork = jobs.isRunnable || (hasDue ? !jobs.isReading : isBusy)
    return hasWork && !pending.isFull && !this.isSettling ? nextTurn(this.deps.world) : this.inputs.wait(ms)
  }

  private get wallClock(): number {
    return this.deps.settings.clock?.now() ?? this.deps.world.wallMs()
  }

  private get isAtRest(): boolean {
    return this.task.isAtRest && this.inputs.unread.length === 0
  }

  private get isDue(): boolean {
    return this.deps.world.now() - this.committedAt >= this.commitMs || this.isLarge
  }

  private get isLarge(): boolean {
    return (
      this.records.length >= RECORDS_IN_COMMIT || this.bytes >= BYTES_IN_COMMIT || this.task.changesReach(MAX_CHANGES)
    )
  }

  /**
   * The current commit interval. It is longer when there is nothing to write, because a commit then only checks whether
   * the watermark has advanced.
   */
  private get commitMs(): number {
    const { records, task, hasProcessed } = this
    const hasWork = hasProcessed || records.length > 0 || task.pending.count > 0
    return hasWork ? this.deps.settings.commitMs : this.pollMs
  }

  private get pauseMs(): number {
    const untilCommit = this.committedAt + this.commitMs - this.deps.world.now()
    return Math.max(MIN_PAUSE_MS, Math.min(untilCommit, this.task.wakeAt() - this.inputs.clock()))
  }

  /** Processes records for one turn. Returns whether more may be available immediately. */
  private async process(): Promise<boolean> {
    const { client, topology } = this.deps
    // Start a new turn. Otherwise timers could use up every turn and leave no time for records.
    this.turn.begin()
    do {
      if (this.task.hasDue || this.task.pending.isFull) return true
      const heads = this.inputs.heads()
      if (this.prepare !== null) for (const head of heads) await this.prepare(head)
      const first = this.task.first(heads, this.inputs.held)
      if (first === undefined) return this.task.hasDue
      const record = this.lookups?.next(first, heads) ?? first
      this.inputs.consume(record)
      const isOwn = !isForeign(record)
      if (!client.isTracing || !isOwn) this.task.process(record)
      else
        client.trace(record, this.task.process.bind(this.task, record), { group: topology.name, requireParent: true })
      if (isOwn) this.counts.records++
      this.bytes += record.value?.length ?? 0
      this.hasProcessed ||= isOwn
      if (this.task.fanOut.isPaused) return this.finishFanOut().then(() => true)
    } while (this.turn.step())
    return true
  }

  private async finishFanOut(): Promise<void> {
    for (const { fanOut } = this.task; fanOut.isPaused; fanOut.resume()) {
      await nextTurn(this.deps.world)
      this.turn.begin()
    }
    this.advance()
  }

  private async commit({ mayProcess = false } = {}): Promise<void> {
    const { deps, task } = this
    await this.settle({ mayProcess })
    await this.failures.confirm()
    this.isSettling = false
    const { changes, times, adopting } = task.commit()
    this.failures.flush()
    for (const { topic, marker } of task.takeMarkers()) this.markers.add(this.records, topic, marker)
    const offsets = deps.shared?.offsets.advance(this.inputs.offsets, this.progress) ?? this.inputs.offsets
    const position = positionText(offsets, adopting)
    this.committedAt = this.deps.world.now()
    this.hasProcessed = false
    if (this.records.length === 0 && changes.length === 0 && position === this.committed) {
      task.written()
      return deps.saveState()
    }
    this.isWriting = true
    const completeAt = this.deps.world.wallMs()
    const { records } = this
    this.records = []
    this.bytes = 0
    const ends = this.changelogEnds(deps.state.position, changes)
    const progress = { ...this.progress, offsets, times, adopting, ends }
    const sent = await deps.outputs.commit({
      records,
      changes: this.commitRecords.ofChanges(changes, this.wallClock),
      offsets: offsetsToCommit(deps.subTopology, progress, completeAt),
      retention: { now: this.wallClock, retentionMs: (topic) => this.written.retentionMs(topic) },
    })
    deps.shared?.offsets.committed(progress)
    this.progress = { ...this.progress, offsets }
    const byTopic = Object.fromEntries(offsets.map(({ topic, offset }) => [topic, offset]))
    const changelogs = this.commitRecords.changelogPositions(sent.slice(records.length))
    await deps.state.write(changes, { offsets: byTopic, changelogs, completeAt })
    task.written()
    this.written.committed()
    this.committed = position
    // Measure the interval from the end of the commit, so that slow commits still leave time to process records.
    this.committedAt = this.deps.world.now()
    this.counts.commits++
    this.isWriting = false
    this.purge.after(offsets)
    await deps.saveState()
  }

  /**
   * Waits until all asynchronous calls have completed. It keeps advancing the task's clock meanwhile, so that the
   * calls' timeouts can fire.
   */
  private async settle({ mayProcess }: { readonly mayProcess: boolean }): Promise<void> {
    const { pending } = this.task
    const wait = new CommitWait(this.deps, this.task)
    const hasWaited = !pending.isSettled
    while (!pending.isSettled) {
      wait.check()
      this.isSettling = !(mayProcess && wait.admitsRecords(this.inputs.now) && !this.isLarge)
      this.advance()
      if (this.isSettling) pending.drain()
      const isBusy = !this.isSettling && (await this.process())
      await this.pause({ isBusy, ms: CLOCK_MS })
    }
    // Signal the inputs again, because the wait may have consumed the wake-up for a new record.
    if (hasWaited) this.inputs.changed()
    await pending.settled()
  }

  private host(): TaskHost {
    const { state, global, subTopology } = this.deps
    const withHeaders = new Set(subTopology.stores.flatMap(({ name, keepsHeaders }) => (keepsHeaders ? name : [])))
    return {
      read: (store, key) => (withHeaders.has(store) ? state.getWithHeaders(store, key) : state.get(store, key)),
      keys: (store, range) => state.keys(store, range),
      global,
      send: (record, input) => this.send(record, input),
      limits: (topic) => this.written.limits(topic),
      now: () => this.inputs.now,
      answered: () => this.inputs.changed(),
      mustPause: () => !this.turn.step() || this.task.pending.isFull,
      isTurnOver: () => !this.turn.step(),
      holdsTimers: () => this.isSettling || this.task.pending.isFull,
      warn: (message) => this.deps.settings.log.warn({ task: this.task.id }, message),
      late: (error) => this.failures.keepLate(error),
      failed: (error) => {
        this.failures.handle(error)
        this.counts.failedRecords++
      },
    }
  }

  private send(record: OutputRecord, input?: ConsumedRecord | null): void {
    this.records.push(this.commitRecords.ofResult(this.lookups?.withWriteTime(record, input?.timestamp) ?? record))
    this.bytes += record.value?.length ?? 0
  }
}
