import { ErrorCode, exponentialBackoff, isRetriable } from '@millrace/base'
import {
  BatchError,
  findAuthorizationError,
  KafkaError,
  type NewOffset,
  SendAllError,
  type WorkGroup,
} from '@millrace/client'
import { readStopMark, sleep } from '@millrace/client/internal'
import type { SourceNode } from '../../graph/node.ts'
import { readsTopic, type SubTopology, taskId } from '../../graph/topology.ts'
import type { Members } from '../assignment/members.ts'
import { eraseFromTask } from '../erasure/task-erasure.ts'
import type { WorkerErasures } from '../erasure/worker-erasures.ts'
import type { InputWatch } from '../input/input-watch.ts'
import { AtLeastOnce, type Batching, type Commit, ExactlyOnce, type Outputs } from '../commit/outputs.ts'
import { markStop, type OwnOffsets } from '../commit/stop-mark.ts'
import { OutdatedTask, type Placements } from '../partitions/placements.ts'
import { awaitClaims, type MergedResumption, resumeMerged } from '../partitions/resume-merged.ts'
import { checkOldWorkers } from '../released-state/old-workers.ts'
import { readProcessed } from '../input/merged-partitions.ts'
import { checkChangelogEnds } from '../resume/changelog-ends.ts'
import { startOffsetsById } from '../resume/changelog-start-offsets.ts'
import { checkNoTransaction, checkSameTopics, type TaskScope } from '../input/logs.ts'
import { lostTombstones, uncheckedTopics } from '../state/lost-tombstones.ts'
import { abridge, isTooLong } from '../resume/offset-metadata.ts'
import { processedRecord } from '../resume/processed-offsets.ts'
import { offsetsToCommit, type Progress } from '../resume/progress.ts'
import { isComplete, restore, type RestoreContext } from '../state/restore.ts'
import type { Resumption } from '../resume/resume.ts'
import { readResumeFacts } from '../resume/resume-facts.ts'
import { seedTables } from '../state/seed.ts'
import type { State } from '../state/state.ts'
import type { Versions } from '../versions/stored-topology.ts'
import type { LoopDeps, TaskDeps } from './task-deps.ts'
import { TaskLoop } from './task-loop.ts'
import { openTaskState, type TaskState } from '../state/task-state.ts'
import { checkTask } from '../versions/task-version.ts'
import { restoreLogger } from '../worker-log.ts'
import { writtenBy, WrittenTopics } from '../commit/written-topics.ts'

/** A task of this worker. */
export interface TaskStatus {
  /** The task's first input topic and its partition, such as `orders-3`. */
  readonly id: string
  readonly state: 'starting' | 'restoring' | 'running'
  /** How many changelog records must still be restored before the task can run. */
  readonly recordsToRestore: number
  /** The error that made the task restart. It is cleared once the task is running again. */
  readonly error: Error | null
}

export interface RunnerDeps extends TaskDeps, Versions, TaskScope {
  readonly placements: Placements
  readonly members: Pick<Members, 'allCanMerge'>
  /** Returns what the tasks of the present revision of the placements share. */
  readonly share: () => NonNullable<LoopDeps['shared']>
  readonly group: WorkGroup
  readonly watch: InputWatch
  readonly erasures: WorkerErasures
  /** Resolves when nothing else in this process uses the state of the task. */
  readonly ready: Promise<void>
  /**
   * Resolves when the task may run: the global tables are loaded, and no task of another version can read the same
   * partitions. Also resolves when the signal is aborted.
   */
  readonly turn: (signal: AbortSignal) => Promise<void>
  /** Called on a fatal error. */
  readonly failed: (error: Error) => void
}

const PAUSE_MS = { first: 100, max: 5_000 }
/**
 * A task commits only if the last check for a cluster restore is at most this old. Restoring a cluster takes longer
 * than this, so no restore can fit between the check and the commit.
 */
const CHECKED_MS = 1_000

/** Returns the delay before the next attempt. `failures` does not count the latest failure. */
export function backoffMs(failures: number): number {
  return exponentialBackoff(PAUSE_MS, failures)
}

