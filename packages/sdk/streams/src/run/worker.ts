import { isRetriable } from '@millrace/base'
import type { Health, WorkGroup, WorkPart } from '@millrace/client'
import type { HealthMonitor, HealthSample } from '@millrace/client/internal'
import { subTopologyName, type SubTopology } from '../graph/topology.ts'
import { StepError } from '../task/step-error.ts'
import type { ClientHandle } from './connection.ts'
import { WorkerErasures } from './erasure/worker-erasures.ts'
import { GlobalTables } from './state/global-tables.ts'
import { sampleTasks } from './health.ts'
import { InputWatch } from './input/input-watch.ts'
import { StateCleaner } from './state/state-cleaner.ts'
import { inputTopics } from './input/logs.ts'
import { Members, taskName } from './assignment/members.ts'
import { metricsAsText, type StreamsMetrics, workerMetrics } from './metrics.ts'
import { SharedReaders } from './input/shared-readers.ts'
import { planPlacements } from './partitions/choose-placement.ts'
import { GroupOffsets, groupOffsetsMs } from './partitions/group-offsets.ts'
import { Placements } from './partitions/placements.ts'
import { Queries } from './state/queries.ts'
import type { QueryPeers } from './state/query-peers.ts'
import type { BoundedRun } from './reprocessing/bounded-run.ts'
import { RemovedTasks } from './versions/removed-tasks.ts'
import { Rollout } from './versions/rollout.ts'
import { Standby, Standbys } from './state/standby.ts'
import { agreeOnSecret, storeAgain, storedVersion, type Versions, withProposal } from './versions/stored-topology.ts'
import type { LoopDeps, TaskDeps } from './tasks/task-deps.ts'
import type { TaskLoop } from './tasks/task-loop.ts'
import { TaskRunner, type TaskStatus } from './tasks/task-runner.ts'
import { resolveStateDir } from './state/task-state.ts'
import { prepareTopics, taskIds } from './topics.ts'
import type { WorkerStore } from './state/worker-store.ts'
import { explainError, unwrapDenial } from './worker-errors.ts'

type WorkerDeps = Omit<TaskDeps, 'global' | 'counts'> &
  Versions &
  ClientHandle & {
    readonly counts: Map<string, number>
    readonly placements: Placements
    readonly bound: BoundedRun | undefined
    readonly peers: QueryPeers | null
  }

/** A running worker of an application. It shares the tasks with the other workers of the same application. */
export class Worker implements AsyncDisposable {
  private readonly deps: WorkerDeps
  private readonly group: WorkGroup
  private readonly members: Members
  private readonly rollout: Rollout
  private readonly removedTasks: RemovedTasks
  private readonly copies: StateCleaner
  private readonly standbys: Standbys
  private readonly queries: Queries
  private readonly watch: InputWatch
  private readonly erasures: WorkerErasures
  private readonly monitor: HealthMonitor
  private readonly runners = new Map<string, TaskRunner>()
  /** The tasks that are still stopping. They are tracked here because the group does not wait for dropped tasks. */
  private readonly stopping = new Map<TaskRunner, Promise<void>>()
  private readonly assigned = Promise.withResolvers<void>()
  private readonly end = Promise.withResolvers<void>()
  private ended: Promise<void> = this.end.promise
  private shared: NonNullable<LoopDeps['shared']>
  private globals: GlobalTables | null = null
  private failure: { readonly error: Error } | null = null
  private closing: Promise<void> | null = null

