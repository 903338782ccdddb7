import { Draw, errorName, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { type Incarnation, type Network, SimClock } from '@millrace/sim-world'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { tapStreams } from '../../workload/queues/broker-tap.ts'
import { checkDeadLetters } from '../../workload/queues/dead-letters.ts'
import { GroupAdmin } from '../../workload/queues/group-admin.ts'
import { GroupModel } from '../../workload/queues/group-model.ts'
import { acknowledgedEnd, JobWriter } from '../../workload/queues/job-writer.ts'
import { type JobLog, Jobs } from '../../workload/queues/jobs.ts'
import { Machines } from '../../workload/machines.ts'
import { GROUP, type JobTopic, type QueueStep, type WorkerPlan } from '../../workload/queues/plan.ts'
import type { QueueContext } from '../../workload/queues/context.ts'
import { Workers } from '../../workload/queues/workers.ts'
import type { SimEnv } from '../../workload/client.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { activeController, whyNotConverged } from '../checks/convergence.ts'
import { errorStack } from '../cluster/exits.ts'
import type { RunDriver } from '../run-driver.ts'
import { LastingFault } from '../faults/lasting-fault.ts'
import type { LastingKind, QueuesRunPlan } from '../plan/plan.ts'
import { compactedQueueTopics } from './queues-plan.ts'
import type { RunCounts } from '../report.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { Trace } from '../trace.ts'

const WATCH_MS = 700
const POWER_CUT_US = 300_000
/** The writer stops at this many records, so that a run with long outages stays cheap. */
const MAX_JOBS = 500

export interface QueuesDeps {
  readonly plan: QueuesRunPlan
  readonly env: SimEnv & { readonly network: Network }
  readonly cluster: Cluster
  readonly driver: RunDriver
  readonly trace: Trace
}

/**
 * Runs a share group under node faults, while the plan's steps disturb the group's workers, topics and offsets. The
 * group must then finish processing every record. With a lasting fault, this is checked both before and after the
 * repair.
 */
export class QueuesRun {
  /** The number of occurrences of each rare situation. */
  readonly paths: Record<string, number> = {}
  private readonly deps: QueuesDeps
  private readonly draw: Draw
  private readonly context: QueueContext
  private readonly model: GroupModel
  private readonly process: ClientProcess
  private readonly writer: JobWriter
  private readonly workers: Workers
  private readonly admin: GroupAdmin
  private readonly observer: GroupAdmin
  /** How often each node has stopped serving after a pause. */
  private readonly pauses = new Map<SimNode, number>()
  private starts: ReadonlyMap<JobLog, number> = new Map()
  private fault: LastingFault | null = null
  /** Describes what the program waits for; null when it has ended. */
  private missing: (() => string) | null = () => 'the topics are not created'

  constructor(deps: QueuesDeps) {
    const { plan, env, cluster, driver, trace } = deps
    const brokers = cluster.nodes.filter(({ machine }) => machine.config.broker)
    this.deps = deps
    this.draw = new Draw(env.random.fork('steps'))
    this.context = {
      plan,
      env,
      bootstrap: brokers.map(({ machine }) => ({ host: machine.host, port: 9092 })),
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      jobs: new Jobs(),
      isCalm: false,
      trace: (who, text) => trace.add(who, text),
      count: (what) => void (this.paths[what] = (this.paths[what] ?? 0) + 1),
      fail: (invariant, detail) => driver.fail(new Violation(invariant, detail)),
    }
    const machines = new Machines(this.context, plan.requestTimeoutMs)
    this.model = new GroupModel(this.context)
    this.process = machines.process('writer', 'writer')
    this.writer = new JobWriter(this.context, this.model, this.process)
    this.workers = new Workers(this.context, machines)
    this.admin = new GroupAdmin(this.context, machines.wire('admin', 'admin'))
    this.observer = new GroupAdmin(this.context, machines.wire('admin', 'observer'))
    this.launch(() => this.runFaultPhase())
  }

  get hasOperator(): boolean {
    return this.deps.plan.lasting === null
  }

  get counts(): Pick<RunCounts, 'acked' | 'valuesRead'> {
    const acked = this.context.jobs.all.filter(({ offset }) => offset !== null).length
    return { acked, valuesRead: this.model.deliveries }
  }

  /** Called when a node's process starts. Returns the `World` that the process must use. */
  spawned(node: SimNode, incarnation: Incarnation, world: World): World {
    const termOf = ({ topicId, partition }: JobLog): string => {
      const known = node.running?.broker?.context.image.topics.get(topicId)?.partitions[partition]
      return `${incarnation.name}/${this.pauses.get(node) ?? 0}/${known?.leader}/${known?.leaderEpoch}`
    }
    return { ...world, streams: tapStreams(world.streams, incarnation, this.model.createWatcher(node.id, termOf)) }
  }

  /**
   * Counts a node's long pauses by watching its log messages. After such a pause, a broker cannot know whether it is
   * still the leader, so it drops its acquisition locks as if the leader had changed.
   */
  line(node: SimNode, text: string): void {
    if (text.startsWith('this node was paused: not serving')) this.pauses.set(node, (this.pauses.get(node) ?? 0) + 1)
  }

  /** Whether a lasting fault allows this node to stop itself. */
  mayEnd(node: SimNode): boolean {
    return this.fault?.mayEnd(node) === true
  }

  /** Runs the final phase. Call this after the plan's faults have ended. */
  async run(): Promise<void> {
    const { plan, driver, trace } = this.deps
    await this.waitFor()
    this.context.isCalm = true
    await this.waitFor(() => this.drain())
    if (this.fault !== null) {
      trace.add('nemesis', `node ${this.fault.victim.id} is repaired`)
      driver.after(0, () => this.fault?.repair())
      await driver.waitUntil('liveness', () => whyNotConverged(this.deps.cluster.nodes, []))
      await this.waitFor(() => this.drain())
    }
    await this.waitFor(() => this.stopWorkers())
    this.missing = () => 'the dead letters cannot be read'
    if (plan.deadLetters !== 'none')
      await this.waitFor(() => checkDeadLetters(this.context, this.model, this.writer.client))
    driver.after(0, () => this.process.kill())
  }

  private async runFaultPhase(): Promise<void> {
    const { plan } = this.deps
    const { writer, model, draw } = this
    await writer.prepare()
    await this.until('not all brokers know the settings of the group', () => this.isConfigured())
    model.begin()
    for (const topic of plan.topics) await writer.write(topic, draw.pick([1, 10, 120]))
    this.workers.start()
    void this.watch()
    await this.until('the group has no start offsets', () => this.starts.size > 0)
    if (compactedQueueTopics(plan).length > 0) await writer.compactState()
    if (plan.lasting !== null) await this.inject(plan.lasting)
    const steps = { areDone: false }
    const writing = this.write(steps)
    for (const step of plan.steps) await this.step(step)
    steps.areDone = true
    model.onAccepted = null
    this.missing = () => 'the writer does not finish'
    await writing
  }

  private async write(steps: { readonly areDone: boolean }): Promise<void> {
    const { plan, jobs } = this.context
    while (!steps.areDone && jobs.all.length < MAX_JOBS) {
      await this.writer.write(this.draw.pick(plan.topics))
      await this.process.sleep(this.draw.between(50, 700))
    }
  }

  /** Polls the group's start offsets for the rest of the run. */
  private async watch(): Promise<void> {
    for (;;) {
      const { period } = this.model
      const starts = await this.observer.starts()
      if (period !== null && period === this.model.period)
        for (const [log, start] of starts) this.model.reached(period, log, start)
      this.starts = period === this.model.period ? starts : new Map()
      await this.process.sleep(starts.size === 0 ? WATCH_MS / 4 : WATCH_MS)
    }
  }

  private async step({ do: what, on, waitMs }: QueueStep): Promise<void> {
    const { topics, workers } = this.deps.plan
    const topic = topics[on % topics.length] as JobTopic
    await this.process.sleep(waitMs)
    this.missing = () => `the step ${what} does not complete`
    if (what === 'power-cut') return this.cutPowerAtNextAccept()
    if (what === 'delete-records') return this.writer.deleteRecords(topic)
    // Do not add a partition during a lasting fault, because creating a partition needs an available broker for every
    // replica.
    if (what === 'add-partition') return this.fault === null ? this.writer.addPartition(topic) : undefined
    if (what === 'reset-offsets' || what === 'delete-offsets' || what === 'delete-group') return this.reset(what)
    this.workers.disturb(workers[on % workers.length] as WorkerPlan, what)
  }

  private cutPowerAtNextAccept(): void {
    const { cluster, driver } = this.deps
    this.model.onAccepted = () => {
      this.model.onAccepted = null
      this.context.count('power cut at a confirmed accept')
      driver.after(0, () => cluster.nodes.forEach(({ id }) => cluster.powerCut(id, POWER_CUT_US)))
    }
  }

  private async reset(how: 'reset-offsets' | 'delete-offsets' | 'delete-group'): Promise<void> {
    const { admin, draw, context } = this
    await this.stopWorkers()
    const logs = how === 'reset-offsets' ? context.jobs.logs : []
    const starts = new Map(logs.map((log) => [log, draw.between(0, acknowledgedEnd(log))]))
    this.missing = () => `${how} fails with ${admin.errors.map((error) => errorName(error)).join(', ')}`
    if (how === 'reset-offsets') await admin.reset(starts)
    else await (how === 'delete-offsets' ? admin.deleteOffsets() : admin.deleteGroup())
    context.trace('admin', `${how} ${[...starts].map(([log, start]) => `${log.name}@${start}`).join(' ')}`)
    context.count(`share group: ${how}`)
    this.model.begin(starts)
    this.workers.start()
  }

  private stopWorkers(): Promise<void> {
    this.workers.stop()
    return this.until('the workers do not close', () => this.workers.haveExited)
  }

  /** Writes to each partition, and waits until the share group's start offsets reach the log end offsets. */
  private async drain(): Promise<void> {
    this.missing = () => 'the writer does not finish'
    for (const topic of this.deps.plan.topics) await this.writer.write(topic, 2)
    const ends = await this.writer.ends()
    const behind = (): string[] =>
      [...ends].flatMap(([log, end]) => {
        const start = this.starts.get(log) ?? -1
        return start < end ? [`the start offset of ${log.name} is ${start}, its end ${end}`] : []
      })
    this.missing = () => behind().join('; ')
    while (behind().length > 0) await this.process.sleep(100)
  }

  private async inject(kind: LastingKind): Promise<void> {
    const { env, cluster, driver, trace } = this.deps
    await this.until('the cluster does not settle', () => whyNotConverged(cluster.nodes, []) === null)
    const victim = this.draw.pick(cluster.nodes)
    const plan = { kind, restarts: kind === 'syncs-fail', sparesController: false }
    const fault = new LastingFault({ plan, cluster, driver, draw: this.draw, network: env.network }, victim, undefined)
    this.fault = fault
    this.context.count(`share group with lasting ${kind}`)
    trace.add('nemesis', `node ${victim.id}: lasting ${kind}`)
    driver.after(0, () => fault.inject())
  }

  /** Whether all brokers have the group's settings. Until then, a broker may legitimately use the defaults. */
  private isConfigured(): boolean {
    const { nodes } = this.deps.cluster
    const images = [activeController(nodes)?.image, ...nodes.map(({ running }) => running?.broker?.context.image)]
    return images.every((image) => image === undefined || image.configs({ kind: 'group', name: GROUP }).size > 0)
  }

  private async until(missing: string, isReached: () => boolean): Promise<void> {
    this.missing = () => missing
    while (!isReached()) await this.process.sleep(100)
  }

  private launch(work: () => Promise<void>): void {
    const failed = (error: unknown): void => this.deps.driver.fail(new Violation('workload', errorStack(error)))
    this.missing ??= () => 'the program does not start'
    this.process.run(work).then(() => (this.missing = null), failed)
  }

  /** Runs `work` and waits for it to finish. Without `work`, waits for the task that was launched earlier. */
  private waitFor(work?: () => Promise<void>): Promise<void> {
    if (work !== undefined) this.launch(work)
    return this.deps.driver.waitUntil('queue-progress', () => this.missing?.() ?? null, this.deps.plan.boundUs)
  }
}