/** Keeps a task running while this worker owns it. After a retriable error it restarts from the last commit. */
export class TaskRunner {
  status: TaskStatus
  readonly subTopology: SubTopology
  /** The task's state and loop, or null while it is not running. */
  running: (Pick<TaskState, 'state' | 'snapshots'> & { readonly loop: TaskLoop }) | null = null
  /** How many changes the state has applied. */
  private lastChanges = 0
  /** The revision of the placements with which the current attempt began. */
  private revision = 0
  private state: State | null = null
  /** Null until the current attempt has fenced all others who may commit the task's offsets. */
  private own: OwnOffsets | null = null
  private failure: Error | null = null
  private readonly deps: RunnerDeps
  private readonly written: WrittenTopics
  private readonly ending = new AbortController()
  private dropping = new AbortController()
  private restarting = new AbortController()
  private attempting: Promise<void> = Promise.resolve()
  private readonly ended: Promise<void>

  constructor(deps: RunnerDeps) {
    const { topology, subTopology, partition, settings } = deps
    this.deps = deps
    this.subTopology = subTopology
    this.written = new WrittenTopics(deps, writtenBy(subTopology, topology, settings), settings.log)
    const id = taskId(subTopology, partition)
    this.status = { id, state: 'starting', recordsToRestore: 0, error: null }
    this.ended = this.run().then(() => this.leaveStopMark())
  }

  get id(): string {
    return this.status.id
  }

  get changes(): number {
    return this.state?.changes ?? this.lastChanges
  }

  /** Commits what was processed, and stops. Never rejects. */
  stop(): Promise<void> {
    this.ending.abort()
    return this.ended
  }

  /** Makes the task record, when it ends, that this error has stopped the worker. */
  reportFailure(error: Error): void {
    this.failure = error
  }

  /** Stops without a commit, because another worker may already own the task. */
  drop(): Promise<void> {
    this.dropping.abort()
    return this.stop()
  }

  /**
   * Restarts with the worker's current metadata. Resolves when the task has stopped processing records. Never rejects.
   */
  async restart({ commit = true } = {}): Promise<void> {
    if (!commit) this.dropping.abort()
    this.restarting.abort()
    if (this.running !== null) await this.attempting.catch(() => undefined)
  }

  private async run(): Promise<void> {
    const { signal } = this.ending
    const { log } = this.deps.settings
    const { id } = this.status
    await this.deps.ready
    for (let failures = 0; !signal.aborted; failures++)
      try {
        await (this.attempting = this.attempt())
      } catch (thrown) {
        const denial = findAuthorizationError(thrown)
        const error = denial ?? (thrown as Error)
        if (signal.aborted)
          return log[denial === null ? 'info' : 'warn']({ task: id, error }, 'task stopped without a commit')
        if (error instanceof OutdatedTask) {
          failures = -1
          this.status = { ...this.status, state: 'starting' }
          await this.deps.watch.look()
          continue
        }
        if (await this.isFatal(error)) return this.deps.failed(error)
        log.warn({ task: id, error }, 'restarting task')
        // Reset the backoff if the task reached `running`, unless it failed because access was denied. The schema
        // registry denies access only once the task is running, so the backoff would never grow in that case.
        if (this.status.state === 'running' && denial === null) failures = 0
        this.status = { id, state: 'starting', recordsToRestore: 0, error }
        await sleep(this.deps.world, backoffMs(failures), signal)
      }
  }

  private async leaveStopMark(): Promise<void> {
    const { failure: error, own } = this
    if (error === null || own === null || this.dropping.signal.aborted) return
    // Closing the client ends the worker too, and no producer can be created then.
    await Promise.try(() => markStop(this.deps, { outputs: this.createOutputs(), own, error })).catch(() => undefined)
  }

  private createOutputs(batching: Batching = {}): Outputs {
    const { settings, topology, client } = this.deps
    return settings.guarantee === 'exactlyOnce'
      ? new ExactlyOnce(client, topology.name, this.id, batching)
      : new AtLeastOnce({ ...this.deps, dropped: this.dropping.signal }, batching)
  }

