import { Draw, type World } from '@millrace/base'
import { type BucketFault, type Incarnation, SimBucket, SimClock } from '@millrace/sim-world'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import type { Invariants } from '../../invariants/invariants.ts'
import { checkNoDuplicates, unfinishedWork } from '../../invariants/tiers/settled-tiers.ts'
import { TierChecks } from '../../invariants/tiers/tier-checks.ts'
import { Machines } from '../../workload/machines.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { TieredAdmin } from '../../workload/tiered/admin.ts'
import type { TieredPlan, TieredStep } from '../../workload/tiered/plan.ts'
import { TieredReader } from '../../workload/tiered/reader.ts'
import type { TieredContext } from '../../workload/tiered/context.ts'
import { TieredWriter } from '../../workload/tiered/writer.ts'
import type { SimEnv } from '../../workload/client.ts'
import type { Cluster } from '../cluster/cluster.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import { asViolation } from '../cluster/exits.ts'
import type { RunDriver } from '../run-driver.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { Trace } from '../trace.ts'

const S = 1_000_000
const CLOCK_TOLERANCE_MS = 60_000
/** A tolerance for rounding, because brokers compare their clocks in whole milliseconds. */
const ROUNDING_MS = 5
const CACHE_POLL_US = 300_000

export interface TieredDeps {
  readonly plan: TieredPlan
  readonly initialNodes: readonly { readonly wallOffsetMs: number }[]
  readonly env: SimEnv
  readonly cluster: Cluster
  readonly invariants: Invariants
  readonly driver: RunDriver
  readonly trace: Trace
}

/**
 * Runs a cluster with tiered storage. Programs write, replay and alter topics while faults hit the cluster and the
 * bucket. Afterwards, uploads and deletions must catch up, every record must be readable, and sweeps must leave no
 * unreferenced objects.
 */
export class TieredRun {
  readonly hasOperator = true
  readonly counts = { acked: 0, valuesRead: 0 }
  private readonly deps: TieredDeps
  private readonly draw: Draw
  private readonly bucket: SimBucket
  private readonly checks: TierChecks
  private readonly context: TieredContext
  private readonly admin: TieredAdmin
  private readonly writers: readonly TieredWriter[]
  private readonly readers: readonly TieredReader[]
  private readonly brokers: readonly SimNode[]
  private readonly caches = new CacheSizes(() => this.checks.count('chunk cached on disk'))
  private readonly nodeOf = new Map<Incarnation, number>()
  /** The names of the programs that have not ended. */
  private readonly running: string[] = []

  constructor(deps: TieredDeps) {
    const { plan, env, cluster, invariants, trace } = deps
    this.deps = deps
    this.draw = new Draw(env.random.fork('steps'))
    this.brokers = cluster.nodes.filter(({ machine }) => machine.config.broker)
    this.bucket = new SimBucket({
      schedule: env.schedule,
      random: env.random.fork('bucket'),
      pageEntries: this.draw.pick([5, 1_000]),
      changing: (key, bytes, by) => this.changing(key, bytes, by),
    })
    this.bucket.faults = plan.bucket
    this.checks = new TierChecks(this.bucket.objects, () => this.latestTimeMs())
    invariants.observer = this.checks
    const log = (who: string, text: string): void => trace.add(who, text)
    const bootstrap = this.brokers.map(({ machine }) => ({ host: machine.host, port: 9092 }))
    const machines = new Machines({ env, bootstrap, epochMs: new SimClock({ nowUs: 0 }).wallMs(), trace: log }, 2_000)
    const { checks, counts } = this
    const context = {
      plan,
      env,
      machines,
      brokers: this.brokers.map(({ id }) => id),
      checks,
      counts,
      isCalm: false,
      trace: log,
    }
    this.context = context
    this.admin = new TieredAdmin(context)
    this.writers = plan.topics.flatMap((topic) => [
      new TieredWriter(context, topic, 'idempotent'),
      ...(topic.isTransactional ? [new TieredWriter(context, topic, 'transactional')] : []),
    ])
    this.readers = [new TieredReader(context, 0), new TieredReader(context, 1)]
    this.start()
  }

