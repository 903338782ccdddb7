import { Draw } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { SyncGroupApi } from '@millrace/protocol'
import { type Network, SimClock } from '@millrace/sim-world'
import { type Log, Logs, nameOf } from '../../workload/consumers/logs.ts'
import { Member } from '../../workload/consumers/member.ts'
import {
  type ConsumersPlan,
  type MemberPlan,
  type NodeFault,
  replicasOf,
  type SourcePlan,
  type Step,
} from '../../workload/consumers/plan.ts'
import type { ConsumersContext } from '../../workload/consumers/context.ts'
import { Writer } from '../../workload/consumers/writer.ts'
import type { SimEnv } from '../../workload/client.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import { asViolation } from '../cluster/exits.ts'
import type { RunDriver } from '../run-driver.ts'
import { LastingFault } from '../faults/lasting-fault.ts'
import type { RunCounts } from '../report.ts'
import type { Trace } from '../trace.ts'

const S = 1_000_000
/**
 * How long the group gets to catch up: enough for a stalled member and its transaction to time out, plus a rebalance.
 */
const CATCH_UP_US = 45 * S
/**
 * The deadline for handling a record while other partitions are blocked. It allows for a session timeout, a rebalance
 * and some request timeouts.
 */
const PROGRESS_US = 20 * S
/**
 * For each way of blocking partitions: the number of blocked partitions (starting with the second one) and the size of
 * their backlog in records. The backlog is many times larger than a small `prefetchBytes` setting.
 */
const OBSTRUCTED = {
  busy: { partitions: Number.POSITIVE_INFINITY, records: 300 },
  retried: { partitions: 2, records: 120 },
  paused: { partitions: 1, records: 80 },
  stuck: { partitions: 1, records: 80 },
  schema: { partitions: 1, records: 80 },
}

export interface ConsumersDeps {
  readonly plan: ConsumersPlan
  readonly env: SimEnv & { readonly network: Network }
  readonly cluster: Cluster
  readonly driver: RunDriver
  readonly trace: Trace
}

/**
 * Runs a group of random consumer programs in three phases, possibly with one faulty node:
 * 1. The programs misbehave and fail as planned, and must then catch up.
 * 2. Some partitions are blocked, and the other partitions must still make progress.
 * 3. The partitions are unblocked, and every record must be handled and committed.
 */
export class ConsumersRun {
  /** The number of occurrences of each rare situation. */
  readonly paths: Record<string, number> = {}
  private readonly deps: ConsumersDeps
  private readonly draw: Draw
  private readonly context: ConsumersContext
  private readonly writer: Writer
  private readonly members: Member[] = []
  private incarnations = 0
  private lostGenerations = 0
  private fault: LastingFault | null = null
  /** Processes that start before this time may encounter a fault. */
  private faultyUntilUs = 0
  private isOver = false

  constructor(deps: ConsumersDeps) {
    const { plan, env, cluster, driver, trace } = deps
    const { name: topic, partitions } = plan.topics[0] as SourcePlan
    const { partitions: max } = OBSTRUCTED[plan.blocker]
    const obstructed = Array.from({ length: Math.min(max, partitions - 1) }, (_, at) => at + 1)
    const fail: ConsumersContext['fail'] = (invariant, detail) => driver.fail(new Violation(invariant, detail))
    this.deps = deps
    this.draw = new Draw(env.random.fork('steps'))
    this.context = {
      plan,
      env,
      bootstrap: cluster.nodes.map(({ machine }) => ({ host: machine.host, port: 9092 })),
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      logs: new Logs((detail) => fail('committed-means-handled', detail)),
      phase: 'steps',
      obstructed: new Set(obstructed.map((partition) => nameOf({ topic, partition }))),
      trace: (who, text) => trace.add(who, text),
      count: (what) => void (this.paths[what] = (this.paths[what] ?? 0) + 1),
      fail,
    }
    this.writer = new Writer(this.context)
  }

  get counts(): Pick<RunCounts, 'acked' | 'valuesRead'> {
    const { records } = this.context.logs
    return {
      acked: records.filter(({ offset }) => offset !== null).length,
      valuesRead: records.filter(({ outcome }) => outcome === 'handled').length,
    }
  }

  async run(): Promise<void> {
    const { plan, cluster, driver } = this.deps
    await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
    await this.write(() => this.writer.prepare())
    await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
    if (plan.fault?.isEarly === true) await this.act(() => this.inject())
    for (const at of plan.members.keys()) this.start(at, this.draw.pick([0, 0, 2 * S]))
    for (const step of plan.steps) await this.act(() => this.step(step), step.waitMs * 1_000)
    await this.enter('calm')
    await this.write(async () => undefined)
    await this.handled(() => true, CATCH_UP_US)
    await this.blockPartitions()
    await this.enter('calm')
    await this.act(() => this.fault?.repair())
    await this.handled(() => true, CATCH_UP_US)
    await this.finish()
  }

