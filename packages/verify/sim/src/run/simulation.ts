import { type Operation, Violation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { World } from '@millrace/base'
import { inspectNode, type Node, type NodeConfig } from '@millrace/server'
import { createFaultBudget, createNetwork, createSchedule, guarded, type Life } from '@millrace/sim-world'
import { ClusterIds } from '../invariants/cluster-ids.ts'
import { createInvariants, type Invariants } from '../invariants/invariants.ts'
import { LimitChecks } from '../invariants/limit-checks.ts'
import type { Workload } from '../workload/types.ts'
import { clientsEndUs, compactedTopicsOf } from './move-plan.ts'
import { type UserLoadParts, UserWorkload } from '../user/user-workload.ts'
import { COMPACTED_TOPIC } from '../workload/compacted/compacted-topic.ts'
import { releasingSignals } from '../workload/programs/client-process.ts'
import { COMPACTED_STEPS } from '../workload/restores/ledger.ts'
import { createWorkload } from '../workload/workload.ts'
import { AcceptedLosses } from './accepted-loss.ts'
import { hostOf, isOfOperator } from './act.ts'
import { Backups } from './backups.ts'
import { Cluster } from './cluster.ts'
import { type Course, courseOf } from './course.ts'
import { addForeignFile, checkForeignFiles } from './foreign-files.ts'
import { DiskOperator, unfinishedDiskMove } from './disk-moves.ts'
import { leftoverDirectory } from './leftover-directories.ts'
import { Judge } from './judge.ts'
import { Nemesis } from './nemesis.ts'
import { Operator } from './operator.ts'
import { faultBudgetOptions, newMachine } from './machines.ts'
import { Operations } from './operations.ts'
import { type Plan, shapeOf } from './plan.ts'
import { compactedQueueTopics } from './queues-plan.ts'
import { Recovery } from './recovery.ts'
import { checkResponses } from './responses.ts'
import { countOperations, type RunReport } from './report.ts'
import { asViolation, forbiddenEnd, stackOf, describeEnd } from './ends.ts'
import { type NodeEnd, type NodeWatcher, SimNode } from './sim-node.ts'
import { SecondNodes } from './second-nodes.ts'
import { Settling, TRANSACTIONS_END_US } from './settling.ts'
import { ServerFiles } from './server-files.ts'
import { RarePaths } from './rare-paths.ts'
import { Story } from './story.ts'

const S = 1_000_000
/** After the last write all replicas are equal within this time. */
const QUIET_US = 3 * S
/** Then no directory of a deleted partition is left after this time. */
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
  private readonly settling: Settling
  private readonly files: ServerFiles
  private readonly seconds: SecondNodes
  private readonly operations: Operations
  private readonly clusterIds = new ClusterIds()
  private readonly story: Story
  private readonly rarePaths = new RarePaths()
  private readonly judge: Judge
  private readonly limits: LimitChecks
  /** The node of each running process. */
  private readonly processes = new Map<Life, number>()
  private readonly createCourse: typeof courseOf
  private readonly losses: AcceptedLosses
  /** The programs of a scenario that has a course of its own. */
  private course: Course | null = null

  /** `load` is a user's workload, which replaces the clients of the plan. */
  constructor(plan: Plan, load: UserLoadParts['run'] | null = null, createCourse = courseOf) {
    this.plan = plan
    this.createCourse = createCourse
    this.random = new SeededRandom(`run/${plan.seed}`)
    this.schedule = createSchedule(this.random.fork('schedule'))
    const { schedule, random } = this
    this.network = createNetwork({ schedule, random: random.fork('network') }, plan.network)
    this.losses = new AcceptedLosses(plan, () => schedule.nowUs)
    this.invariants = this.newInvariants()
    this.files = new ServerFiles(plan)
    this.faultBudget = createFaultBudget(faultBudgetOptions(plan, () => this.operations.membership.voters))
    this.story = new Story(() => schedule.nowUs)
    this.judge = new Judge(schedule, () => this.afterEvent())
    this.limits = new LimitChecks(schedule, (violation) => this.judge.broken(violation), plan.limits?.stackFrames)
    this.cluster = new Cluster(
      plan.nodes.map(({ id }) => this.newNode(id)),
      { schedule, network: this.network, faultBudget: this.faultBudget },
    )
    this.workload = this.newWorkload(load)
    this.recovery = new Recovery(this.cluster, this.faultBudget)
    this.settling = new Settling({
      plan,
      ownClients: load === null,
      cluster: this.cluster,
      workload: this.workload,
      recovery: this.recovery,
      judge: this.judge,
      nowUs: () => schedule.nowUs,
    })
    const { network, cluster, faultBudget, files } = this
    this.seconds = new SecondNodes({
      plan,
      schedule,
      network,
      cluster,
      files,
      random: random.fork('second nodes'),
      tell: (who, text) => this.story.tell(who, text),
      broken: (violation) => this.judge.broken(violation),
    })
    this.operations = new Operations({
      schedule,
      cluster,
      faultBudget,
      files,
      seconds: this.seconds,
      isFounded: () => this.isFounded,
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
      tell: (text) => this.story.tell('nemesis', text),
    })
  }

  async run(storyLines: number): Promise<RunReport> {
    using _ = this.limits.watch()
    const started = performance.now()
    const rejected = (reason: unknown): void => this.judge.rejected(reason)
    process.on('unhandledRejection', rejected)
    try {
      await releasingSignals(() => guarded(() => this.phases()))
    } catch (error) {
      this.judge.broken(asViolation(error))
    } finally {
      // Node reports unhandled rejections in a later turn of the event loop.
      await new Promise((resolve) => setImmediate(resolve))
      process.off('unhandledRejection', rejected)
    }
    return this.report(performance.now() - started, storyLines)
  }

  private async phases(): Promise<void> {
    const { queues, tiered, restores, hasOperators } = this.plan
    if ((queues ?? tiered ?? restores ?? hasOperators) !== undefined) this.course = this.newCourse()
    this.cluster.startAll()
    this.nemesis.start()
    for (const file of this.plan.foreign ?? [])
      this.judge.after(file.atUs, () => addForeignFile(file, this.cluster.node(file.node).machine, this.story))
    this.judge.after(0, () => this.workload.start())
    if (this.plan.founders !== undefined || this.plan.acts.some(isOfOperator))
      this.workload.operate(() => this.operations.membership.next())
    const disks = this.plan.movesBetweenDisks === true ? new DiskOperator(this.plan) : null
    if (disks !== null) this.workload.operate(() => disks.next(this.invariants.image, this.schedule.nowUs))
    this.watchRecovery()
    await this.judge.drive(this.plan.horizonUs)
    this.nemesis.freeze()
    const lost = this.mayLose()
    this.story.tell('nemesis', `no more faults${lost.length > 0 ? `; ${lost.map(hostOf).join(', ')} stays down` : ''}`)
    this.cluster.heal(lost)
    if (this.course?.hasOperator === true) this.operate()
    await (this.course ??= this.newCourse())?.run()
    if (this.course?.hasOperator !== true) this.operate()
    await this.settling.converge(lost)
    for (const id of lost) this.cluster.bringBack(id)
    if (lost.length > 0) await this.settling.converge([])
    await this.judge.until('clients-come-to-an-end', (done) => this.workload.quiesce(done), clientsEndUs(this.plan))
    await this.settling.replaceDisks()
    await this.judge.waitUntil('transactions-end', () => this.invariants.openTransaction(), TRANSACTIONS_END_US)
    if (this.plan.movesBetweenDisks === true)
      await this.judge.waitUntil(
        'disk-moves-end',
        () => unfinishedDiskMove(this.cluster.nodes, this.invariants.image),
        DIRECTORY_CLEANUP_US,
      )
    await this.judge.drive(this.schedule.nowUs + QUIET_US)
    this.invariants.quiet()
    if (this.isWhole)
      await this.judge.waitUntil(
        'folders-go',
        () => leftoverDirectory(this.cluster.nodes, this.invariants.image),
        DIRECTORY_CLEANUP_US,
      )
    await this.judge.until('final-reads-come-to-an-end', (done) => this.workload.readAll(done))
    const isDamaged = this.nemesis.done.has('damage')
    checkResponses(this.workload, { losses: this.losses.byPartition, isDamaged, lives: this.invariants.topicLives })
  }

  /** Whether a cluster exists that any disk must know of. */
  private get isFounded(): boolean {
    return this.invariants.counts.raftCommits > 0
  }

  /** Losses and damage that no client can notice also change what a transaction has written. */
  private get isWhole(): boolean {
    return this.losses.byPartition.size === 0 && !this.nemesis.done.has('damage')
  }

  private afterEvent(): void {
    const node = this.processes.get(this.schedule.lastLife as Life)
    if (node !== undefined) this.invariants.nodeRan(node)
    this.limits.afterEvent()
  }

  /** The nodes that may stay down. The others must have everything that is committed, and the cluster must have formed, which needs all voters. */
  private mayLose(): readonly number[] {
    if (this.invariants.counts.commits === 0 || !this.operations.membership.isWhole) return []
    return this.faultBudget.damagedNodes.every((id) => this.plan.lost.includes(id)) ? this.plan.lost : []
  }

  /** Compares the responses to clients with the state of the nodes at once. */
  private clientTold({ kind, outcome, acks, topic, partition, values }: Operation): void {
    if (outcome !== 'ok') return
    const last = values.at(-1)?.offset ?? -1
    if (last < 0) return
    if (kind === 'send' && acks === -1) this.invariants.acked(topic, partition, last + 1)
    if (kind === 'poll') this.invariants.read(topic, partition, last)
  }

  private watchRecovery(): void {
    this.judge.after(500_000, () => {
      for (const id of this.recovery.look()) this.story.tell(hostOf(id), 'has all data again')
      this.clusterIds.check(
        [...this.cluster.nodes.map(({ machine }) => machine), ...this.seconds.machines],
        this.isFounded,
      )
      checkForeignFiles(this.cluster.nodes)
      this.watchRecovery()
    })
  }

  /** Starts the operator, who repairs what a cluster cannot repair by itself. */
  private operate(): void {
    const { cluster, workload, schedule, judge } = this
    const operator = new Operator({
      nodes: cluster.nodes,
      mayForce: ({ topicId, partition, replicas }) =>
        this.losses.trustsNone(replicas, this.faultBudget) || this.invariants.needsOperator(topicId, partition),
      elect: (topic, partition) => {
        this.story.tell('operator', `elects any replica as leader of ${topic}-${partition}`)
        this.losses.accept(`${topic}-${partition}`)
        workload.elect(topic, partition)
      },
    })
    const look = (): void => {
      operator.look(schedule.nowUs)
      this.nemesis.operate()
      judge.after(S, look)
    }
    judge.after(S, look)
  }

  // Called by nodes.

  spawned(node: SimNode, life: Life, world: World): World {
    this.story.tell(hostOf(node.id), `${life.name} starts`)
    this.processes.set(life, node.id)
    const limited = this.limits.spawned(life, this.course?.spawned?.(node, life, world) ?? world)
    return this.invariants.nodeSpawned(node.id, life.name, limited)
  }

  started(node: SimNode, running: Node): void {
    this.invariants.nodeStarted(node.id, inspectNode(running))
  }

  ready(node: SimNode): void {
    this.story.tell(hostOf(node.id), 'serves')
  }

  ended(node: SimNode, life: Life, end: NodeEnd): void {
    this.processes.delete(life)
    this.seconds.firstEnded(node.id)
    const how = end.how === 'fatal' ? 'by-itself' : end.how === 'power-cut' ? end.how : 'killed'
    this.invariants.nodeEnded(node.id, how)
    this.story.tell(hostOf(node.id), describeEnd(end))
    const violation = forbiddenEnd(
      end,
      this.nemesis.mayHaveFailed(node.id, end) || this.course?.mayEnd?.(node) === true,
    )
    if (violation !== null) this.judge.broken(violation)
    if (this.judge.violation === null) this.cluster.ended(node, end)
  }

  line(node: SimNode, level: string, text: string): void {
    this.rarePaths.line(text)
    this.nemesis.line(node.id, text)
    this.course?.line?.(node, text)
    if (level === 'warn' || level === 'error') this.workload.warned?.(text)
    this.story.tell(hostOf(node.id), level === 'info' ? text : `${level}: ${text}`)
  }

  // Setup and report.

  private newCourse(): Course | null {
    const { plan, schedule, network, random, cluster, invariants, judge, workload, story } = this
    return this.createCourse(plan, { schedule, network, random, cluster, invariants, judge, workload, story })
  }

  private newInvariants(): Invariants {
    return createInvariants({
      peek: (node, path, at, into) => this.cluster.node(node).machine.storage.peek(path, at, into),
      damaged: (node) => this.faultBudget.isRotten(node),
      wipes: (node) => this.faultBudget.wipesOf(node),
      compacted: [...compactedTopicsOf(this.plan), ...compactedQueueTopics(this.plan.queues), COMPACTED_STEPS],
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

  private newWorkload(load: UserLoadParts['run'] | null): Workload {
    const { plan, schedule, network } = this
    const bench = { schedule, network, random: this.random.fork('clients') }
    const brokers = plan.nodes.filter(({ broker }) => broker)
    const options = {
      bootstrap: brokers.map(({ id }) => ({ host: hostOf(id), port: 9092 })),
      told: (operation: Operation) => this.clientTold(operation),
    }
    if (load === null)
      return createWorkload(bench, {
        ...options,
        ...shapeOf(plan),
        denied: (denial) => this.invariants.denied(denial),
        tell: (who, text) => this.story.tell(who, text),
        ...(plan.properties['log.cleaner.enable'] === 'true'
          ? {
              compacted: {
                cleanedEnd: (broker: number) => this.invariants.cleanedEnd(broker, COMPACTED_TOPIC),
                isWhole: () => this.isWhole,
              },
            }
          : {}),
      })
    const failed = (cause: unknown): void => this.judge.broken(new Violation('workload', stackOf(cause)))
    return new UserWorkload({ bench, options, brokers: brokers.length, run: load, failed })
  }

  private newNode(id: number): SimNode {
    const { schedule, network, plan, faultBudget, files } = this
    const host = hostOf(id)
    const random = this.random.fork(host)
    const config = (): NodeConfig => files.configOf(id)
    const machine = newMachine(plan, { id, host, schedule, random, faultBudget, config })
    return new SimNode(machine, { schedule, network }, this)
  }

  private report(realMs: number, storyLines: number): RunReport {
    const { schedule, workload } = this
    const { violation } = this.judge
    const lines = storyLines > 0 ? storyLines : violation === null ? 0 : 60
    return {
      seed: this.plan.seed,
      digest: schedule.digest,
      violation,
      events: schedule.events,
      virtualUs: schedule.nowUs,
      realMs,
      faults: { ...Object.fromEntries(this.nemesis.done), ...(this.plan.lasting && { [this.plan.lasting.kind]: 1 }) },
      paths: {
        ...this.rarePaths.tell(this.invariants.counts, workload.history),
        ...workload.ledger?.pathCounts(),
        ...workload.recurring?.pathCounts(),
        ...this.course?.paths,
      },
      counts: {
        ...countOperations(workload.history),
        ...this.course?.counts,
        incarnations: this.cluster.nodes.reduce((sum, node) => sum + node.incarnations, 0),
      },
      story: lines === 0 ? [] : this.story.last(lines, [...workload.history, ...(workload.recurring?.history ?? [])]),
    }
  }
}
