import { Draw, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { type Incarnation, SimBucket, SimClock } from '@millrace/sim-world'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { Machines } from '../../workload/machines.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { Applications } from '../../workload/restores/applications.ts'
import { type Acknowledged, Ledger, STEP_TOPICS } from '../../workload/restores/ledger.ts'
import { SiteOperator } from '../../workload/restores/site-operator.ts'
import type { SimEnv } from '../../workload/client.ts'
import { hostOf } from '../plan/action.ts'
import type { ScenarioRun, ScenarioDeps } from './scenario-run.ts'
import { errorStack } from '../cluster/exits.ts'
import { NewSite } from '../cluster/new-site.ts'
import type { Plan, RestoresPlan } from '../plan/plan.ts'
import type { SimNode } from '../cluster/sim-node.ts'

const S = 1_000_000

/** A restore point that the operator requested, and what had been acknowledged before and after that request. */
interface Backup {
  readonly takenAt: number
  readonly before: Acknowledged
  readonly after: Acknowledged
}

/** The bucket and backup that survive the loss of a cluster. */
interface LostCluster {
  readonly objects: ReadonlyMap<string, Uint8Array>
  readonly backup: Backup
  /** Whether to restore exactly `backup`, instead of the newest restore point. */
  readonly isExact: boolean
}

/** The clients of one cluster. */
interface Clients {
  readonly operator: SiteOperator
  readonly process: ClientProcess
  readonly applications: Applications
}

/**
 * Runs a cluster that takes restore points while its nodes and its bucket suffer faults. At a random moment the bucket
 * is copied, and a new cluster is restored from the copy, also under faults. The restored data must be consistent, and
 * the applications must be able to resume on the new cluster.
 */
export class RestoresRun implements ScenarioRun {
  readonly hasOperator = true
  readonly counts = { acked: 0, valuesRead: 0 }
  private readonly plan: Plan
  private readonly restores: RestoresPlan
  private readonly deps: ScenarioDeps
  private readonly draw: Draw
  private readonly ledger = new Ledger()
  private readonly bucket: SimBucket
  private readonly clients: Clients
  private readonly remains: Promise<LostCluster>
  /** The offset gaps in each log of the last restored cluster. */
  private gaps = 0

  constructor(plan: Plan, restores: RestoresPlan, deps: ScenarioDeps) {
    this.plan = plan
    this.restores = restores
    this.deps = deps
    this.draw = new Draw(deps.random.fork('restores'))
    this.bucket = this.newBucket(new Map())
    this.clients = this.newClients(deps)
    const { operator } = this.clients
    this.remains = operator.process.run(async () => {
      await operator.createTopics()
      return this.runUntilLoss(this.clients, this.bucket, restores.lossUs)
    })
  }

  spawned(_node: SimNode, incarnation: Incarnation, world: World): World {
    return { ...world, openObjectStore: () => this.bucket.store(incarnation) }
  }

  async run(): Promise<void> {
    const { clients } = this
    this.bucket.heal()
    let remains = await this.complete('restore-points-are-taken', clients, () => this.remains)
    await this.finish(clients)
    if (this.restores.isMistake) remains = await this.deleteTopics(remains)
    clients.operator.process.kill()
    for (const interruptions of this.restores.interruptions) remains = await this.restore(remains, interruptions)
  }

  /**
   * Runs the applications until the cluster is due to be lost, then copies the bucket to capture what would survive.
   * The cluster is not really stopped, because the final checks need it.
   */
  private async runUntilLoss(clients: Clients, bucket: SimBucket, lossUs: number): Promise<LostCluster> {
    const { operator, applications, process } = clients
    const { draw, ledger, deps } = this
    const leftMs = (): number => Math.max(0, Math.floor((lossUs - deps.schedule.nowUs) / 1_000))
    const writing = process.run(() => applications.run())
    await operator.process.sleep(draw.between(0, leftMs()))
    const before = ledger.acknowledged
    const backup = { before, takenAt: await operator.backUp(), after: ledger.acknowledged }
    await operator.process.sleep(leftMs())
    deps.trace.add('nemesis', 'keeps the bucket as it is now')
    const objects = new Map(bucket.objects)
    applications.stopWriting()
    await writing
    return { objects, backup, isExact: false }
  }

  private async deleteTopics({ backup }: LostCluster): Promise<LostCluster> {
    const { operator } = this.clients
    await this.complete('restore-points-are-taken', this.clients, async () => {
      for (const topic of STEP_TOPICS) await operator.deleteTopic(topic)
      await operator.process.sleep(4_000)
      await operator.backUp()
    })
    return { objects: new Map(this.bucket.objects), backup, isExact: true }
  }

  /**
   * Restores the backup into a new cluster and runs the applications on it. Returns the bucket and backup that would
   * survive if this cluster were lost too.
   */
  private async restore({ objects, backup, isExact }: LostCluster, interruptions: number): Promise<LostCluster> {
    const { deps, draw } = this
    const { driver, schedule } = deps
    const bucket = this.newBucket(objects)
    const site = new NewSite(this.plan, deps, bucket)
    const clients = this.newClients(site.env)
    const { operator } = clients
    await driver.waitUntil('liveness', () => (site.isReady ? null : 'the new nodes do not start'))
    for (let left = interruptions; left > 0; left--) driver.after(draw.between(3 * S, 9 * S), () => site.interrupt())
    driver.after(12 * S, () => site.heal())
    await this.complete('restore-ends', clients, () => operator.restore(isExact ? backup.takenAt : null))
    const gaps = await this.complete('restored-is-readable', clients, () => operator.countGaps())
    assertInvariant(gaps > this.gaps, 'restore-skips-lost-offsets', () => `a log has only ${gaps} gaps`)
    this.gaps = gaps
    const steps = await this.check(clients, backup.before)
    // One step may have been committed without being acknowledged yet.
    const maxSteps = isExact ? backup.after.steps + 1 : Infinity
    assertInvariant(
      steps <= maxSteps,
      'restore-is-of-its-time',
      () => `the point had at most ${maxSteps} steps, not ${steps}`,
    )
    const lossUs = schedule.nowUs + draw.between(S, 3 * S)
    const remains = await this.complete('applications-continue', clients, () =>
      this.runUntilLoss(clients, bucket, lossUs),
    )
    await this.finish(clients)
    operator.process.kill()
    site.destroy()
    return remains
  }

  private async finish(clients: Clients): Promise<void> {
    await this.complete('applications-continue', clients, () => clients.operator.awaitGroups())
    await this.check(clients, this.ledger.acknowledged)
    clients.process.kill()
  }

  /** Checks a cluster's content, and returns the number of application steps that it contains. */
  private async check(clients: Clients, required: Acknowledged): Promise<number> {
    const content = await this.complete('restored-is-readable', clients, () => clients.operator.read())
    this.ledger.rewindTo(content, required)
    this.counts.valuesRead += content.rows.length
    this.counts.acked = content.steps
    return content.steps
  }

  private async complete<T>(invariant: string, { operator }: Clients, work: () => Promise<T>): Promise<T> {
    const { driver } = this.deps
    const results: T[] = []
    operator.process.run(work).then(
      (result) => results.push(result),
      (error: unknown) => driver.fail(new Violation(invariant, errorStack(error))),
    )
    await driver.waitUntil(invariant, () => (results.length > 0 ? null : `it has not completed (${operator.failure})`))
    return results[0] as T
  }

  private newBucket(objects: LostCluster['objects']): SimBucket {
    const { schedule, random, trace } = this.deps
    const bucket = new SimBucket({
      schedule,
      random: random.fork('bucket'),
      pageEntries: this.draw.pick([20, 1_000]),
      changing: (key, bytes, by) => trace.add('bucket', `${by.name} ${bytes === null ? 'removes' : 'writes'} ${key}`),
    })
    bucket.faults = this.restores.bucket
    for (const [key, bytes] of objects) bucket.objects.set(key, bytes)
    return bucket
  }

  private newClients(env: SimEnv): Clients {
    const { ledger, draw, deps } = this
    const log = (who: string, text: string): void => deps.trace.add(who, text)
    const bootstrap = this.plan.nodes.filter(({ broker }) => broker).map(({ id }) => ({ host: hostOf(id), port: 9092 }))
    const machines = new Machines({ env, bootstrap, epochMs: new SimClock({ nowUs: 0 }).wallMs(), trace: log }, 2_000)
    const process = machines.process('applications', 'applications')
    return {
      operator: new SiteOperator(machines.process('operator', 'operator'), (text) => log('operator', text)),
      process,
      applications: new Applications({ process, ledger, draw, trace: (text) => log('applications', text) }),
    }
  }
}
