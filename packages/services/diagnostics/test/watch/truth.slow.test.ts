// Compares what the overview says with what the test has done to the cluster. The watch runs in real time, because the
// time for which it may be wrong is what is tested.
import { rejects } from 'node:assert/strict'
import { setTimeout as sleep } from 'node:timers/promises'
import { Draw } from '@millrace/base'
import { createClient, type GroupConsumer } from '@millrace/client'
import { SeededRandom } from '@millrace/runtime'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, inject, it, vi } from 'vitest'
import { buildOverview, type ClusterSnapshot, ClusterWatch } from '../../src/index.ts'
import { nodeEndpoints } from '../node-endpoints.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const NODES = [1, 2, 3]
const RECORDS = 10
/** How long the overview may still say "healthy" or "available" after a fault. */
const MAX_WRONG_MS = 15_000
/** How long it may take to name a fault, or to find a repaired cluster healthy. */
const SETTLE_MS = 90_000

/** The ways to consume. `check` throws for the bad record. */
const CONSUMERS: Readonly<Record<string, (consumer: GroupConsumer, check: (offset: number) => void) => Promise<void>>> =
  {
    run: (consumer, check) => consumer.run(({ offset }) => check(offset)),
    runBatches: (consumer, check) =>
      consumer.runBatches(({ records }) => records.forEach(({ offset }) => check(offset))),
    loop: async (consumer, check) => {
      for await (const { offset } of consumer) check(offset)
    },
  }

function shuffled<T>(draw: Draw, items: readonly T[]): readonly T[] {
  return items
    .map((item) => ({ item, rank: draw.between(0, 1e6) }))
    .toSorted((a, b) => a.rank - b.rank)
    .map(({ item }) => item)
}

/** A cluster, a console that watches it, and the truth about both. */
class Trial implements AsyncDisposable {
  readonly lies = new Set<string>()
  private readonly cluster: TestCluster
  private readonly draw: Draw
  private console: ReturnType<Trial['startConsole']>
  private readonly dead = new Set<number>()
  private failed: { readonly group: string; readonly bad: number } | null = null
  /** Since when the cluster has not been healthy, or null. */
  private faultMs: number | null = null
  private groups = 0
  /** A group that has unread records and no members. */
  private abandoned: string | null = null
  /** A topic with unread records to which the members of its group no longer subscribe. */
  private dropped: { readonly group: string; readonly topic: string } | null = null
  private readonly running = new Map<string, GroupConsumer>()

  constructor(cluster: TestCluster, draw: Draw) {
    this.cluster = cluster
    this.draw = draw
    this.console = this.startConsole()
  }

  private startConsole() {
    const client = createClient(this.cluster.connection)
    const watch = new ClusterWatch({ client, nodes: nodeEndpoints(this.cluster) })
    watch.start()
    return { client, watch }
  }

  async restartConsole(): Promise<void> {
    await this[Symbol.asyncDispose]()
    this.console = this.startConsole()
  }

  kill(count: number): void {
    for (const id of shuffled(this.draw, NODES).slice(0, count)) {
      this.cluster.kill(id)
      this.dead.add(id)
    }
    this.faultMs ??= Date.now()
  }

  /** Runs a new group twice, as a supervisor would. */
  async failConsumer(kind: string): Promise<void> {
    const failed = { group: `${kind}-${this.groups++}`, bad: this.draw.between(1, RECORDS - 2) }
    for (const _ of [1, 2]) await rejects(this.consume(failed, kind), /bad record/)
    this.failed = failed
    this.faultMs ??= Date.now()
  }

  private consume({ group, bad }: { readonly group: string; readonly bad: number }, kind: string): Promise<void> {
    const consumer = this.cluster.client.consumer({ group, topics: ['orders'], from: 'earliest', until: 'end' })
    return (CONSUMERS[kind] as (typeof CONSUMERS)[string])(consumer, (offset) => {
      if (offset === bad) throw new RangeError('bad record')
    })
  }

  /** Stops a group that has read everything, and sends records that have waited for it while the console was down. */
  async abandonGroup(): Promise<void> {
    const group = (this.abandoned = `abandoned-${this.groups++}`)
    const consumer = await this.startConsumer(group, ['mails'])
    await consumer.close()
    await this.sendOld('mails')
    await this.restartConsole()
    this.faultMs ??= Date.now()
  }