  private step({ do: what, on }: Step): void {
    const { plan, env, cluster, driver, trace } = this.deps
    const { writer, draw } = this
    const topic = plan.topics[on % plan.topics.length] as SourcePlan
    const { id, machine } = draw.pick(cluster.nodes)
    const member = this.members[on % plan.members.length]
    if (what === 'write') return void writer.enqueue(() => writer.writeSome(topic))
    if (what === 'recreate') return void writer.enqueue(() => writer.recreate(topic))
    if (what === 'expel') return void writer.enqueue(() => writer.removeMembers())
    if (what === 'restart-node') {
      if (plan.fault !== null) return
      this.disturbAll(5 * S)
      return void cluster.kill(id, S / 2)
    }
    if (member === undefined || member.process.incarnation.over) return
    const { process } = member
    if (what === 'close' || what === 'commit' || what === 'pause' || what === 'seek')
      return void process.run(() => member.call(what))
    const forMs = draw.pick([1_000, 4_000, 9_000])
    trace.add(process.name, what === 'cut' || what === 'stall' ? `${what} for ${forMs} ms` : what)
    member.isDisturbed = true
    if (what === 'kill') process.kill()
    else if (what === 'disconnect') process.disconnect()
    else if (what === 'stall') process.stall(forMs)
    else {
      const { name } = plan.members[on % plan.members.length] as MemberPlan
      this.faultyUntilUs = Math.max(this.faultyUntilUs, env.schedule.nowUs + forMs * 1_000)
      env.network.cut(name, machine.host)
      driver.after(forMs * 1_000, () => env.network.heal(name, machine.host))
    }
  }

  /** Starts a member's process, and restarts it whenever it exits. */
  private start(at: number, delayUs: number): void {
    const { plan, env, driver } = this.deps
    const own = plan.members[at] as MemberPlan
    driver.after(delayUs, () => {
      if (this.isOver) return
      const member = (this.members[at] = new Member(this.context, own, `${own.name}.${++this.incarnations}`))
      member.isDisturbed ||= env.schedule.nowUs < this.faultyUntilUs
      member.process.incarnation.atEnd(() => this.start(at, this.draw.pick([S / 100, S / 2])))
      let last = { memberId: '', generationId: 0 }
      member.process.watch(SyncGroupApi, ({ memberId, generationId }, { host }) => {
        if (memberId === last.memberId && generationId > last.generationId)
          driver.after(0, () => this.loseGeneration(host))
        last = { memberId, generationId }
        return () => undefined
      })
    })
  }

  /** Kills the coordinator before SyncGroup. Its successor knows the rejoined members, but not their generation. */
  private loseGeneration(host: string): void {
    const { plan, cluster } = this.deps
    if (this.context.phase !== 'steps' || this.lostGenerations >= plan.lostGenerations) return
    const coordinator = cluster.nodes.find(({ machine }) => machine.host === host)
    if (coordinator === undefined || !cluster.kill(coordinator.id, S / 2)) return
    this.lostGenerations++
    this.context.count('coordinator killed before SyncGroup')
    this.disturbAll(5 * S)
  }

  /**
   * Builds a backlog in the blocked partitions, then checks that the group still handles a new record in each unblocked
   * partition.
   */
  private async blockPartitions(): Promise<void> {
    const { plan } = this.deps
    const { writer, context } = this
    const isHealthy = ({ name }: Log): boolean => !context.obstructed.has(name)
    const obstructed = context.logs.living.filter((log) => !isHealthy(log))
    const schema = plan.blocker === 'schema' ? 'withheld' : 'cached'
    if (plan.fault?.kind === 'unclean-election') await this.loseRecords(obstructed[0] as Log, plan.fault)
    else await this.enter('obstacle')
    await this.write(() => writer.write(obstructed, OBSTRUCTED[plan.blocker].records, schema))
    await this.act(() => this.fault === null && this.inject(), S)
    for (const topic of plan.topics) {
      const healthy = writer.logsOf(topic).filter(isHealthy)
      await this.write(() => writer.write(healthy, healthy.length, 'cached'))
    }
    await this.handled(isHealthy, PROGRESS_US)
  }

  /**
   * Makes a partition lose records that the group has already handled. The follower is stopped, so that new records
   * reach only the leader. Then consumption of the partition is blocked, the leader dies, and the stale follower takes
   * over.
   */
  private async loseRecords(log: Log, fault: NodeFault): Promise<void> {
    const { cluster } = this.deps
    const [, follower] = replicasOf(fault)
    const kept = log.records.length
    this.disturbAll(Number.POSITIVE_INFINITY)
    await this.act(() => cluster.stop(follower, Number.POSITIVE_INFINITY), S)
    await this.write(() => this.writer.write([log], 6, 'cached'))
    await this.handled(() => true, CATCH_UP_US)
    await this.enter('obstacle')
    for (const record of log.records.slice(kept)) record.offset = null
    log.hasDiverged = true
    await this.act(() => this.inject())
    await this.act(() => cluster.bringBack(follower))
  }

