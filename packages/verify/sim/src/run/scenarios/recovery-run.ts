import { Draw, OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { Client } from '@millrace/client'
import { Violation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { RecoveryPlan as PrintedPlan } from '@millrace/server'
import { createNetwork, createSchedule, SimClock, withGuard } from '@millrace/sim-world'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { TIMEOUTS } from '../../workload/consumers/member.ts'
import { Machines } from '../../workload/machines.ts'
import { type ClientProcess, releasingSignals } from '../../workload/programs/client-process.ts'
import {
  GROUP,
  LATE_TOPIC,
  readAll,
  RecoveryClients,
  retry,
  type Sent,
} from '../../workload/recovery/recovery-clients.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import { isBeyondDamage, isGivenUp } from '../checks/recovery-losses.ts'
import { errorStack } from '../cluster/exits.ts'
import { RecoverySite, segmentPaths, type SiteDeps } from '../cluster/recovery-site.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { Plan, RecoveryPlan } from '../plan/plan.ts'
import type { RunReport } from '../report.ts'
import { RunDriver } from '../run-driver.ts'
import { Trace } from '../trace.ts'

const S = 1_000_000
const ACCEPT = { dryRun: false, allowMissing: true, confirm: (): Promise<void> => Promise.resolve() }

/**
 * Loses all nodes but one, recovers the cluster from it, and brings the former nodes back. The run has its own cluster,
 * because the invariants of `Simulation` assume that committed data is never given up.
 */
export async function runRecovery(plan: Plan, recovery: RecoveryPlan, traceLines: number): Promise<RunReport> {
  const random = new SeededRandom(`run/${plan.seed}`)
  const schedule = createSchedule(random.fork('schedule'))
  const network = createNetwork({ schedule, random: random.fork('network') }, plan.network)
  const driver = new RunDriver(schedule, () => undefined)
  const trace = new Trace(() => schedule.nowUs)
  const run = new RecoveryRun(plan, recovery, { schedule, network, random, driver, trace })
  const started = performance.now()
  await driver.supervise(() => releasingSignals(() => withGuard(() => run.run())))
  const { violation } = driver
  const lines = traceLines > 0 ? traceLines : violation === null ? 0 : 60
  return {
    seed: plan.seed,
    digest: schedule.digest,
    violation,
    events: schedule.events,
    virtualUs: schedule.nowUs,
    realMs: performance.now() - started,
    faults: { [`survivor: ${recovery.staleness}`]: 1 },
    paths: run.paths,
    counts: run.counts,
    trace: lines === 0 ? [] : trace.last(lines, []),
  }
}

class RecoveryRun {
  readonly paths = {
    'survivor is behind': 0,
    'topic is only on the disk': 0,
    'log continues after the bucket': 0,
    'restore point is newer': 0,
    'batch is unreadable': 0,
    'lease refuses recovery': 0,
    'node completes recovery': 0,
    'former majority runs': 0,
  }
  private readonly recovery: RecoveryPlan
  private readonly deps: SiteDeps
  private readonly draw: Draw
  private readonly site: RecoverySite
  private readonly survivor: SimNode
  private readonly others: readonly SimNode[]
  private readonly machines: Machines
  private readonly applications: ClientProcess
  private readonly clients: RecoveryClients
  /** The records that the recovered cluster must have. */
  private readonly required = new Set<Sent>()
  private commands = 0
  private valuesRead = 0

  constructor(plan: Plan, recovery: RecoveryPlan, deps: SiteDeps) {
    this.recovery = recovery
    this.deps = deps
    this.draw = new Draw(deps.random.fork('recovery'))
    this.site = new RecoverySite(plan, deps)
    this.survivor = this.site.nodes.find(({ id }) => id === recovery.survivor) as SimNode
    this.others = this.site.nodes.filter((node) => node !== this.survivor)
    const bootstrap = this.site.nodes.map(({ machine }) => ({ host: machine.host, port: 9092 }))
    const epochMs = new SimClock({ nowUs: 0 }).wallMs()
    this.machines = new Machines({ env: deps, bootstrap, epochMs, trace: (...line) => deps.trace.add(...line) }, 2_000)
    this.applications = this.machines.process('applications', 'applications')
    const trace = (text: string): void => deps.trace.add('applications', text)
    const options = { trace, isTiered: recovery.hasBucket, replicas: plan.nodes.length }
    this.clients = new RecoveryClients(this.applications, this.draw, options)
  }

  get counts(): RunReport['counts'] {
    const acked = this.clients.sent.filter(({ ackedMs }) => ackedMs !== undefined).length
    const incarnations = this.site.nodes.reduce((sum, node) => sum + node.incarnations, 0)
    return { acked, failed: 0, unknown: this.clients.sent.length - acked, valuesRead: this.valuesRead, incarnations }
  }

  async run(): Promise<void> {
    const { site, clients, survivor, others, applications } = this
    await this.act('starts the cluster', site.nodes, (node) => node.spawn())
    await this.converge()
    await this.settle(
      'liveness',
      applications.run(() => clients.createTopics()),
    )
    const writing = applications.run(() => clients.run())
    await this.pass(this.draw.between(S, 3 * S))
    await this.loseMajority()
    const lostMs = applications.wallMs()
    const plan = await this.plan()
    await this.recover()
    for (const { id } of others) if (!this.recovery.wiped.includes(id)) site.former.add(id)
    await this.startSurvivor()
    await this.checkSurvivor(plan, lostMs)
    await this.returnFormerNodes()
    await this.converge()
    const resumedMs = applications.wallMs()
    await this.deps.driver.waitUntil('applications-continue', () => this.whoWaits(resumedMs))
    clients.stopWriting()
    await this.settle('applications-continue', writing)
    await this.converge()
    for (const record of clients.sent) if ((record.ackedMs ?? 0) > resumedMs) this.required.add(record)
    await this.act('loses the survivor too', [survivor], (node) => node.end({ how: 'killed' }))
    await this.checkRecords()
  }

  private async loseMajority(): Promise<void> {
    const { site, survivor, others, clients, applications } = this
    const { staleness, staleUs, hasBucket, wiped } = this.recovery
    await this.act(`the survivor becomes stale: ${staleness}`, [survivor], (node) => {
      if (staleness === 'isolated') site.isolate(node)
      else if (staleness === 'metadata') site.stalled.add(node.id)
      else if (staleness !== 'none') node.end({ how: staleness })
    })
    void applications.run(() => clients.createLateTopic())
    await this.pass(staleUs + this.draw.between(0, S / 10))
    const isStale = staleness !== 'none' && staleUs >= 2 * S
    if (isStale && (staleness === 'isolated' ? hasBucket : this.draw.chance(40))) await this.expectRefusal()
    await this.act('the majority is lost', others, (node) => node.end({ how: this.draw.pick(['killed', 'power-cut']) }))
    this.deps.network.healAll()
    const empty = others.filter(({ id }) => wiped.includes(id))
    await this.act('starts with an empty disk', empty, (node) => this.replaceDisk(node))
    await this.pass(this.draw.between(0, S))
    await this.act('stops the survivor', [survivor], (node) => node.end({ how: 'killed' }))
    site.stalled.clear()
    // The command refuses while a node is starting.
    if (empty.length > 0) await this.pass(S)
  }

  /** Tries a recovery while the majority runs. It is either reachable, or cut off but renewing its lease. */
  private async expectRefusal(): Promise<void> {
    await this.act('stops the survivor', [this.survivor], (node) => node.end({ how: 'killed' }))
    const { outcome } = this.site.recover(this.survivor, ACCEPT)
    const result = await this.settle('recovery-ends', outcome.catch(String))
    assertInvariant(/is running|renews its lease/.test(`${result}`), 'running-majority-refuses', () => `${result}`)
    this.paths['lease refuses recovery'] += Number(result?.includes('lease'))
  }

  private async dryRun(): Promise<PrintedPlan> {
    const plans: PrintedPlan[] = []
    const confirm = async (plan: PrintedPlan): Promise<void> => void plans.push(plan)
    await this.settle('recovery-ends', this.site.recover(this.survivor, { ...ACCEPT, dryRun: true, confirm }).outcome)
    this.deps.trace.add('recover', JSON.stringify(plans[0]))
    return plans[0] as PrintedPlan
  }

  /** Gets the plan, and notes which records the recovered cluster must have. */
  private async plan(): Promise<PrintedPlan> {
    const { survivor, clients } = this
    const { rottenTopic } = this.recovery
    // A dry run replays the journal, so that the segments have all records.
    let plan = await this.dryRun()
    const stored = this.recordsOn(survivor)
    const segments = rottenTopic === null ? [] : segmentPaths(survivor, rottenTopic)
    if (segments.length > 0) {
      survivor.machine.storage.corrupt(this.draw.pick(segments), 'flipped')
      plan = await this.dryRun()
    }
    for (const record of stored) if (!isGivenUp(plan, record)) this.required.add(record)
    for (const record of clients.sent)
      if (record.commits === undefined && this.isPromised(plan, record.ackedMs, record)) this.required.add(record)
    // The survivor may have stored a topic's creation without having created its logs, and a stale one may lack what
    // the bucket has.
    const isExpected = (text: string): boolean =>
      text.startsWith(LATE_TOPIC) ||
      text.startsWith('__') ||
      text.startsWith(`${rottenTopic}-`) ||
      (this.recovery.staleness !== 'none' && text.includes('restore point'))
    const lost = plan.damage.find((text) => !isExpected(text))
    this.paths['restore point is newer'] += Number(plan.damage.some((text) => text.includes('restore point')))
    assertInvariant(lost === undefined, 'plan-is-true', () => `${lost}`)
    this.paths['batch is unreadable'] += Number(plan.damage.some((text) => text.endsWith('are unreadable')))
    this.paths['survivor is behind'] += Number(plan.partitions.some(({ state }) => state === 'behind'))
    this.paths['topic is only on the disk'] += Number(plan.notes.some((text) => text.includes('is newer than')))
    this.paths['log continues after the bucket'] += Number(plan.notes.some((text) => text.includes('continues after')))
    return plan
  }

  /** Whether the plan says that the survivor has what was acknowledged at this time, in one partition or in all. */
  private isPromised(
    plan: PrintedPlan,
    ackedMs: number | undefined,
    { topic, partition }: { readonly topic: string; readonly partition?: number },
  ): boolean {
    const rows = plan.partitions.filter((row) => row.topic === topic && row.partition === (partition ?? row.partition))
    const untilMs = this.recovery.staleness === 'none' ? Infinity : (plan.inSyncAt ?? 0)
    return (
      ackedMs !== undefined && ackedMs < untilMs && rows.length > 0 && rows.every(({ state }) => state === 'in-sync')
    )
  }

  private async recover(): Promise<void> {
    const { site, survivor, draw } = this
    const hasFile = (name: string): boolean => survivor.machine.storage.files.some((path) => path.includes(name))
    const confirm = async (plan: PrintedPlan): Promise<void> => {
      for (const record of this.required) if (isBeyondDamage(plan, record)) this.required.delete(record)
    }
    for (let left = this.recovery.interruptions; ; left--) {
      const command = site.recover(survivor, { ...ACCEPT, confirm })
      if (left === 0) return void (await this.settle('recovery-ends', command.outcome))
      let isOver = false
      const ended = command.outcome.finally(() => (isOver = true))
      // Most power cuts should hit the few milliseconds in which the command writes.
      const isDue = (): boolean => isOver || hasFile('recovery.json')
      if (draw.chance(80)) while (!isDue()) await this.pass(2_000)
      await this.pass(draw.between(0, 40_000))
      if (isOver) return void (await ended)
      await this.act('power cut during the recovery', [survivor], () => command.cutPower())
      const isCommitted = survivor.machine.storage.files.some((path) => path.endsWith('/recovery.json'))
      if (!isCommitted && this.hasNewIdentity()) return
      if (isCommitted && draw.chance(50)) return void this.paths['node completes recovery']++
    }
  }

  private hasNewIdentity(): boolean {
    const { storage } = this.survivor.machine
    const buffer = Buffer.alloc(4096)
    const length = storage.peek('/data/__cluster_metadata/quorum-identity.json', 0, buffer)
    return buffer.toString('latin1', 0, length).includes('"raft-')
  }

  private async startSurvivor(): Promise<void> {
    const { survivor, draw } = this
    await this.act('starts the survivor', [survivor], (node) => node.spawn())
    if (draw.chance(70)) return
    await this.pass(draw.between(S / 2, S))
    await this.act('power cut at the first start', [survivor], (node) => node.end({ how: 'power-cut' }))
    await this.act('starts the survivor', [survivor], (node) => node.spawn())
  }

  /** The survivor must serve its records and offsets without any other node. */
  private async checkSurvivor(plan: PrintedPlan, lostMs: number): Promise<void> {
    const { clients } = this
    const committed = await this.checkRecords()
    // The plan says nothing about the new cluster's transactions, which can commit during the read.
    const hasOutcome = ({ ackedMs = Infinity }: Sent): boolean =>
      ackedMs <= lostMs &&
      ['transfers', TRANSACTION_STATE_TOPIC].every((topic) => this.isPromised(plan, ackedMs, { topic }))
    const undone = clients.sent.find(
      (record) => record.commits === true && hasOutcome(record) && !committed.has(record.value),
    )
    assertInvariant(
      undone === undefined,
      'plan-is-true',
      () => `the committed ${JSON.stringify(undone)} is not readable`,
    )
    if (this.recovery.wiped.length === 0) {
      // The applications need time to find the new cluster.
      await this.pass(5 * S)
      const early = clients.sent.find(({ ackedMs = 0 }) => ackedMs > lostMs)
      assertInvariant(early === undefined, 'one-copy-is-not-enough', () => `${JSON.stringify(early)} was acknowledged`)
    }
    const promised = clients.commits.filter(
      ({ ackedMs }) => ackedMs <= lostMs && this.isPromised(plan, ackedMs, { topic: OFFSETS_TOPIC }),
    )
    if (promised.length === 0) return
    const offsets = await this.command(({ admin }) => admin.groups.offsets(GROUP))
    const undid = promised.find(
      ({ partition, offset }) => (offsets.find((row) => row.partition === partition)?.offset ?? -1) < offset,
    )
    assertInvariant(
      undid === undefined,
      'plan-is-true',
      () => `${JSON.stringify(undid)} is above ${JSON.stringify(offsets)}`,
    )
  }

  /** Starts the former nodes with their data, often cut off from the survivor at first. Then replaces their disks. */
  private async returnFormerNodes(): Promise<void> {
    const { site, survivor, deps } = this
    const former = this.others.filter(({ id }) => site.former.has(id))
    const isCutOff = former.length === this.others.length && this.draw.chance(50)
    // Keep the applications away, because a former majority that runs accepts their writes.
    for (const { machine } of former)
      for (const host of ['applications', 'operator']) deps.network.cut(host, machine.host)
    const before = former.map((node) =>
      this.recordsOn(node).filter(({ topic, ackedMs }) => topic !== 'tiered' && ackedMs !== undefined),
    )
    if (isCutOff) site.isolate(survivor)
    await this.act('returns with its data', former, (node) => node.spawn())
    if (isCutOff) await this.pass(4 * S)
    this.paths['former majority runs'] += Number(former.some(({ isReady }) => isReady))
    for (const { machine } of former) {
      deps.network.heal(machine.host, survivor.machine.host)
      deps.network.heal(survivor.machine.host, machine.host)
    }
    await deps.driver.waitUntil(
      'former-nodes-stop',
      () => (former.some(({ incarnation }) => incarnation !== null) ? 'a former node is still running' : null),
      15 * S,
    )
    for (const [at, node] of former.entries()) {
      const after = new Set(this.recordsOn(node))
      const lost = before[at]?.find((record) => !after.has(record))
      assertInvariant(lost === undefined, 'former-nodes-lose-nothing', () => `node ${node.id} lost ${lost?.value}`)
    }
    site.former.clear()
    deps.network.healAll()
    await this.act('starts with an empty disk', former, (node) => this.replaceDisk(node))
  }

  private whoWaits(sinceMs: number): string | null {
    const { sent, commits } = this.clients
    const recent = sent.filter(({ ackedMs = 0 }) => ackedMs > sinceMs)
    if (!recent.some((record) => record.commits === undefined)) return 'no record is acknowledged'
    if (!recent.some((record) => record.commits === true)) return 'no transaction commits'
    return commits.some(({ ackedMs }) => ackedMs > sinceMs) ? null : 'the group commits nothing'
  }

  /** Checks the records of all topics, and returns the values that `read_committed` shows. */
  private async checkRecords(): Promise<ReadonlyMap<string, unknown>> {
    const { sent } = this.clients
    const [all, committed] = await this.command(async (client) => {
      const topics = (await client.admin.listTopics()).map(({ name }) => name).filter((name) => !name.startsWith('__'))
      return [await readAll(client, topics, false), await readAll(client, ['transfers'], true)] as const
    })
    this.valuesRead += all.size
    const lost = [...this.required].find(({ value }) => !all.has(value))
    assertInvariant(lost === undefined, 'survivor-loses-nothing', () => `${JSON.stringify(lost)} is missing`)
    const values = new Map<string, string>()
    for (const record of sent) {
      const found = all.get(record.value) ?? []
      const place = `${record.topic}-${record.partition}@${record.offset}`
      const isUnique = record.offset === undefined || !values.has(place)
      assertInvariant(isUnique, 'offsets-are-not-reused', () => `${place} had ${values.get(place)} and ${record.value}`)
      values.set(place, record.value)
      const isInPlace =
        found.length === 0 || record.offset === undefined || found.some(({ offset }) => offset === record.offset)
      assertInvariant(isInPlace, 'survivor-loses-nothing', () => `${JSON.stringify(record)} has moved`)
      const isAborted = record.commits === false && committed.has(record.value)
      assertInvariant(!isAborted, 'aborted-stays-aborted', () => `${JSON.stringify(record)} is committed`)
    }
    return committed
  }

  private recordsOn(node: SimNode): readonly Sent[] {
    const { sent } = this.clients
    const topics = [...new Set(sent.map(({ topic }) => topic))]
    const segments = new Map(topics.map((topic) => [topic, this.site.segmentsOf(node, topic)]))
    return sent.filter(({ topic, value }) => segments.get(topic)?.includes(value) === true)
  }

  private replaceDisk(node: SimNode): void {
    node.machine.storage.wipe()
    node.spawn()
  }

  /** Repeats `work` in a new process until it succeeds. */
  private async command<T>(work: (client: Client) => Promise<T>): Promise<T> {
    const process = this.machines.process('operator', `command.${++this.commands}`)
    const trace = (text: string): void => this.deps.trace.add('operator', text)
    const result = await this.settle(
      'recovered-is-readable',
      process.run(() => retry(process, trace, () => work(process.client(TIMEOUTS)))),
    )
    process.kill()
    return result
  }

  private async settle<T>(invariant: string, work: Promise<T>): Promise<T> {
    const { driver } = this.deps
    const results: T[] = []
    work.then(
      (result) => results.push(result),
      (error: unknown) => driver.fail(new Violation(invariant, errorStack(error))),
    )
    await driver.waitUntil(invariant, () => (results.length > 0 ? null : 'it has not completed'))
    return results[0] as T
  }

  private async act(description: string, nodes: readonly SimNode[], change: (node: SimNode) => void): Promise<void> {
    if (nodes.length > 0) this.deps.trace.add('nemesis', `${nodes.map(({ id }) => id).join()}: ${description}`)
    this.deps.driver.after(0, () => nodes.forEach((node) => change(node)))
    await this.pass(1)
  }

  private converge(): Promise<void> {
    return this.deps.driver.waitUntil('liveness', () => whyNotConverged(this.site.nodes, []))
  }

  private pass(us: number): Promise<void> {
    return this.deps.driver.drive(this.deps.schedule.nowUs + us)
  }
}