  /** Deploys a version that no longer reads a topic, in which the old version has failed or left records unread. */
  async dropTopic(hasFailed: boolean): Promise<void> {
    const group = `deployed-${this.groups++}`
    if (hasFailed) await rejects(this.consume({ group, bad: 1 }, 'run'), /bad record/)
    else await (await this.startConsumer(group, ['audits', 'quiet'])).close()
    this.running.set(group, await this.startConsumer(group, ['quiet']))
    await this.sendOld('audits')
    this.dropped = { group, topic: hasFailed ? 'orders' : 'audits' }
    this.faultMs ??= Date.now()
  }

  private async startConsumer(group: string, topics: readonly string[]): Promise<GroupConsumer> {
    const { client } = this.cluster
    const consumer = client.consumer({ group, topics, from: 'earliest' })
    consumer.run(() => {}).catch((error: Error) => this.lies.add(`${group} fails: ${error.message}`))
    await this.cluster.stable(group, { members: 1 })
    const hasReadAll = async (): Promise<boolean> => {
      const { partitions } = await client.admin.groups.lag(group)
      return topics.every((name) => partitions.some(({ topic, lag }) => topic === name && lag === 0))
    }
    await vi.waitUntil(hasReadAll, { timeout: SETTLE_MS })
    return consumer
  }

  private async sendOld(topic: string): Promise<void> {
    await this.cluster.send(topic, [{ value: 'v', timestamp: Date.now() - 3_600_000 }])
  }

  async retireGroups(): Promise<void> {
    for (const [group, consumer] of this.running) {
      await consumer.close()
      await this.cluster.client.admin.groups.delete(group)
    }
    this.running.clear()
  }

  async moveCoordinator(): Promise<void> {
    const [{ coordinator } = { coordinator: { id: 1 } }] = await this.cluster.client.admin.groups.describe([
      this.failed?.group ?? '',
    ])
    await this.cluster.stop(coordinator.id)
    await this.cluster.start(coordinator.id)
    await this.cluster.inSync()
  }

  async repair(): Promise<void> {
    // The overview may find the cluster healthy before the repair has returned.
    this.faultMs = null
    await Promise.all([...this.dead].map((id) => this.cluster.start(id)))
    this.dead.clear()
    await this.cluster.inSync()
    if (this.failed !== null) await this.consume({ ...this.failed, bad: -1 }, 'run')
    this.failed = null
    if (this.abandoned !== null) await this.cluster.client.admin.groups.delete(this.abandoned)
    this.abandoned = null
    const { dropped } = this
    if (dropped !== null)
      await this.cluster.client.admin.groups.deleteOffsets(dropped.group, [{ topic: dropped.topic, partition: 0 }])
    this.dropped = null
  }

  /** Watches until a snapshot from after the last step shows the truth, and notes each lie on the way. */
  async settle(step: string): Promise<void> {
    const sinceMs = Date.now()
    for (let missing: string | null = 'a snapshot'; missing !== null; await sleep(200)) {
      const { watch } = this.console
      const { snapshot, problem } = watch
      watch.markViewed()
      if (Date.now() - sinceMs > SETTLE_MS) return void this.lies.add(`${step}: it does not show ${missing}`)
      if (snapshot === null) continue
      const { sentence } = buildOverview(snapshot, { nowMs: Date.now(), problem })
      const claimsAllWell = sentence.startsWith('Healthy') || (this.dead.size > 1 && sentence.includes('are available'))
      if (claimsAllWell && Date.now() - (this.faultMs ?? Infinity) > MAX_WRONG_MS)
        return void this.lies.add(`${step}: it says "${sentence}"`)
      const blamed = snapshot.findings.find(({ message }) => /(?:failed with \w+|its loop) at offset/.test(message))
      if (blamed !== undefined && this.failed !== null && blamed.subject?.offset !== this.failed.bad)
        return void this.lies.add(`${step}: the bad offset is ${this.failed.bad}, but it says "${blamed.message}"`)
      missing =
        this.dead.size === 0 && snapshot.takenMs < sinceMs ? 'a new snapshot' : this.findMissing(snapshot, sentence)
    }
  }

