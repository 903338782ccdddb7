import { sum } from '@millrace/base'
import type { Admin } from '@millrace/client'
import { judgeStop, readStopEvidence, type StopCheck } from '@millrace/operations'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { demotedBrokers } from '../../invariants/demotion-checks.ts'
import { COMPACTED_TOPIC } from '../../workload/compacted/compacted-topic.ts'
import { isCommandFailure } from '../../workload/moving-operator.ts'
import type { SteadyWriter } from '../../workload/steady-writer.ts'
import { FOR_EVER_US, injectSickness } from '../faults/sickness.ts'
import { hostOf } from '../plan/action.ts'
import type { MaintenancePlan, MaintenanceStep } from '../plan/degraded.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import { disableAutoDemotion, SteadyLoad } from './steady-load.ts'

const S = 1_000_000
/** How long the controller keeps trying to remove a voter. */
const REMOVAL_TIMEOUT_US = 10 * S
/** After an action, the quorum and the partitions that worked before must work again within this time. */
const HARMLESS_US = 15 * S
/** How long the operator keeps asking whether a node can stop. */
const STOP_WAIT_US = 4 * S

/** An operator works on a cluster in which one node is degraded. Each action must be refused or harmless. */
export class MaintenanceRun implements ScenarioRun {
  readonly paths: Record<string, number> = {}
  private readonly plan: MaintenancePlan
  private readonly deps: ScenarioDeps
  private readonly load: SteadyLoad
  private readonly directoryIds = new Map<number, string>()
  private repair = (): void => undefined
  /** Until this time, the degraded node may lose the records that it has acknowledged with acks=1. */
  private crashedUntilUs = 0
  /** A voter removal that has timed out at the client can still take effect until this time. */
  private removalPendingUntilUs = 0

  constructor(plan: MaintenancePlan, deps: ScenarioDeps) {
    this.plan = plan
    this.deps = deps
    this.load = new SteadyLoad(deps)
  }

  get counts(): SteadyLoad['counts'] {
    return this.load.counts
  }

  async run(): Promise<void> {
    const { load, plan } = this
    await load.start(plan)
    for (const { id, running } of this.deps.cluster.nodes) {
      const self = running?.controller?.raft?.self
      if (self !== undefined) this.directoryIds.set(id, self.directoryId)
    }
    if (plan.steps.some(({ action }) => action === 'revertPolicy')) await this.writeDuplicateKeys()
    await this.degrade(load.nodeAt(0))
    for (const step of plan.steps) await this.perform(step)
    await this.restore()
    await load.checkRecords(({ broker, atUs }) => broker === load.nodeAt(0) && atUs < this.crashedUntilUs)
  }

  private async degrade(id: number): Promise<void> {
    const { load, deps } = this
    const { degradation, degradedMs } = this.plan
    const { storage } = deps.cluster.node(id).machine
    const stall = (affects: (path: string) => boolean): void => {
      storage.setPersistentFault({ affects, extraUs: Infinity })
      this.repair = () => storage.setPersistentFault(null)
    }
    const faults: Record<typeof degradation, () => unknown> = {
      stopped: () => deps.cluster.stop(id, FOR_EVER_US),
      behind: () => deps.cluster.stop(id, degradedMs * 1_000),
      killed: () => deps.cluster.kill(id, FOR_EVER_US),
      slow: () => (this.repair = injectSickness(deps, id, { kind: 'slow-disk', delayMs: 200 })),
      'stalled-disk': () => stall(() => true),
      'stalled-metadata-disk': () => stall((path) => path === storage.raftMirrors[0]?.path),
    }
    // A leader whose disk has stopped is replaced like one that has crashed.
    if (degradation === 'killed' || degradation === 'stalled-disk') this.crashedUntilUs = Infinity
    await load.inject(`${hostOf(id)} is degraded: ${degradation}`, faults[degradation])
    await load.pass(degradedMs * 1_000)
    // The node returns over a slow link, so it is still catching up when the operator begins.
    if (degradation === 'behind') this.repair = injectSickness(deps, id, { kind: 'slow-link', delayMs: 120 })
  }