  private async isFatal(error: Error): Promise<boolean> {
    if ((await this.written.learnFrom(error)) || isTransient(error)) return false
    // Before treating the error as fatal, check whether the cluster was restored from a backup. A restore could explain
    // the error, because the restored cluster may not know the task's producer or topics.
    await this.deps.watch.look()
    return !this.dropping.signal.aborted && !this.deps.watch.isClusterEmpty
  }

  private async attempt(): Promise<void> {
    const { watch } = this.deps
    const { id } = this.status
    this.own = null
    this.restarting = new AbortController()
    this.dropping = new AbortController()
    await watch.verify()
    await this.deps.turn(this.ending.signal)
    if (this.restarting.signal.aborted) return
    this.revision = this.deps.placements.revision
    checkOldWorkers(this.deps)
    await this.written.read()
    // Stop here if the task is ending. Another worker may own it by now, and a new producer would fence that worker.
    this.ending.signal.throwIfAborted()
    const batching = { maxBatchBytes: this.written.maxBatchBytes }
    const outputs = this.createOutputs(batching)
    try {
      // Fence the previous owner first, so that it cannot change the offsets and changelogs that are read next.
      await outputs.begin()
      await this.deps.erasures.refresh()
      await using opened = await openTaskState({ ...this.deps, id, signal: this.ending.signal })
      this.state = opened.state
      await this.runWith(opened, outputs, batching.maxBatchBytes)
    } finally {
      this.lastChanges = this.changes
      this.state = null
      this.running = null
      if (this.restarting.signal.aborted) this.status = { ...this.status, state: 'starting' }
      // After an error, the loop may still be waiting for upstream tasks.
      this.restarting.abort()
      await outputs.close()
    }
  }

  /**
   * Wraps `outputs` so that each commit also writes a backup of its offsets (see `ProcessedOffset`), after the
   * changelog records. The wrapper also fails the commit if the cluster has been restored from a backup since the
   * results were computed.
   */
  private withProcessedOffsets(
    outputs: Outputs,
    { states, topicIds, offsets: inputs }: Resumption,
  ): Pick<Outputs, 'commit'> {
    const { world, client, topology, watch, placements } = this.deps
    const merged = inputs.flatMap((input) => (input.merged ? input.topic : []))
    const check: Commit['check'] = (sent) => checkSameTopics(client, topicIds, sent)
    const commit: Outputs['commit'] = async ({ records: results, changes, offsets, retention }) => {
      const records = await placements.route(results)
      await watch.verify(CHECKED_MS)
      this.dropping.signal.throwIfAborted()
      const confirmed = this.dependsOnPartitions ? placements.confirm(this.revision) : undefined
      // The commit awaits it only if the records can be written.
      confirmed?.catch(() => undefined)
      const copies = offsets
        .filter((offset) => states !== null || merged.includes(offset.topic))
        .map((offset) => ({ ...offset, states: states?.get(offset.topic) ?? [] }))
      const last = copies.map((copy) => processedRecord(topology.name, copy, world.wallMs()))
      return outputs.commit({
        records,
        changes: [...changes, last],
        offsets: offsets.map((offset) => (isTooLong(offset) ? abridge(offset) : offset)),
        retention,
        check,
        confirmed,
      })
    }
    return { commit }
  }

  /** Whether the task's results can be wrong if it does not know of all partitions of the application's inputs. */
  private get dependsOnPartitions(): boolean {
    const { subTopology, placements } = this.deps
    const matters = ({ role, topic }: SourceNode): boolean =>
      role === 'repartition' || placements.of(topic) !== undefined
    return subTopology.sources.some(matters)
  }

  /** Claims the partitions for which this task commits, and waits for the other tasks to claim theirs. */
  private async claim(found: MergedResumption, outputs: Pick<Outputs, 'commit'>): Promise<never> {
    const { world, client, topology } = this.deps
    const isOwn = ({ topic, partition }: MergedResumption['unclaimed'][number]): boolean =>
      found.offsets.some((input) => input.topic === topic && input.merged?.shown.has(partition) === true)
    const startOffsets = startOffsetsById(this.subTopology, found.storeStarts)
    if (found.unclaimed.some(isOwn)) await this.commitOffsets(outputs, { ...found, startOffsets })
    const signal = AbortSignal.any([this.ending.signal, this.restarting.signal])
    await awaitClaims({ world, client, application: topology.name }, found.unclaimed, signal)
    throw new OutdatedTask()
  }

