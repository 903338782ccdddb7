import { baseName, Draw, type World } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { erasureProgress, erasuresIn } from '@millrace/metadata'
import { type Incarnation, SimBucket, SimClock } from '@millrace/sim-world'
import { ERASED_TOPIC, type ErasuresPlan } from '../../workload/erasures/plan.ts'
import { ErasingPrograms } from '../../workload/erasures/programs.ts'
import { Machines } from '../../workload/machines.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { errorStack } from '../cluster/exits.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import { hostOf } from '../plan/action.ts'
import type { Plan } from '../plan/plan.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'

const POLL_US = 20_000
const OPERATOR_US = 500_000
const MAX_SKEW_MS = 30_000
const CHUNK_BYTES = 65_536
/** Chunks overlap, so that one of them has the whole value. */
const OVERLAP_BYTES = 16
const POINT_TIME = /-(\d+)-[0-9a-f]+\.point$/
const BLOCKING_COPY = /^an erasure waits .*(?:no erased log owns|this may be a partition).*\) (\/[^"]+)"/

/**
 * Erases keys while the plan's faults hit the cluster. All disks are searched at each receipt, and a node's disks again
 * when it starts. At the end, every erasure must expire, and the bucket is searched too.
 */
export class ErasuresRun implements ScenarioRun {
  readonly hasOperator = true
  readonly paths = { 'erasure finished during faults': 0, "erasure waited for an operator's copy": 0 }
  readonly #plan: Plan
  readonly #deps: ScenarioDeps
  readonly #bucket: SimBucket
  readonly #process: ClientProcess
  readonly #programs: ErasingPrograms
  readonly #working: Promise<void>
  readonly #chunk = new Uint8Array(CHUNK_BYTES + OVERLAP_BYTES)
  /**
   * The nodes whose disks may come back from a backup, or from outside the cluster. A disk that was not mounted is
   * outside too, because its node cannot tell that from a replacement. They must only become clean.
   */
  readonly #returning: ReadonlySet<number>

  constructor(plan: Plan, erasures: ErasuresPlan, deps: ScenarioDeps) {
    const { schedule, network, random, trace } = deps
    const bootstrap = plan.nodes.filter(({ broker }) => broker).map(({ id }) => ({ host: hostOf(id), port: 9092 }))
    const env = { schedule, network, random: random.fork('erasures') }
    const epochMs = new SimClock({ nowUs: 0 }).wallMs()
    const machines = new Machines({ env, bootstrap, epochMs, trace: (who, text) => trace.add(who, text) }, 2_000)
    this.#plan = plan
    this.#deps = deps
    this.#bucket = new SimBucket({ schedule, random: random.fork('bucket'), pageEntries: 1_000, changing: () => {} })
    this.#process = machines.process('eraser', 'eraser')
    const draw = new Draw(env.random.fork('programs'))
    const log = (text: string): void => trace.add('eraser', text)
    this.#programs = new ErasingPrograms({ plan: erasures, process: this.#process, draw, trace: log })
    this.#working = this.#process.run(() => this.#programs.run())
    this.#returning = new Set(
      plan.acts.flatMap((act) =>
        act.kind === 'restore' || act.kind === 'unmount' || act.kind === 'remove-broker' ? [act.node] : [],
      ),
    )
    this.#watchReceipts()
  }

  spawned(node: SimNode, incarnation: Incarnation, world: World): World {
    this.#check(node)
    return { ...world, openObjectStore: () => this.#bucket.store(incarnation) }
  }

  /** Does what the message says about a copy of a partition that holds back the receipt. */
  line({ id, machine: { storage } }: SimNode, text: string): void {
    const path = BLOCKING_COPY.exec(text)?.[1]
    if (path === undefined) return
    const { driver, trace } = this.#deps
    const name = baseName(path)
    driver.after(OPERATOR_US, () => {
      if (!storage.foreignFiles.some((file) => file.startsWith(`${path}/`))) return
      const isMovable = name.startsWith(ERASED_TOPIC) && !path.includes('/stray/')
      const isMoved = isMovable && storage.addForeign(path.replace(name, `stray/${name}`), path)
      storage.removeForeign(path)
      trace.add('operator', `${isMoved ? 'moves to stray/' : 'deletes'} ${path} on ${hostOf(id)}`)
      this.paths["erasure waited for an operator's copy"]++
    })
  }

  async run(): Promise<void> {
    this.#programs.isCalm = true
  }

  /** A broker that stays down holds back every receipt. */
  async afterRecovery(): Promise<void> {
    const { driver, cluster, invariants } = this.#deps
    const { ledger } = this.#programs
    await this.#complete('clients-come-to-an-end', () => this.#working)
    await driver.waitUntil('erasures-finish', () => {
      const unfinished = erasuresIn(invariants.image, 'logs', 'tiers', 'backup')
      const [first] = [...unfinished, ...(this.#isExpiryDelayed ? [] : erasuresIn(invariants.image, 'done'))]
      return first
        ? `erasure ${first[0]}: ${JSON.stringify(invariants.image.table('erasureProgress').get(first[0]))}`
        : null
    })
    for (const id of ledger.erasures.keys()) ledger.finished(id)
    await driver.waitUntil('transactions-end', () => invariants.openTransaction())
    const isLossless =
      this.#plan.properties['flush.mode'] === 'fsync' && !this.#plan.acts.some(({ kind }) => kind === 'damage')
    ledger.check(await this.#complete('acked-is-readable', () => this.#programs.readAll()), isLossless)
    if (isLossless) await this.#complete('replicas-are-equal', () => this.#programs.compareReplicas())
    for (const node of cluster.nodes) this.#check(node)
    await driver.waitUntil('erased-is-gone', () => {
      const expired = ledger.valuesOf((id) => erasureProgress(invariants.image, id).stage === 'expired')
      const object = [...this.#bucket.objects].find(([, bytes]) => ledger.find(bytes, expired) !== undefined)
      if (object !== undefined) return `the bucket's ${object[0]} has ${ledger.find(object[1], expired)}`
      return cluster.nodes.map((node) => this.#search(node)).find((found) => found !== null) ?? null
    })
    driver.after(0, () => this.#process.kill())
  }

  /** After a jump of a clock, a broker lets nothing expire for an hour, or a restore point is dated in the future. */
  get #isExpiryDelayed(): boolean {
    const { cluster, schedule } = this.#deps
    const latestMs = new SimClock(schedule).wallMs() + MAX_SKEW_MS
    return (
      cluster.nodes.some(({ running }) => (running?.broker?.status().clock.uncertaintyMs ?? 0) > MAX_SKEW_MS) ||
      this.#bucket.objects.keys().some((key) => Number(POINT_TIME.exec(key)?.[1]) > latestMs)
    )
  }

  #watchReceipts(): void {
    const { driver, invariants, cluster } = this.#deps
    const finished = erasuresIn(invariants.image, 'done', 'expired').filter(([id]) =>
      this.#programs.ledger.finished(id),
    )
    if (finished.length > 0) for (const node of cluster.nodes) this.#check(node)
    if (!this.#programs.isCalm) this.paths['erasure finished during faults'] += finished.length
    driver.after(POLL_US, () => this.#watchReceipts())
  }

  #check(node: SimNode): void {
    const found = this.#returning.has(node.id) ? null : this.#search(node)
    if (found !== null) this.#deps.driver.fail(new Violation('erased-is-gone', `after the receipt, ${found}`))
  }

  #search({ id, machine: { storage } }: SimNode): string | null {
    const { ledger } = this.#programs
    if (!ledger.hasReceipts) return null
    // A node looks only at the directories in a log directory and in `stray/`. Deeper ones are the operator's backups.
    for (const path of [...storage.files, ...storage.foreignFiles.filter((file) => !file.includes('/backup/'))])
      for (let at = 0, read = Infinity; read > CHUNK_BYTES; at += CHUNK_BYTES) {
        read = storage.peek(path, at, this.#chunk)
        const value = ledger.find(this.#chunk.subarray(0, read))
        if (value !== undefined) return `${path} of ${hostOf(id)} has ${value}`
      }
    return null
  }

  async #complete<T>(invariant: string, work: () => Promise<T>): Promise<T> {
    const { driver } = this.#deps
    const results: T[] = []
    this.#process.run(work).then(
      (result) => results.push(result),
      (error: unknown) => driver.fail(new Violation(invariant, errorStack(error))),
    )
    await driver.waitUntil(invariant, () => (results.length > 0 ? null : `last error: ${this.#programs.failure}`))
    return results[0] as T
  }
}