  private async perform(step: MaintenanceStep): Promise<void> {
    const { load, paths } = this
    const { schedule, trace } = this.deps
    const working = load.writers.filter((writer) => writer.hasWrittenSince(schedule.nowUs - S / 2))
    const id = load.nodeAt(step.position)
    const writer = load.writers[step.topic] as SteadyWriter
    trace.add('operator', `${step.action}: node ${id}, ${writer.topic.name}`)
    const isDone = await (step.action === 'restart' ? this.restart(id, working) : this.change(step.action, id, writer))
    const outcome = `${step.action} ${isDone ? 'succeeds' : 'is refused'}`
    trace.add('operator', outcome)
    paths[outcome] = (paths[outcome] ?? 0) + 1
    await this.checkHarmless(working)
  }

  private async change(
    action: Exclude<MaintenanceStep['action'], 'restart'>,
    id: number,
    writer: SteadyWriter,
  ): Promise<boolean> {
    const { topic, replicas, leader } = writer.partition
    const reassign = (to: readonly number[] | null) => (admin: Admin) =>
      admin.reassign(topic, [{ partition: 0, replicas: to }])
    const setMinimum = (count: number) => (admin: Admin) =>
      admin.alterTopicConfigs(topic, { 'min.insync.replicas': String(count) })
    // The node becomes the preferred leader. If it is a new replica, it replaces the current leader.
    const target = [...new Set([id, ...replicas.filter((replica) => replica !== leader), ...replicas])].slice(
      0,
      writer.topic.positions.length,
    )
    switch (action) {
      case 'reassign':
        return this.attempt(reassign(target))
      case 'cancel':
        return this.attempt((admin) => reassign(target)(admin).then(() => reassign(null)(admin)))
      case 'elect':
        return this.attempt((admin) => admin.electLeaders('preferred'))
      case 'demote':
      case 'promote':
        return this.attempt((admin) => admin.health[action]([id]))
      case 'removeVoter':
      case 'addVoter':
        return this.directoryIds.has(id) && this.attempt((admin) => this.changeVoter(admin, action, id))
      case 'revertMinimum':
        await this.attempt(setMinimum(replicas.length))
        await this.load.pass(S)
        return this.insist(setMinimum(writer.topic.minInSync))
      default:
        return this.revertPolicy()
    }
  }

  private changeVoter({ quorum }: Admin, action: 'addVoter' | 'removeVoter', id: number): Promise<void> {
    const voter = { id, directoryId: this.directoryIds.get(id) as string }
    if (action === 'removeVoter')
      return quorum.removeVoter(voter).catch((error: unknown) => {
        this.removalPendingUntilUs = this.deps.schedule.nowUs + REMOVAL_TIMEOUT_US
        throw error
      })
    return quorum.addVoter({ ...voter, listeners: [{ name: 'CONTROLLER', host: hostOf(id), port: 9093 }] })
  }

  /** Restarts a node if can-stop allows it. The operator accepts only the partition outages that no waiting avoids. */
  private async restart(id: number, working: readonly SteadyWriter[]): Promise<boolean> {
    const { load } = this
    const { cluster, driver } = this.deps
    const node = cluster.node(id)
    // A node cannot start on a disk that has stalled.
    if (id === load.nodeAt(0) && this.plan.degradation.startsWith('stalled')) return false
    if (node.incarnation !== null) {
      const check = await this.askCanStop(id)
      if (check === null) return false
      await load.inject(`stop of ${hostOf(id)}`, () => cluster.stop(id, FOR_EVER_US))
      await driver.waitUntil('commands-end', () => (node.stopping ? `node ${id} has not stopped` : null))
      await this.checkHarmless(
        working.filter(({ topic }) => !check.partitions.some((down) => down.topic === topic.name)),
      )
    }
    await load.inject(`start of ${hostOf(id)}`, () => cluster.bringBack(id))
    if (id === load.nodeAt(0)) this.endCrash()
    await driver.waitUntil('liveness', () => (node.isReady ? null : `node ${id} is not ready`))
    return true
  }

  private async askCanStop(id: number): Promise<StopCheck | null> {
    const deadlineUs = this.deps.schedule.nowUs + STOP_WAIT_US
    while (this.deps.schedule.nowUs < deadlineUs) {
      const evidence = await this.load
        .command(({ admin }) => readStopEvidence(admin, [id]))
        .catch((error: unknown) => this.refused(error))
      const check = evidence && judgeStop(evidence, [id], { allowDowntime: true })
      if (check?.canStop === true && check.quorum === null) return check
      await this.load.pass(S / 2)
    }
    return null
  }

