import { type Operation, Violation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { World } from '@millrace/base'
import { inspectNode, type Node, type NodeConfig } from '@millrace/server'
import { createFaultBudget, createNetwork, createSchedule, withGuard, type Incarnation } from '@millrace/sim-world'
import { ClusterIds } from '../invariants/cluster-ids.ts'
import { ClusterInvariants } from '../invariants/cluster-invariants.ts'
import type { Invariants } from '../invariants/invariants.ts'
import { LimitChecks } from '../invariants/limit-checks.ts'
import type { Workload } from '../workload/types.ts'
import { type UserLoadDeps, UserWorkload } from '../user/user-workload.ts'
import { COMPACTED_TOPIC } from '../workload/compacted/compacted-topic.ts'
import { ABORTED_TOPIC } from '../workload/steady-clients.ts'
import { releasingSignals } from '../workload/programs/client-process.ts'
import { COMPACTED_STEPS } from '../workload/restores/ledger.ts'
import { SCHEDULE_TOPIC } from '../workload/schedules/plan.ts'
import { PRICES } from '../workload/streams/plan.ts'
import { createWorkload } from '../workload/workload.ts'
import { clientsEndUs, compactedMigrationTopics } from './scenarios/migration-plan.ts'
import { AcceptedLosses } from './checks/accepted-loss.ts'
import { hostOf, isOperatorAction } from './plan/action.ts'
import { BACKUP_TOPICS } from './plan/backups.ts'
import { Backups } from './faults/backups.ts'
import { Cluster } from './cluster/cluster.ts'
import { type ScenarioRun, createScenarioRun } from './scenarios/scenario-run.ts'
import { addForeignFile, checkForeignFiles } from './faults/foreign-files.ts'
import { demotionRequest } from './operations/demotions.ts'
import { DiskOperator, unfinishedDiskMove } from './operations/disk-moves.ts'
import { leftoverDirectory } from './checks/leftover-directories.ts'
import { RunDriver } from './run-driver.ts'
import { Nemesis } from './faults/nemesis.ts'
import { Operator } from './operations/operator.ts'
import { faultBudgetOptions, newMachine } from './cluster/machines.ts'
import { Operations } from './operations/operations.ts'
import { type Plan, workloadOptions } from './plan/plan.ts'
import { compactedQueueTopics } from './scenarios/queues-plan.ts'
import { Recovery } from './faults/damage-recovery.ts'
import { checkResponses } from './checks/responses.ts'
import { countOperations, type RunReport } from './report.ts'
import { forbiddenExit, errorStack, describeExit } from './cluster/exits.ts'
import { type NodeExit, type NodeWatcher, SimNode } from './cluster/sim-node.ts'
import { DuplicateNodes } from './faults/duplicate-nodes.ts'
import { RecoveryPhase, TRANSACTIONS_END_US } from './checks/recovery-phase.ts'
import { ServerFiles } from './cluster/server-files.ts'
import { RarePaths } from './checks/rare-paths.ts'
import { Trace } from './trace.ts'
import { finalizeRequest } from './operations/finalization.ts'
import { isFalseFinding } from './checks/found-damage.ts'
import { ERASED_TOPIC } from '../workload/erasures/plan.ts'

const S = 1_000_000
/** All replicas must be equal within this time after the last write. */
const QUIET_US = 3 * S
/** The further time allowed for removing the directories of deleted partitions. */
const DIRECTORY_CLEANUP_US = 10 * S

/** One run of a plan: creates the cluster, runs all phases, and returns the report. */
export class Simulation implements NodeWatcher {
  private readonly plan: Plan
  private readonly random: SeededRandom
  private readonly schedule
  private readonly network
  private readonly faultBudget
  private readonly invariants
  private readonly cluster: Cluster
  private readonly workload: Workload
  private readonly backups: Backups
  private readonly nemesis: Nemesis
  private readonly recovery: Recovery
  private readonly recoveryPhase: RecoveryPhase
  private readonly files: ServerFiles
  private readonly duplicates: DuplicateNodes
  private readonly operations: Operations
  private readonly clusterIds = new ClusterIds()
  private readonly trace: Trace
  private readonly rarePaths = new RarePaths()
  private readonly driver: RunDriver
  private readonly limits: LimitChecks
  /** The node of each running process. */
  private readonly processes = new Map<Incarnation, number>()
  private readonly newScenarioRun: typeof createScenarioRun
  private readonly losses: AcceptedLosses
  /** The programs of a scenario that drives the run itself. */
  private scenarioRun: ScenarioRun | null = null

  /** `load` is a user's workload, which replaces the clients of the plan. */
  constructor(plan: Plan, load: UserLoadDeps['run'] | null = null, newScenarioRun = createScenarioRun) {
    this.plan = plan
    this.newScenarioRun = newScenarioRun
    this.random = new SeededRandom(`run/${plan.seed}`)
    this.schedule = createSchedule(this.random.fork('schedule'))
    const { schedule, random } = this
    this.network = createNetwork({ schedule, random: random.fork('network') }, plan.network)
    this.losses = new AcceptedLosses(plan, () => schedule.nowUs)
    this.invariants = this.newInvariants()
    this.files = new ServerFiles(plan)
    this.faultBudget = createFaultBudget(faultBudgetOptions(plan, () => this.operations.membership.voters))
    this.trace = new Trace(() => schedule.nowUs)
    this.driver = new RunDriver(schedule, () => this.afterEvent())
    this.limits = new LimitChecks(schedule, (violation) => this.driver.fail(violation), plan.limits?.stackFrames)
    this.cluster = new Cluster(
      plan.nodes.map(({ id }) => this.newNode(id)),
      { schedule, network: this.network, faultBudget: this.faultBudget },
    )
    this.workload = this.newWorkload(load)
    this.recovery = new Recovery(this.cluster, this.faultBudget)
    this.recoveryPhase = new RecoveryPhase({
      plan,
      ownClients: load === null,
      cluster: this.cluster,
      workload: this.workload,
      recovery: this.recovery,
      driver: this.driver,
      image: () => this.invariants.image,
      nowUs: () => schedule.nowUs,
    })
    const { network, cluster, faultBudget, files } = this
    this.duplicates = new DuplicateNodes({
      plan,
      schedule,
      network,
      cluster,
      files,
      random: random.fork('second nodes'),
      trace: (who, text) => this.trace.add(who, text),
      fail: (violation) => this.driver.fail(violation),
    })
    this.operations = new Operations({
      schedule,
      cluster,
      faultBudget,
      files,
      duplicates: this.duplicates,
      isBootstrapped: () => this.isBootstrapped,
    })
    this.backups = new Backups({
      schedule,
      cluster,
      faultBudget,
      image: () => this.invariants.image,
      restored: (node) => this.invariants.diskRestored(node),
    })
    this.nemesis = new Nemesis({
      plan,
      schedule,
      network,
      cluster,
      faultBudget,
      backups: this.backups,
      operations: this.operations,
      trace: (text) => this.trace.add('nemesis', text),
    })
  }

  async run(traceLines: number): Promise<RunReport> {
    using _ = this.limits.watch()
    const started = performance.now()
    await this.driver.supervise(() => releasingSignals(() => withGuard(() => this.phases())))
    return this.report(performance.now() - started, traceLines)
  }

  private async phases(): Promise<void> {
    const { queues, tiered, restores, undeletes, schedules, services, streams, sick, hasOperators, hasFloods } =
      this.plan
    if (
      (queues ??
        tiered ??
        restores ??
        this.plan.backups ??
        this.plan.erasures ??
        undeletes ??
        schedules ??
        services ??
        streams ??
        sick ??
        hasOperators ??
        hasFloods) !== undefined
    )
      this.scenarioRun = this.selectScenarioRun()
    this.cluster.startAll()
    this.nemesis.start()
    for (const file of this.plan.foreign ?? [])
      this.driver.after(file.atUs, () => addForeignFile(file, this.cluster.node(file.node).machine, this.trace))
    this.driver.after(0, () => this.workload.start())
    if (this.plan.initialVoters !== undefined || this.plan.acts.some(isOperatorAction))
      this.workload.operate(() => this.operations.membership.next())
    const disks = this.plan.movesBetweenDisks === true ? new DiskOperator(this.plan) : null
    if (disks !== null) this.workload.operate(() => disks.next(this.invariants.image, this.schedule.nowUs))
    if (this.plan.finalizesAtUs !== undefined)
      this.workload.operate(() => finalizeRequest(this.plan, this.invariants.image, this.schedule.nowUs))
    if (this.plan.demotions !== undefined)
      this.workload.operate(() => demotionRequest(this.plan, this.invariants.image, this.schedule.nowUs))
    this.watchRecovery()
    await this.driver.drive(this.plan.horizonUs)
    this.nemesis.freeze()
    const lost = this.mayLose()
    this.trace.add('nemesis', `no more faults${lost.length > 0 ? `; ${lost.map(hostOf).join(', ')} stays down` : ''}`)
    this.cluster.heal(lost)
    if (this.scenarioRun?.hasOperator === true) this.operate()
    await (this.scenarioRun ??= this.selectScenarioRun())?.run()
    if (this.scenarioRun?.hasOperator !== true) this.operate()
    await this.recoveryPhase.converge(lost)
    for (const id of lost) this.cluster.bringBack(id)
    if (lost.length > 0) await this.recoveryPhase.converge([])
    await this.scenarioRun?.afterRecovery?.()
    const limitUs = this.plan.workloadLimitUs ?? clientsEndUs(this.plan)
    await this.driver.until('clients-come-to-an-end', (done) => this.workload.quiesce(done), limitUs)
    await this.recoveryPhase.replaceDisks()
    await this.driver.waitUntil('transactions-end', () => this.invariants.openTransaction(), TRANSACTIONS_END_US)
    if (this.plan.movesBetweenDisks === true)
      await this.driver.waitUntil(
        'disk-moves-end',
        () => unfinishedDiskMove(this.cluster.nodes, this.invariants.image),
        DIRECTORY_CLEANUP_US,
      )
    await this.driver.drive(this.schedule.nowUs + QUIET_US)
    this.invariants.quiet()
    if (this.isLossless)
      await this.driver.waitUntil(
        'folders-go',
        () => leftoverDirectory(this.cluster.nodes, this.invariants.image),
        DIRECTORY_CLEANUP_US,
      )
    await this.driver.until('final-reads-come-to-an-end', (done) => this.workload.readAll(done))
    this.checkResponses()
  }

  private checkResponses(): void {
    const isDamaged = this.nemesis.done.has('damage')
    checkResponses(this.workload, {
      losses: this.losses.byPartition,
      isDamaged,
      incarnations: this.invariants.topicIncarnations,
      hasBucket: this.plan.properties['remote.log.storage.url'] !== undefined,
    })
  }

  /** Whether the first metadata entry is committed, so that the cluster's identity is fixed. */
  private get isBootstrapped(): boolean {
    return this.invariants.counts.raftCommits > 0
  }

  /** Whether the run had no data loss or damage, which can silently change what a transaction wrote. */
  private get isLossless(): boolean {
    return this.losses.byPartition.size === 0 && !this.nemesis.done.has('damage')
  }

  private afterEvent(): void {
    const node = this.processes.get(this.schedule.lastIncarnation as Incarnation)
    if (node !== undefined) this.invariants.nodeRan(node)
    this.limits.afterEvent()
  }

  /**
   * Returns the nodes that may stay down permanently. Nodes may stay down only if the remaining nodes have all
   * committed data. The cluster must also have formed already, because forming a cluster needs all voters.
   */
  private mayLose(): readonly number[] {
    if (this.invariants.counts.commits === 0 || !this.operations.membership.isWhole) return []
    return this.faultBudget.damagedNodes.every((id) => this.plan.lost.includes(id)) ? this.plan.lost : []
  }

  /** Checks each response against the nodes' state as soon as a client receives it. */
  private onOperationEnded({ kind, outcome, acks, topic, partition, values }: Operation): void {
    if (outcome !== 'ok') return
    const last = values.at(-1)?.offset ?? -1
    if (last < 0) return
    if (kind === 'send' && acks === -1) this.invariants.acked(topic, partition, last + 1)
    if (kind === 'poll') this.invariants.read(topic, partition, last)
  }

  private watchRecovery(): void {
    this.driver.after(500_000, () => {
      for (const id of this.recovery.poll()) this.trace.add(hostOf(id), 'has all data again')
      this.clusterIds.check(
        [...this.cluster.nodes.map(({ machine }) => machine), ...this.duplicates.machines],
        this.isBootstrapped,
      )
      checkForeignFiles(this.cluster.nodes)
      this.watchRecovery()
    })
  }

  /** Starts the operator, who repairs what a cluster cannot repair by itself. */
  private operate(): void {
    const { cluster, workload, schedule, driver } = this
    const operator = new Operator({
      nodes: cluster.nodes,
      mayForce: ({ topicId, partition, replicas }) =>
        this.losses.trustsNone(replicas, this.faultBudget) || this.invariants.needsOperator(topicId, partition),
      elect: (topic, partition) => {
        this.trace.add('operator', `elects any replica as leader of ${topic}-${partition}`)
        this.losses.accept(`${topic}-${partition}`)
        workload.elect(topic, partition)
      },
    })
    const poll = (): void => {
      operator.poll(schedule.nowUs)
      this.nemesis.operate()
      driver.after(S, poll)
    }
    driver.after(S, poll)
  }

  // `NodeWatcher` callbacks.

  spawned(node: SimNode, incarnation: Incarnation, world: World): World {
    this.trace.add(hostOf(node.id), `${incarnation.name} starts`)
    this.processes.set(incarnation, node.id)
    const limited = this.limits.spawned(incarnation, this.scenarioRun?.spawned?.(node, incarnation, world) ?? world)
    return this.invariants.nodeSpawned(node.id, incarnation.name, limited)
  }

  started(node: SimNode, running: Node): void {
    this.invariants.nodeStarted(node.id, inspectNode(running))
  }

  ready(node: SimNode): void {
    this.trace.add(hostOf(node.id), 'serves')
  }

  ended(node: SimNode, incarnation: Incarnation, end: NodeExit): void {
    this.processes.delete(incarnation)
    this.duplicates.firstEnded(node.id)
    const how = end.how === 'fatal' ? 'by-itself' : end.how === 'power-cut' ? end.how : 'killed'
    this.invariants.nodeEnded(node.id, how)
    this.trace.add(hostOf(node.id), describeExit(end))
    const violation = forbiddenExit(
      end,
      this.nemesis.mayHaveFailed(node.id, end) || this.scenarioRun?.mayEnd?.(node) === true,
    )
    if (violation !== null) this.driver.fail(violation)
    if (this.driver.violation === null) this.cluster.ended(node, end)
  }

  line(node: SimNode, level: string, text: string): void {
    this.rarePaths.line(text)
    this.nemesis.line(node.id, text)
    this.scenarioRun?.line?.(node, text)
    // A failed assertion in a coordinator does not stop the broker, so detect it from the log message.
    if (text.includes('the coordinator failed;')) this.driver.fail(new Violation('CoordinatorNeverThrows', text))
    // This error leaves a replica offline. Detect it from the log message, because the next topic deletion or restart
    // usually fixes the problem before clients notice.
    if (text.includes('the log already exists')) this.driver.fail(new Violation('LogNameIsFree', text))
    if (isFalseFinding(text) && !this.faultBudget.isCorrupt(node.id))
      this.driver.fail(new Violation('no-false-finding', text))
    if (level === 'warn' || level === 'error') this.workload.warned?.(text)
    this.trace.add(hostOf(node.id), level === 'info' ? text : `${level}: ${text}`)
  }

  // Setup and report.

  private selectScenarioRun(): ScenarioRun | null {
    const { plan, schedule, network, random, cluster, invariants, driver, workload, trace } = this
    return this.newScenarioRun(plan, { schedule, network, random, cluster, invariants, driver, workload, trace })
  }

  private newInvariants(): Invariants {
    return new ClusterInvariants({
      peek: (node, path, at, into) => this.cluster.node(node).machine.storage.peek(path, at, into),
      damaged: (node) => this.faultBudget.isCorrupt(node),
      wipes: (node) => this.faultBudget.wipeCount(node),
      compacted: [
        ...(this.plan.hasFloods === true ? [ABORTED_TOPIC] : []),
        ...compactedMigrationTopics(this.plan),
        ...compactedQueueTopics(this.plan.queues),
        COMPACTED_STEPS,
        SCHEDULE_TOPIC,
        ERASED_TOPIC,
        PRICES,
        ...(this.plan.backups === undefined ? [] : Object.keys(BACKUP_TOPICS)),
      ],
      fsync: !this.losses.inPageCache,
      requestedMinimums: (name) =>
        this.workload.history.flatMap(({ topic, minInSync, outcome }) =>
          topic === name && outcome === 'info' ? (minInSync ?? []) : [],
        ),
      nowUs: () => this.schedule.nowUs,
      allowedLoss: (partition) => this.losses.allow(partition),
      damageCost: (partition) => this.losses.accept(partition),
    })
  }

  private newWorkload(load: UserLoadDeps['run'] | null): Workload {
    const { plan, schedule, network } = this
    const env = { schedule, network, random: this.random.fork('clients') }
    const brokers = plan.nodes.filter(({ broker }) => broker)
    const options = {
      bootstrap: brokers.map(({ id }) => ({ host: hostOf(id), port: 9092 })),
      onOperationEnded: (operation: Operation) => this.onOperationEnded(operation),
    }
    if (load === null)
      return createWorkload(env, {
        ...options,
        ...workloadOptions(plan),
        denied: (denial) => this.invariants.denied(denial),
        trace: (who, text) => this.trace.add(who, text),
        ...(plan.properties['log.cleaner.enable'] === 'true'
          ? {
              compacted: {
                cleanedEnd: (broker: number) => this.invariants.cleanedEnd(broker, COMPACTED_TOPIC),
                isWhole: () => this.isLossless,
              },
            }
          : {}),
      })
    const failed = (cause: unknown): void => this.driver.fail(new Violation('workload', errorStack(cause)))
    return new UserWorkload({ env, options, brokers: brokers.length, run: load, failed })
  }

  private newNode(id: number): SimNode {
    const { schedule, network, plan, faultBudget, files } = this
    const host = hostOf(id)
    const random = this.random.fork(host)
    const config = (): NodeConfig => files.configOf(id)
    const machine = newMachine(plan, { id, host, schedule, random, faultBudget, config })
    return new SimNode(machine, { schedule, network }, this)
  }

  private report(realMs: number, traceLines: number): RunReport {
    const { schedule, workload } = this
    const { violation } = this.driver
    const lines = traceLines > 0 ? traceLines : violation === null ? 0 : 60
    return {
      seed: this.plan.seed,
      digest: schedule.digest,
      violation,
      events: schedule.events,
      virtualUs: schedule.nowUs,
      realMs,
      faults: { ...Object.fromEntries(this.nemesis.done), ...(this.plan.lasting && { [this.plan.lasting.kind]: 1 }) },
      paths: {
        ...this.rarePaths.summarize(this.invariants.counts, workload.history),
        ...workload.ledger?.pathCounts(),
        ...workload.recurring?.pathCounts(),
        ...this.scenarioRun?.paths,
      },
      counts: {
        ...countOperations(workload.history),
        ...this.scenarioRun?.counts,
        incarnations: this.cluster.nodes.reduce((sum, node) => sum + node.incarnations, 0),
      },
      trace: lines === 0 ? [] : this.trace.last(lines, [...workload.history, ...(workload.recurring?.history ?? [])]),
    }
  }
}