  private async commitOffsets(outputs: Pick<Outputs, 'commit'>, progress: Progress): Promise<void> {
    const offsets = offsetsToCommit(this.subTopology, progress, this.deps.world.wallMs())
    await outputs.commit({ records: [], changes: [], offsets })
  }

  private async fence(task: string): Promise<void> {
    const { client, topology, settings } = this.deps
    if (settings.guarantee !== 'exactlyOnce') return
    const outputs = new ExactlyOnce(client, topology.name, task)
    try {
      await outputs.begin()
    } finally {
      await outputs.close()
    }
  }

  private restore(context: Omit<RestoreContext, 'signal' | 'progress'>, { offsets }: Resumption): Promise<void> {
    const { world, settings } = this.deps
    const { signal } = this.ending
    const logProgress = restoreLogger({ world, log: settings.log }, this.status.id, 'records')
    return restore({
      ...context,
      signal,
      readMerged: (topic) => {
        const position = offsets.find((input) => input.topic === topic && input.merged !== undefined)
        return position && readProcessed(this.deps, position, signal)
      },
      progress: (recordsToRestore) => {
        this.status = { ...this.status, state: 'restoring', recordsToRestore }
        logProgress(recordsToRestore)
      },
    })
  }

  /** Applies the erasures that the task has not reported yet. Returns false if it has to stop first. */
  private async erase(loop: TaskLoop, state: State): Promise<boolean> {
    const { erasures } = this.deps
    for (const [id, request] of erasures.pending(this.id)) {
      const remains = await eraseFromTask({ ...this.deps, loop, state }, request)
      if (remains === null) return false
      await erasures.reportDeletion(id, this.id, remains)
    }
    return true
  }

  private async runWith({ state, snapshots }: TaskState, given: Outputs, batchBytes: number): Promise<void> {
    const { world, client, topology, subTopology, partition, settings, version, history, placements } = this.deps
    const { signal } = this.ending
    const { log, onOutOfRange } = settings
    const { purgeId } = this.deps.erasures
    const isTransactional = settings.guarantee === 'exactlyOnce'
    const task = { world, client, topology, subTopology, partition, state, placements }
    const { gracePeriods, committed } = await checkTask(this.deps, (other) => this.fence(other))
    // The task's last owner may have had a newer placement, without which its commit would be misread.
    if (await placements.isOutdated()) throw new OutdatedTask()
    // The offset of an added partition belongs to no task, even if this one has the same number.
    const isOfTask = (commit: NewOffset): boolean =>
      commit.partition < (placements.of(commit.topic)?.partitions ?? Infinity)
    const ofTasks = committed.filter(isOfTask)
    const owns = (commit: NewOffset): boolean =>
      commit.partition === partition && readsTopic(subTopology, commit.topic) && isOfTask(commit)
    this.own = { owns, start: [] }
    const known = { ...task, committed: ofTasks, position: state.position, since: history.since, onOutOfRange }
    const facts = await readResumeFacts(client, known)
    if (!isTransactional) checkNoTransaction(task, facts.logs)
    const decided = await resumeMerged(client, placements, facts)
    checkChangelogEnds(facts, decided)
    for (const warning of decided.warnings) log.warn({ task: this.id }, warning)
    const found = { ...decided, version, unchecked: await uncheckedTopics({ ...task, progress: decided }) }
    const outputs = this.withProcessedOffsets(given, found)
    if (found.unclaimed.length > 0) await this.claim(found, outputs)
    const offsets = new Map(found.offsets.map(({ topic, offset }) => [topic, offset]))
    const restoreContext = { ...task, logs: facts.logs, isTransactional, offsets, storeStarts: found.storeStarts }
    await this.restore(restoreContext, found)
    const storeStarts = await seedTables({ ...restoreContext, outputs, progress: found, signal })
    await state.purge(purgeId, signal)
    const progress = { ...found, startOffsets: startOffsetsById(subTopology, storeStarts) }
    this.own = { owns, start: offsetsToCommit(subTopology, progress, world.wallMs()) }
    // A task whose last commit is missing must commit its starting offsets before it processes anything, in two cases:
    //
    // - The task has state and runs without transactions. A crash could leave changelog records but no offsets, and the
    //   next start would conclude that the offsets had expired.
    // - The offsets have expired, and were recovered from the local disk. The task's next owner may not have that disk.
    //   The next application version cannot rely on the disk either, because it may read a different input.
    const mustCommit = (!isTransactional && found.states !== null) || found.offsets.some(({ offset }) => offset > 0)
    // Without transactions, a new store must also be in a commit before its first change. After a crash it would
    // otherwise start empty once more, although the other stores already refer to its entries.
    const hasNewStores = !isTransactional && (found.added?.length ?? 0) > 0
    if ((mustCommit && found.isCommitMissing === true) || hasNewStores) await this.commitOffsets(outputs, progress)
    const ending = AbortSignal.any([signal, this.restarting.signal])
    void snapshots?.begin(state.position.purgeId)
    const hasAll = (): Promise<boolean> => isComplete({ ...restoreContext, storeStarts })
    const saveState = async (): Promise<void> => {
      if (snapshots?.isDue === true && !signal.aborted) await snapshots.take(state, hasAll)
      // Restart the task to use a larger batch size, which is fixed when a producer is created.
      if (this.written.maxBatchBytes > batchBytes) this.restarting.abort()
    }
    const dropped = this.dropping.signal
    using loop = await TaskLoop.create({
      ...this.deps,
      shared: this.deps.share(),
      written: this.written,
      gracePeriods,
      state,
      saveState,
      outputs,
      progress,
      // No record has to be processed to get past such a failure, so an idle task would keep its mark.
      mustCommit: committed.some((commit) => owns(commit) && readStopMark(commit.metadata ?? '')?.offsets === null),
      ending,
      dropped,
    })
    if (!(await this.erase(loop, state))) return
    this.status = { id: this.status.id, state: 'running', recordsToRestore: 0, error: null }
    this.running = { state, snapshots, loop }
    const isChecked = await loop.add(lostTombstones({ ...task, progress, settings }))
    // Store the new topic IDs last, so that a recreated topic is detected again if the task crashes before this point.
    if (isChecked) await state.write([], { topicIds: found.topicIds, offsets: Object.fromEntries(offsets) })
    await loop.run()
  }
}