  private writeDuplicateKeys(): Promise<void> {
    const assignments = [[this.load.nodeAt(1), this.load.nodeAt(2)]]
    const configs = { 'segment.ms': '5', 'min.insync.replicas': '1' }
    return this.load.command(async (client, process) => {
      await client.admin.createTopic({ name: COMPACTED_TOPIC, assignments, configs })
      const producer = client.producer({ compression: 'none' })
      for (let at = 0; at < 5; at++) {
        await producer.send({ topic: COMPACTED_TOPIC, key: 'key', value: 'x'.repeat(5_000) })
        await process.sleep(10)
      }
    })
  }

  /** Turns compaction on by mistake, and off again while the throttled cleaner is at work. */
  private async revertPolicy(): Promise<boolean> {
    const setPolicy = (policy: string) => (admin: Admin) =>
      admin.alterTopicConfigs(COMPACTED_TOPIC, { 'cleanup.policy': policy })
    const storedBytes = (): number =>
      sum(
        this.deps.cluster.nodes
          .flatMap(({ running }) => [...(running?.broker?.inspection.replicas() ?? [])])
          .flatMap(({ topic, log }) =>
            topic === COMPACTED_TOPIC ? log.inspection.segments.map(({ size }) => size) : [],
          ),
      )
    await this.attempt(setPolicy('compact'))
    await this.load.pass(S)
    await this.insist(setPolicy('delete'))
    await this.load.pass(S / 2)
    const before = storedBytes()
    await this.load.pass(5 * S)
    assertInvariant(
      storedBytes() >= before,
      'revert-takes-effect',
      () => `compaction went on, from ${before} to ${storedBytes()} bytes`,
    )
    return true
  }

  private async checkHarmless(working: readonly SteadyWriter[]): Promise<void> {
    // A new value needs a commit of the quorum.
    const changes = { 'retention.ms': String(FOR_EVER_US + this.deps.schedule.nowUs) }
    await this.insist((admin) => admin.alterTopicConfigs('topic-0', changes))
    await this.load.awaitWrites('writes-continue', working, HARMLESS_US)
  }

  /** Repairs the degraded node, and undoes the demotions and voter changes. */
  private async restore(): Promise<void> {
    const { load } = this
    const { cluster, invariants } = this.deps
    await load.inject('the degraded node is repaired', () => {
      this.repair()
      cluster.heal([])
    })
    await load.pass(S)
    this.endCrash()
    const pendingUs = this.removalPendingUntilUs - this.deps.schedule.nowUs
    if (pendingUs > 0) await load.pass(pendingUs)
    await this.insist(async (admin) => {
      await disableAutoDemotion(admin)
      for (const { id } of demotedBrokers(invariants.image)) await admin.health.promote([id])
      const { voters } = await admin.quorum.describe()
      for (const id of this.directoryIds.keys())
        if (!voters.some((voter) => voter.id === id)) await this.changeVoter(admin, 'addVoter', id)
    })
    await load.awaitWrites('liveness', load.writers)
  }

  private endCrash(): void {
    this.crashedUntilUs = Math.min(this.crashedUntilUs, this.deps.schedule.nowUs)
  }

  /** Runs a command, and returns whether it has succeeded. */
  private async attempt(command: (admin: Admin) => Promise<unknown>): Promise<boolean> {
    return (
      (await this.load.command(({ admin }) => command(admin)).catch((error: unknown) => this.refused(error))) !== null
    )
  }

  /** Repeats a command that a working quorum must accept. */
  private async insist(command: (admin: Admin) => Promise<unknown>): Promise<true> {
    const { schedule } = this.deps
    const deadlineUs = schedule.nowUs + HARMLESS_US
    while (!(await this.attempt(command)))
      assertInvariant(
        schedule.nowUs < deadlineUs,
        'quorum-continues',
        () => `a change has failed for ${HARMLESS_US / S} s`,
      )
    return true
  }

  private refused(error: unknown): null {
    if (!isCommandFailure(error)) throw error
    this.deps.trace.add('operator', String(error))
    return null
  }
}