  /** Waits for the commits, closes the members, and compares what they have written with what they have read. */
  private async finish(): Promise<void> {
    const { plan, driver } = this.deps
    const { writer, context } = this
    const uncommitted = async (): Promise<string | null> => {
      const committed = await writer.committed()
      const log = context.logs.living.find((candidate) => (candidate.due.at(-1)?.offset ?? -1) >= committed(candidate))
      return log === undefined ? null : `the group has committed only ${committed(log)} for ${log.name}`
    }
    const untilUs = this.nowUs + CATCH_UP_US
    for (let why = await this.write(uncommitted); why !== null; why = await this.write(uncommitted)) {
      if (this.nowUs > untilUs) throw new Violation('partition-progress', why)
      await driver.drive(this.nowUs + S / 2)
    }
    this.isOver = true
    await this.forEachMember((member) => member.close())
    const open = (): Member | undefined => this.members.find((member) => !member.process.incarnation.over)
    await driver.waitUntil('clean-close', () => (open() ? `${open()?.process.name} is not closed` : null), 35 * S)
    const results = await this.write(() => writer.results())
    await this.act(() => writer.process.kill())
    const inTransactions = plan.members[0]?.reads === 'transactions'
    for (const log of context.logs.living)
      for (const record of log.due) {
        const count = results.filter((result) => result === record).length
        const what = `${log.name}@${record.offset} is committed, and is ${count} times in the results`
        const isSkipped = record.schema === 'unknown' && plan.members.some(({ loadsFormat }) => loadsFormat)
        if (count === 0 && (inTransactions ? !isSkipped : record.outcome === 'given-up'))
          throw new Violation('committed-means-handled', what)
        if (count > 1 && inTransactions && !context.logs.sought.has(log.name)) throw new Violation('exactly-once', what)
      }
  }

  private inject(): void {
    const { plan, env, cluster, driver, trace } = this.deps
    if (plan.fault === null) return
    const { node } = plan.fault
    const kind = plan.fault.kind === 'unclean-election' ? 'dead' : plan.fault.kind
    trace.add('nemesis', `node ${node}: ${kind}`)
    const deps = { plan: { kind, restarts: false, sparesController: false }, cluster, driver, draw: this.draw }
    this.fault = new LastingFault({ ...deps, network: env.network }, cluster.node(node), undefined)
    this.fault.inject()
    this.disturbAll(Number.POSITIVE_INFINITY)
  }

  private disturbAll(forUs: number): void {
    this.faultyUntilUs = Math.max(this.faultyUntilUs, this.nowUs + forUs)
    this.members.forEach((member) => (member.isDisturbed = true))
  }

  private enter(phase: ConsumersContext['phase']): Promise<void> {
    this.deps.trace.add('programs', `the phase "${phase}" begins`)
    this.context.phase = phase
    return this.forEachMember((member) => member.followBlocker())
  }

  private forEachMember(work: (member: Member) => void): Promise<void> {
    return this.act(() => this.members.forEach((member) => void member.process.run(async () => work(member))), 10)
  }

  private handled(counts: (log: Log) => boolean, limitUs: number): Promise<void> {
    const why = (): string | null => {
      const log = this.context.logs.living.find(
        (candidate) => counts(candidate) && Number.isFinite(candidate.firstOpen),
      )
      return log === undefined
        ? null
        : `${log.name}@${log.firstOpen} is not handled in the phase "${this.context.phase}"`
    }
    return this.deps.driver.waitUntil('partition-progress', why, limitUs)
  }

  /** Runs `work` in the writer's process, and waits for it. */
  private async write<T>(work: () => Promise<T>): Promise<T> {
    const { driver } = this.deps
    const results: T[] = []
    const failed = (error: unknown): void => driver.fail(asViolation(error))
    driver.after(0, () => void this.writer.enqueue(work).then((result) => results.push(result), failed))
    await driver.waitUntil('liveness', () => (results.length > 0 ? null : 'the writer does not finish'))
    return results[0] as T
  }

  /** Schedules `work` to run now, and advances the simulation by `forUs`. */
  private act(work: () => unknown, forUs = 1): Promise<void> {
    this.deps.driver.after(0, work)
    return this.deps.driver.drive(this.nowUs + forUs)
  }

  private get nowUs(): number {
    return this.deps.env.schedule.nowUs
  }
}