/**
 * Errors after which the task restarts from its last commit. They occur if another worker temporarily owned the task,
 * or if the group or a topic has changed.
 */
const TRANSIENT_ERRORS: ReadonlySet<number> = new Set([
  ErrorCode.PRODUCER_FENCED,
  ErrorCode.INVALID_PRODUCER_EPOCH,
  ErrorCode.ILLEGAL_GENERATION,
  ErrorCode.UNKNOWN_MEMBER_ID,
  ErrorCode.REBALANCE_IN_PROGRESS,
  ErrorCode.GROUP_ID_NOT_FOUND,
  ErrorCode.OFFSET_OUT_OF_RANGE,
  // All topics existed when the worker started, so an unknown topic must have been deleted since. Keep retrying,
  // because an operator can undelete it.
  ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  ErrorCode.UNKNOWN_TOPIC_ID,
])

/**
 * Errors that are only a consequence of an aborted transaction. For example, after one record has timed out, the
 * transaction's other records fail with these codes.
 */
const AFTER_THE_END: ReadonlySet<number> = new Set([
  ErrorCode.TRANSACTION_ABORTABLE,
  ErrorCode.INVALID_TXN_STATE,
  ErrorCode.INVALID_PRODUCER_ID_MAPPING,
  ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER,
  ErrorCode.UNKNOWN_PRODUCER_ID,
])

function isTransient(error: Error & { readonly maybeCommitted?: boolean }): boolean {
  if (isRetriable(error) || error.maybeCommitted === true) return true
  if (error instanceof SendAllError || error instanceof BatchError)
    return error.outcomes.every(
      (outcome) =>
        !(outcome instanceof Error) ||
        isTransient(outcome) ||
        (outcome instanceof KafkaError && AFTER_THE_END.has(outcome.code)),
    )
  return error instanceof KafkaError && TRANSIENT_ERRORS.has(error.code)
}