  get paths(): Readonly<Record<string, number>> {
    const faults = Object.entries(this.bucket.counts).map(
      ([fault, count]) => [`bucket request ${fault}`, count] as const,
    )
    return { ...this.checks.paths, ...Object.fromEntries(faults) }
  }

  /** Called when a node's process starts. Returns the `World` that the process must use. */
  spawned(node: SimNode, incarnation: Incarnation, world: World): World {
    this.nodeOf.set(incarnation, node.id)
    this.caches.spawned(node)
    return { ...world, openObjectStore: () => this.bucket.store(incarnation) }
  }

  /** Runs the final phase. Call this after the plan's faults have ended. */
  async run(): Promise<void> {
    const { driver, cluster, invariants } = this.deps
    const { checks, readers } = this
    this.context.isCalm = true
    this.bucket.heal()
    await driver.waitUntil('liveness', () => this.unfinished() ?? whyNotConverged(cluster.nodes, []))
    await driver.waitUntil('transactions-end', () => invariants.openTransaction())
    const nowMs = this.admin.process.wallMs() - this.clockUncertaintyMs()
    await driver.waitUntil(
      'tiers-catch-up',
      () => checks.living.map((model) => unfinishedWork(model, nowMs)).find(Boolean) ?? null,
    )
    for (const reader of readers) this.launch('a reader', () => reader.readAll())
    await driver.waitUntil('acked-is-readable', () => readers.flatMap(({ behind }) => behind)[0] ?? this.unfinished())
    for (const writer of this.writers) writer.checkAcknowledged()
    for (const model of checks.all) checkNoDuplicates(model)
    await this.sweep()
    driver.after(0, () => this.admin.process.kill())
  }

  /**
   * Returns how far the time that brokers use for retention may lag behind the true time. If a node starts the run with
   * a clock that is behind, a new broker can adopt that wrong time, and then distrust the correct time for an hour.
   */
  private clockUncertaintyMs(): number {
    if (this.deps.initialNodes.every(({ wallOffsetMs }) => wallOffsetMs >= -CLOCK_TOLERANCE_MS)) return 0
    return Math.max(...this.brokers.map(({ running }) => running?.broker?.status().clock.uncertaintyMs ?? 0))
  }

  /**
   * Returns the latest time on any broker's clock. A clock that is off by more than `CLOCK_TOLERANCE_MS` counts as
   * showing the true time.
   */
  private latestTimeMs(): number {
    const trueMs = new SimClock(this.deps.env.schedule).wallMs()
    const times = this.brokers.map(({ machine }) => machine.clock.wallMs())
    const plausible = times.filter((timeMs) => Math.abs(timeMs - trueMs) <= CLOCK_TOLERANCE_MS)
    return Math.max(...plausible, plausible.length < times.length ? trueMs + ROUNDING_MS : 0)
  }

  private start(): void {
    const { plan, driver } = this.deps
    for (const topic of plan.topics) void this.admin.process.run(() => this.admin.maintain(topic))
    for (const writer of this.writers) this.launch(writer.process.name, () => writer.run(), writer.process)
    for (const reader of this.readers) this.launch('a reader', () => reader.roam())
    for (const step of plan.steps) driver.after(step.atUs, () => this.step(step.do))
    this.watchCaches()
  }

  private step(what: TieredStep['do']): void {
    const { draw, context } = this
    if (context.isCalm) return
    if (!what.startsWith('bucket-')) return this.launch(what, () => this.admin.step(what))
    const nodes = draw.chance(50) ? context.brokers : [draw.pick(context.brokers)]
    const forUs = draw.around(1.5 * S)
    context.trace('nemesis', `${what} for node ${nodes.join(', ')} for ${forUs / S} s`)
    this.bucket.outage(what.slice('bucket-'.length) as BucketFault, forUs, (incarnation) =>
      nodes.includes(this.nodeOf.get(incarnation) ?? -1),
    )
  }