  private findMissing({ findings, brokers, topics }: ClusterSnapshot, sentence: string): string | null {
    const kinds = findings.map(({ kind }) => kind as string)
    const down = brokers.filter(({ isRunning }) => !isRunning).map(({ id }) => id)
    if (down.join() !== [...this.dead].toSorted((a, b) => a - b).join()) return `the dead brokers, but [${down.join()}]`
    const partitions = [...topics.values()].flatMap((topic) => topic.partitions)
    if (partitions.some(({ leader, isr }) => [leader ?? -1, ...isr].some((id) => this.dead.has(id))))
      return 'that the replicas of dead brokers are out of sync'
    if (
      this.dropped !== null &&
      (kinds.join() !== 'topic-unread' || findings[0]?.subject?.topic !== this.dropped.topic)
    )
      return `only that a topic has no subscriber, but "${sentence}"`
    if (this.abandoned !== null && !findings.some(({ subject }) => subject?.name === this.abandoned))
      return `that a group has no members, but "${sentence}"`
    if (
      this.dead.size > 1 &&
      !(kinds[0] === 'no-controller' && kinds.some((kind) => /no-leader|writes-refused/.test(kind)))
    )
      return `that writes fail, but [${kinds.join()}]`
    if (
      this.failed !== null &&
      !findings.some(({ kind, subject }) => kind === 'group-failed' && subject?.name === this.failed?.group)
    )
      return `that the group has stopped, but "${sentence}"`
    return this.faultMs !== null || sentence.startsWith('Healthy') ? null : `a healthy cluster, but "${sentence}"`
  }

  /** Notes the findings of a cluster that has been healthy since the last step. */
  checkQuiet(step: string): void {
    for (const { message } of this.console.watch.snapshot?.findings ?? [])
      this.lies.add(`${step}: it finds "${message}"`)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.console.watch.stop()
    await this.console.client.close({ timeoutMs: 0 })
  }
}

type Step = readonly [name: string, run: (trial: Trial) => Promise<void> | void]

const RESTART: Step = ['restart the console', (trial) => trial.restartConsole()]
const MOVE: Step = ['move the coordinator', (trial) => trial.moveCoordinator()]

/** Draws faults in a random order. Each is followed by what must not hide it, and by its repair. */
function drawFaults(draw: Draw): readonly (readonly Step[])[] {
  const failures = Object.keys(CONSUMERS).map((kind): readonly Step[] => [
    [`fail in ${kind}`, (trial) => trial.failConsumer(kind)],
    ...draw.pick([[MOVE, RESTART], [RESTART], [MOVE]]),
  ])
  const kills = [1, 2].map((count): readonly Step[] => [
    [`kill ${count} of 3 nodes`, (trial) => trial.kill(count)],
    ...draw.pick([[], [RESTART]]),
  ])
  const deployments = [true, false].map((hasFailed): readonly Step[] => [
    [`drop a topic ${hasFailed ? 'after a failure' : 'with lag'}`, (trial) => trial.dropTopic(hasFailed)],
    ...draw.pick([[], [RESTART]]),
  ])
  return shuffled(draw, [...failures, ...kills, ...deployments, [['abandon a group', (trial) => trial.abandonGroup()]]])
}

it.each(Array.from({ length: inject('depth') }, (_, at) => FIRST + at))(
  'the overview names each fault, soon stops calling the cluster healthy, and finds nothing after the repair, seed %i',
  { timeout: 900_000 },
  async (seed) => {
    const orders = { partitions: 1, records: Array.from({ length: RECORDS }, () => ({ value: 'v' })) }
    await using cluster = await createTestCluster({
      nodes: NODES.length,
      http: true,
      topics: { orders, mails: orders, audits: orders, quiet: orders },
    })
    const draw = new Draw(new SeededRandom(`truth ${seed}`))
    await using trial = new Trial(cluster, draw)
    await trial.settle('start')
    for (const steps of drawFaults(draw)) {
      const done: string[] = []
      for (const [name, run] of steps) {
        done.push(name)
        await run(trial)
        await trial.settle(done.join(', '))
      }
      await trial.repair()
      await trial.settle(`${done.join(', ')}, repair`)
      trial.checkQuiet(`${done.join(', ')}, repair`)
      await trial.retireGroups()
    }
    expect([...trial.lies]).toEqual([])
  },
)