  /** @internal */
  constructor(deps: WorkerDeps, copies: StateCleaner) {
    this.deps = deps
    const { world, client, topology, version, history, counts, placements, settings } = deps
    const { address, standbys } = settings
    this.copies = copies
    this.erasures = new WorkerErasures(deps)
    this.standbys = new Standbys({ copies, create: (task) => this.createStandby(task) })
    this.rollout = new Rollout({
      topology,
      version,
      history,
      counts,
      log: settings.log,
      hasTasks: () => this.group.parts.length > 0,
      share: () => this.group.share(this.rollout.works),
      pause: () => void this.restartTasks(),
    })
    this.removedTasks = new RemovedTasks(deps)
    this.members = new Members({
      world,
      address,
      peer: deps.peers?.url,
      version,
      rollout: () => this.rollout.data(),
      directory: resolveStateDir(settings, topology.name),
      standbys,
      stateful: () => [...this.stateful.keys()],
      copies: () => this.changes,
    })
    this.queries = new Queries({
      world,
      topology,
      counts,
      placements,
      members: this.members,
      runners: this.runners,
      globals: () => this.globals?.loadedState ?? null,
      address,
      peers: deps.peers,
      timeoutMs: settings.queryTimeoutMs,
    })
    this.watch = new InputWatch({
      world,
      settings,
      idleMs: deps.idleMs,
      client,
      partitionCount: (topic) =>
        Math.min(
          placements.of(topic) ? placements.size(topic) : (counts.get(topic) ?? Infinity),
          this.globals?.partitionCount(topic) ?? Infinity,
        ),
      // The next check repeats a failed one, and each task checks for itself before it starts.
      isOutdated: () => placements.isOutdated({ timeoutMs: 1_000 }).catch(() => false),
      topics: [...[...topology.parts, topology.globals].flatMap(inputTopics), `${topology.name}-topology`],
      log: settings.log,
      changed: (change) => this.adapt(change),
    })
    this.group = this.createGroup()
    this.shared = this.createShared()
    const { stallTimeoutMs } = settings
    this.monitor = client.monitorHealth({
      name: `application ${topology.name}`,
      stallTimeoutMs,
      sample: () => this.sample(),
    })
  }

  /**
   * Resolves when the worker has been closed, or has reached the end of a run with `until`. Rejects if it stops on an
   * error; if the rejection is unhandled, Node exits with that error.
   */
  get finished(): Promise<void> {
    return this.ended
  }

  /** The tasks that are currently assigned to this worker. */
  get tasks(): readonly TaskStatus[] {
    return Array.from(this.runners.values(), ({ status }) => status)
  }

  /**
   * Returns a handle for querying the state store of a step or table. Queries see the committed state of this worker's
   * partitions, or with the option `queries` that of all workers. Throws if no store has this name.
   */
  store<V = unknown, K = string>(name: string): WorkerStore<K, V> {
    return this.queries.store<K, V>(name)
  }

  /**
   * Returns the `address` of the worker that owns a key in a store, which may be this worker. If the key's task is
   * being reassigned, waits for up to `queryTimeout`, and returns null if the task still has no owner.
   */
  locate(store: string, key: unknown): Promise<string | null> {
    return this.queries.locate(store, key)
  }

  /**
   * Answers a readiness or liveness probe. The worker is ready when it is a member of its group and all its tasks run.
   * It is live unless an error has stopped it, or a task has had work without progress for `stallTimeout`.
   */
  health(): Health {
    return this.monitor.health()
  }

  /** The current metrics of this worker, as plain numbers. It fetches the end offsets from the cluster. */
  metrics(): Promise<StreamsMetrics> {
    const { client, topology } = this.deps
    return workerMetrics({ client, application: topology.name }, [...this.runners.values()], this.standbys.all)
  }

  /** The metrics in the Prometheus text format, for your HTTP server to return. */
  async metricsText(): Promise<string> {
    return metricsAsText(await this.metrics())
  }

  /** Resolves when the group has assigned the tasks. @internal */
  async join(): Promise<void> {
    await this.watch.look()
    const { erasures } = this
    await erasures.refresh()
    const pauseTasks = (): Promise<unknown> => this.restartTasks()
    this.globals = await GlobalTables.open({ ...this.deps, erasures, pauseTasks }, (error) => this.fail(error))
    erasures.watch({
      runners: this.runners,
      stopping: this.stopping,
      standbys: this.standbys,
      globals: this.globals,
      copies: this.copies,
      members: this.members,
    })
    this.group.share(this.rollout.works)
    await Promise.race([this.assigned.promise, this.end.promise])
    // Use a fresh promise without handlers, so that a later error surfaces as an unhandled rejection instead of being
    // lost.
    this.ended = this.end.promise.then(() => undefined)
    this.deps.bound
      ?.completed(() => this.loops)
      .then(
        () => this.closing ?? this.close(),
        (error: Error) => this.fail(error),
      )
  }