  private changing(key: string, bytes: Uint8Array | null, by: Incarnation): void {
    const node = this.nodeOf.get(by) ?? -1
    this.context.trace('bucket', `${by.name} ${bytes === null ? 'removes' : 'writes'} ${key}`)
    if (bytes === null) this.checks.removing(key, node)
    else this.checks.writing(key, node)
  }

  /**
   * Waits until delayed writes have reached the bucket and older restore points have expired. Then gives each broker
   * time for two sweeps, which delete unreferenced objects from the bucket.
   */
  private async sweep(): Promise<void> {
    const { driver, env } = this.deps
    await driver.drive(Math.max(env.schedule.nowUs, this.bucket.settledUs))
    const orphans = new Set(this.checks.orphans)
    const left = (): string | undefined => this.checks.orphans.find((key) => orphans.has(key))
    const rounds = (): number[] =>
      this.brokers.map(({ running }) => running?.broker?.status().tiering?.sweepRounds ?? 0)
    await driver.waitUntil('no-orphans', () => (left() === undefined ? null : this.keptByPoints()))
    const before = rounds()
    const haveSwept = (): boolean => rounds().every((count, at) => count >= (before[at] ?? 0) + 2)
    await driver.waitUntil('no-orphans', () => (left() === undefined || haveSwept() ? null : `${left()} is not swept`))
    assertInvariant(left() === undefined, 'no-orphans', () => `after two sweeps no manifest lists ${left()}`)
  }

  /** Describes something that a broker still keeps for a restore point, or returns null. */
  private keptByPoints(): string | null {
    for (const { running } of this.brokers) {
      const { tiering, context } = running?.broker ?? {}
      if (!tiering || !context) continue
      const { image, config } = context
      for (const [topicId, topic] of image.deletedTieredTopics)
        if (!tiering.protection.mayPurge(topicId)) return `restore points keep the deleted topic ${topic}`
      for (const { topic, topicId, partition } of image.partitionsOf(config.nodeId)) {
        const current = image.tierHead(topicId, partition)?.version ?? 0
        if (tiering.protection.keptHeads(topicId, partition).some(({ version }) => version < current))
          return `restore points keep an old head of ${topic}-${partition}`
      }
    }
    return null
  }

  private watchCaches(): void {
    for (const node of this.brokers) this.caches.check(node)
    this.deps.driver.after(CACHE_POLL_US, () => this.watchCaches())
  }

  private launch(name: string, work: () => Promise<void>, process: ClientProcess = this.admin.process): void {
    this.running.push(name)
    process.run(work).then(
      () => this.running.splice(this.running.indexOf(name), 1),
      (error: unknown) => this.deps.driver.fail(asViolation(error)),
    )
  }

  private unfinished(): string | null {
    return this.running.length === 0 ? null : `${this.running.join(', ')} does not finish`
  }
}

/**
 * Checks that the chunk caches on disk stay within their size limit. A restarted broker is exempt until it caches a new
 * chunk, because a power cut can bring deleted cache files back.
 */
class CacheSizes {
  private readonly inherited = new Map<SimNode, ReadonlySet<string>>()
  private readonly measured: () => void

  constructor(measured: () => void) {
    this.measured = measured
  }

  spawned(node: SimNode): void {
    this.inherited.set(node, new Set(listCacheFiles(node)))
  }

  check(node: SimNode): void {
    const files = listCacheFiles(node)
    if (node.incarnation === null || files.every((path) => this.inherited.get(node)?.has(path))) return
    const { storage, config } = node.machine
    const limit = Number(config.properties.get('remote.log.cache.bytes'))
    const buffer = new Uint8Array(limit + 1)
    const bytes = files.reduce((sum, path) => sum + storage.peek(path, 0, buffer), 0)
    assertInvariant(
      bytes <= limit,
      'cache-is-bounded',
      () => `n${node.id} has ${bytes} bytes in its cache of ${limit}: ${files.join(' ')}`,
    )
    this.measured()
  }
}

function listCacheFiles({ machine }: SimNode): readonly string[] {
  return machine.storage.files.filter((path) => path.includes('/remote-log-cache/'))
}
