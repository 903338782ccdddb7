import { Draw, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { topicClosure } from '@millrace/metadata'
import { type Incarnation, SimBucket, SimClock } from '@millrace/sim-world'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { Machines } from '../../workload/machines.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { startGroups } from '../../workload/restores/applications.ts'
import { SiteOperator } from '../../workload/restores/site-operator.ts'
import { WriteLedger } from '../../workload/undeletes/ledger.ts'
import { GROUP_TOPICS, topicsUsedWith, Writers } from '../../workload/undeletes/writers.ts'
import { hostOf } from '../plan/action.ts'
import { errorStack } from '../cluster/exits.ts'
import type { Accident, Plan, UndeletesPlan } from '../plan/plan.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'
import type { SimNode } from '../cluster/sim-node.ts'

const S = 1_000_000
const LIMIT_US = 300 * S

/**
 * Deletes and undeletes topics while applications use them, and while faults hit the nodes, the bucket and the
 * commands.
 */
export class UndeletesRun implements ScenarioRun {
  readonly hasOperator = true
  readonly counts = { acked: 0, valuesRead: 0 }
  private readonly deps: ScenarioDeps
  private readonly topic: string
  private readonly draw: Draw
  private readonly ledger = new WriteLedger()
  private readonly brokers: readonly number[]
  private readonly bucket: SimBucket
  private readonly operator: SiteOperator
  private readonly applications: ClientProcess
  /** What the operator is doing now, or null after the last step. */
  private step: string | null = 'creates the topics'

  constructor(plan: Plan, { bucket, topic, accidents }: UndeletesPlan, deps: ScenarioDeps) {
    const { schedule, random, trace, driver } = deps
    this.deps = deps
    this.topic = topic
    this.draw = new Draw(random.fork('undeletes'))
    this.brokers = plan.nodes.filter(({ broker }) => broker).map(({ id }) => id)
    this.bucket = new SimBucket({ schedule, random: random.fork('bucket'), pageEntries: 1_000, changing: () => {} })
    this.bucket.faults = bucket
    const bootstrap = this.brokers.map((id) => ({ host: hostOf(id), port: 9092 }))
    const log = (who: string, text: string): void => trace.add(who, text)
    const machines = new Machines(
      { env: deps, bootstrap, epochMs: new SimClock({ nowUs: 0 }).wallMs(), trace: log },
      2_000,
    )
    this.applications = machines.process('applications', 'applications')
    this.operator = new SiteOperator(
      machines.process('operator', 'operator'),
      (text) => log('operator', text),
      topicsUsedWith(topic),
    )
    this.operator.process
      .run(() => this.operate(accidents))
      .catch((error: unknown) =>
        driver.fail(error instanceof Violation ? error : new Violation('undeletes-end', errorStack(error))),
      )
  }

  spawned(_node: SimNode, incarnation: Incarnation, world: World): World {
    return { ...world, openObjectStore: () => this.bucket.store(incarnation) }
  }

  async run(): Promise<void> {
    const { operator } = this
    this.bucket.heal()
    const why = (): string | null => this.step && `the operator ${this.step} (${operator.failure})`
    await this.deps.driver.waitUntil('undeletes-end', why, LIMIT_US)
    this.applications.kill()
    operator.process.kill()
  }

  private async operate(accidents: readonly Accident[]): Promise<void> {
    const { operator, applications: process, ledger, draw, topic } = this
    const trace = (text: string): void => this.deps.trace.add('applications', text)
    const writers = new Writers({ process, ledger, draw, trace })
    await operator.createTopics()
    const writing = process.run(() => {
      if (GROUP_TOPICS.includes(topic)) startGroups({ process, trace })
      return writers.run(topic)
    })
    await operator.process.sleep(2_000)
    for (const [number, accident] of accidents.entries()) {
      await this.deleteAndUndelete(accident, `idle-${number}`)
      await operator.process.sleep(draw.pick([0, 1_000]))
    }
    this.begin('waits for the applications')
    writers.stop()
    await writing
    await this.check()
    this.step = null
  }

  private async deleteAndUndelete(accident: Accident, group: string): Promise<void> {
    const { operator, ledger, topic } = this
    const { isSafe, isReused, absentMs, kill } = accident
    const { groups, shareGroups } = operator.client.admin
    let saved = ledger.acknowledged
    this.begin(`prepares ${JSON.stringify(accident)}`)
    const at = await operator.backUp()
    const topicId = this.deps.invariants.image.topicByName(topic)?.id as string
    // Set offsets for two idle groups after the backup, so that they are newer than the restore point.
    const idle = [
      [groups, group],
      [shareGroups, `${group}-queue`],
    ] as const
    const { latest: offset } = await operator.retry(() => operator.client.admin.offsets(topic, 0))
    for (const [calls, name] of idle)
      await operator.retry(() => calls.alterOffsets(name, [{ topic, partition: 0, offset }]))
    const absent = kill === 'before' ? this.draw.pick(this.brokers) : null
    // Limit the downtime: combined with other faults, this broker's absence can block the commands.
    if (absent !== null) this.kill(absent, { withinUs: 0, forUs: (this.brokers.length > 1 ? 20 : 1) * S })
    await this.delete(accident)
    if (isSafe) saved = ledger.acknowledged
    await operator.process.sleep(absentMs)
    if (isReused) await this.reuseName(group, offset + 7)
    await this.undelete(accident, { topicId, at })
    if (absent !== null) this.deps.cluster.bringBack(absent)
    if (!isSafe || isReused) ledger.writeOff(topic, saved)
    this.begin('reads the positions')
    for (const [calls, name] of idle) {
      const found = await operator.retry(async () => {
        const [first] = (await calls.offsets(name)).filter(({ partition }) => partition === 0)
        if (first === undefined && calls === shareGroups) throw new Error(`${name} has no state`)
        return first?.offset
      })
      assertInvariant(found === offset, 'positions-return', () => `${name} is at ${found} in ${topic}, not ${offset}`)
    }
  }

  private async delete({ isSafe, kill }: Accident): Promise<void> {
    const { operator, topic } = this
    const { admin } = operator.client
    this.begin(`deletes ${topic}`)
    if (kill === 'deletion')
      this.kill(Math.min(...this.brokers), {
        withinUs: this.draw.pick([S / 2, topic === 'plain' ? 7 * S : S]),
        forUs: 3 * S,
      })
    await operator.retry(async () => {
      // A failed deletion can leave the topic closed to writes for a while. Wait for it to reopen, because an immediate
      // retry would hide a bug that keeps it closed forever.
      if (topicClosure(this.deps.invariants.image, topic) !== null) throw new Error(`${topic} is still closed`)
      if (this.deps.invariants.image.topicByName(topic) === null) return
      if (!isSafe) return admin.deleteTopic(topic, { skipBackup: true })
      const { problem } = await admin.backUpAndDeleteTopic(topic)
      if (problem !== null) throw new Error(problem)
    })
  }

  /**
   * Creates a new topic with the deleted topic's name, so that the running producers write to the new topic. Also
   * commits an offset for it, and sometimes takes a restore point.
   */
  private async reuseName(group: string, offset: number): Promise<void> {
    const { operator, topic, draw } = this
    this.begin(`creates another ${topic}`)
    await operator.createTopics()
    await operator.retry(() => operator.client.admin.groups.alterOffsets(group, [{ topic, partition: 0, offset }]))
    await (draw.chance(50) ? operator.backUp() : operator.process.sleep(500))
  }

  private async undelete({ isSafe, isReused, kill }: Accident, old: { topicId: string; at: number }): Promise<void> {
    const { operator, draw, topic } = this
    const { image } = this.deps.invariants
    this.begin(`undeletes ${topic}`)
    if (kill === 'undelete') this.kill(draw.pick(this.brokers), { withinUs: draw.pick([S / 2, 2 * S]), forUs: 2 * S })
    const { admin } = operator.client
    const report = await operator.retry(async () => {
      const topicId = image.topicByName(topic)?.id
      if (topicId === old.topicId && topicClosure(image, topic) === null) return null
      if (topicId !== undefined && topicId !== old.topicId) await admin.deleteTopic({ topicId }, { skipBackup: true })
      return admin.undeleteTopic(topic, isReused ? { at: old.at } : {})
    })
    const isTrue = report === null || (report.isComplete === isSafe && report.topicId === old.topicId)
    assertInvariant(isTrue, 'report-is-true', () => JSON.stringify(report))
  }

  /** Checks the invariants. The scheduler may still be catching up, so only a persistent violation counts. */
  private async check(): Promise<void> {
    const { operator, ledger, counts } = this
    for (let triesLeft = 15; ; triesLeft--) {
      if (GROUP_TOPICS.includes(this.topic)) await operator.awaitGroups({ hasMarkers: true })
      const rows = await operator.retry(() => operator.readRows())
      counts.acked = ledger.acknowledged.size
      counts.valuesRead = rows.length
      try {
        return ledger.check(rows)
      } catch (error) {
        if (triesLeft === 0) throw error
        await operator.process.sleep(1_000)
      }
    }
  }

  private kill(id: number, { withinUs, forUs }: { readonly withinUs: number; readonly forUs: number }): void {
    const { driver, cluster } = this.deps
    driver.after(this.draw.between(0, withinUs), () => void cluster.kill(id, forUs))
  }

  private begin(step: string): void {
    this.deps.trace.add('operator', (this.step = step))
  }
}