  /** Commits what was processed, and hands the tasks over to the other workers. */
  async close(): Promise<void> {
    await this.shutDown()
    this.end.resolve()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private sample(): HealthSample {
    const tasks = sampleTasks([...this.runners.values()])
    return { ...tasks, failure: this.failure, ...(!this.members.isJoined && { notReady: 'joining the group' }) }
  }

  private createGroup(): WorkGroup {
    const { client, topology, settings, bound } = this.deps
    const { members } = this
    return client.workGroup({
      group: topology.name,
      protocolType: 'streams',
      sessionTimeoutMs: settings.sessionTimeoutMs,
      countOf: (work) => this.rollout.taskCount(work),
      costOf: (task, data, all) => members.costOf(task, data, all),
      memberData: () => members.data(),
      start: (tasks) => tasks.forEach((task) => this.start(task)),
      stop: async (tasks) => void (await Promise.all(tasks.map((task) => this.take(task, (runner) => runner.stop())))),
      drop: (tasks) => this.drop(tasks),
      onAssigned: (all, { memberId }) => {
        if (all.length === 0 && members.isJoined && this.closing === null)
          settings.log.warn(
            {},
            'the worker has lost its group membership, and its tasks wait until it has joined again',
          )
        const workers = members.assigned(all, memberId)
        if (all.length === 0 || this.closing !== null) return
        if (bound !== undefined && workers.length > 1) return this.fail(bound.notAlone(workers.length))
        this.rollout.assigned(workers)
        this.removedTasks.assigned(workers)
        this.standbys.assign(members.standbys(this.standbys.all.map(({ id }) => id)))
        this.assigned.resolve()
        void this.watch.look()
      },
      onFailed: (error) => this.fail(explainError(topology.name, error)),
      // Close the worker when the application closes its client.
      onClosed: () => void (this.closing ?? this.close()),
    })
  }

  /** For each task, the number of changes applied to its local state. */
  private get changes(): Readonly<Record<string, number>> {
    const used = [...this.standbys.all, ...this.runners.values()].map(({ id, changes }) => [id, changes] as const)
    return { ...this.copies.changes, ...Object.fromEntries(used) }
  }

  /** The loops of all tasks of the application, or null unless they all run here. */
  private get loops(): TaskLoop[] | null {
    const { topology, counts } = this.deps
    const ids = topology.parts.flatMap((subTopology) => taskIds(subTopology, counts))
    const loops = ids.flatMap((id) => this.runners.get(id)?.running?.loop ?? [])
    return loops.length === ids.length ? loops : null
  }

  /** The stateful tasks, by name. */
  private get stateful(): ReadonlyMap<string, { readonly subTopology: SubTopology; readonly partition: number }> {
    const { topology, counts } = this.deps
    const tasks = (subTopology: SubTopology) =>
      taskIds(subTopology, counts).map((id, partition) => [id, { subTopology, partition }] as const)
    return new Map(topology.parts.filter(({ stores }) => stores.length > 0).flatMap(tasks))
  }

  /** Stops the worker. The task that has failed, or else any that runs, records the error with its offsets. */
  private fail(thrown: Error, task = this.runners.values().find(({ running }) => running !== null)): void {
    const { topology, settings } = this.deps
    const error = unwrapDenial(thrown, topology, settings.deadLetterTopic)
    settings.log.error({ error }, 'stopping the worker')
    if (this.failure === null) task?.reportFailure(error)
    this.failure ??= { error }
    this.group.reportFailure(error, error instanceof StepError ? error.input : null)
    this.queries.close(error)
    void this.shutDown().then(() => this.end.reject(error))
  }

  private shutDown(): Promise<void> {
    this.monitor.close()
    this.watch.close()
    this.removedTasks.close()
    this.queries.close()
    this.deps.bound?.close()
    this.closing ??= Promise.all([this.group.close(), this.standbys.close(), this.erasures.close()])
      .then(() => this.globals?.close())
      .then(() => this.copies.close())
      .then(async () => void (await Promise.all([this.deps.release(), ...this.stopping.values()])))
    return this.closing
  }

  /**
   * Restarts all tasks, and resolves once they have stopped processing records. Each task resumes when its `turn`
   * callback resolves.
   */
  private restartTasks({ commit = true } = {}): Promise<unknown> {
    if (!commit) this.dropStopping()
    const restarts = Array.from(this.runners.values(), (runner) => runner.restart({ commit }))
    return Promise.all([...restarts, ...this.stopping.values()])
  }

  /** Called when an input has got partitions or a placement, or the cluster was restored from a backup. */
  private async adapt(change: 'grown' | 'restored'): Promise<void> {
    const { world, client, topology, counts, placements, settings, secret } = this.deps
    const failed = (error: Error): never => {
      if (!isRetriable(error) && this.closing === null) this.fail(error)
      throw error
    }
    this.globals?.restart()
    if (change === 'restored') {
      settings.log.warn({}, 'the cluster was restored from a backup, so all tasks resume from the restore point')
      void this.restartTasks({ commit: false })
      this.standbys.assign(new Set())
    }
    // Read the stored version before looking up the topics. A version is stored only after its topics are created, so
    // `prepareTopics` can conclude that a missing topic was deleted.
    const stored = (await storedVersion(client, topology.name).catch(failed))?.description
    const plan = await planPlacements(this.deps, withProposal(stored?.placements ?? {}, placements.all)).catch(failed)
    await prepareTopics(client, topology, settings, { stored, plan }).catch(failed)
    if (change === 'restored') {
      await storeAgain(client, this.deps).catch(failed)
      if (secret) await agreeOnSecret(client, topology.name, { id: world.uuid(), secret }).catch(failed)
    }
    if (this.closing !== null) return
    for (const [topic, count] of await placements.adopt(plan).catch(failed)) counts.set(topic, count)
    this.shared = this.createShared()
    if (this.closing !== null) return
    // Added partitions affect the existing tasks too, so restart them. A task may now have a partition in an input
    // where it had none, or must expect watermark markers from more upstream tasks.
    void this.restartTasks()
    // Report the new task counts to the group. Skip this while the global tables are loading, because the worker must
    // not join the group before they are ready.
    if (this.globals !== null) this.group.share(this.rollout.works)
  }

  /** Tasks share batches and offsets only as long as the placements and the cluster stay the same. */
  private createShared(): NonNullable<LoopDeps['shared']> {
    const { world, client, topology, placements, settings, bound } = this.deps
    return {
      bound,
      readers: new SharedReaders({
        world,
        client,
        bound,
        tasksOf: (topic, records) => placements.tasksOf(topic, records),
      }),
      offsets: new GroupOffsets({ world, client, application: topology.name, intervalMs: groupOffsetsMs(settings) }),
    }
  }

  private start(task: WorkPart): void {
    const { globals } = this
    if (globals === null) throw new Error('tasks start after the global tables')
    const name = taskName(task)
    const ready = this.standbys.end(name)
    this.copies.use(name)
    this.runners.set(
      name,
      new TaskRunner({
        ...this.deps,
        subTopology: this.findSubTopology(task.work),
        partition: task.part,
        group: this.group,
        members: this.members,
        share: () => this.shared,
        ready,
        watch: this.watch,
        erasures: this.erasures,
        turn: (signal) => this.rollout.awaitTurn(signal).then(() => globals.loaded(signal)),
        global: (store) => globals.store(store),
        failed: (error) => this.fail(error, this.runners.get(name)),
      }),
    )
  }

  /** Called when the worker has lost all its tasks, including those that it was already stopping. */
  private drop(tasks: readonly WorkPart[]): void {
    // A transactional task may still try its last commit, because its next owner fences it. Without transactions, a
    // commit that is stuck in the network must be withdrawn, or it could overwrite the next owner's results.
    if (this.deps.settings.guarantee === 'atLeastOnce') this.dropStopping()
    for (const task of tasks) void this.take(task, (runner) => runner.drop())
  }

  /** Cancels the last commit of the tasks that are stopping. */
  private dropStopping(): void {
    for (const runner of this.stopping.keys()) void runner.drop()
  }

  private async take(task: WorkPart, end: (runner: TaskRunner) => Promise<void>): Promise<void> {
    const name = taskName(task)
    const runner = this.runners.get(name)
    if (runner === undefined) return
    this.runners.delete(name)
    const ended = end(runner)
    this.stopping.set(runner, ended)
    await ended
    this.stopping.delete(runner)
    // Release the state, unless the task has been started here again in the meantime.
    if (!this.runners.has(name)) this.copies.release(name, runner.changes)
  }

  /** Keeps a standby replica of a task that another worker runs. */
  private createStandby(task: string): Standby {
    const found = this.stateful.get(task)
    if (found === undefined) throw new Error(`the topology has no task ${task}`)
    return new Standby({
      ...this.deps,
      ...found,
      id: task,
      erasures: this.erasures,
      completed: () => {
        if (this.closing === null && this.members.hasTooMany(task)) this.group.share(this.rollout.works)
      },
    })
  }

  private findSubTopology(work: string): SubTopology {
    const subTopology = this.deps.topology.parts.find((candidate) => subTopologyName(candidate) === work)
    if (subTopology === undefined) throw new Error(`the topology has no part ${work}`)
    return subTopology
  }
}
