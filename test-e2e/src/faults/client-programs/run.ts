import { appendFileSync } from 'node:fs'
import { join } from 'node:path'
import { Draw } from '@millrace/base'
import { checkHistory, checkLedger, type Operation, Violation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import type { Workload } from '../../../../packages/verify/sim/src/workload/types.ts'
import { LITTLE } from '../../../../packages/verify/sim/src/run/real-clients.ts'
import { drawPrograms, type ProgramPlan } from '../../../../packages/verify/sim/src/workload/programs/plan.ts'
import { createWorkload } from '../../../../packages/verify/sim/src/workload/workload.ts'
import type { ProcessCluster } from '../../harness/cluster/process-cluster.ts'
import { BrokerKills } from './broker-kills.ts'
import { RealNetwork } from './real-network.ts'
import { RealTime } from './real-time.ts'

/** With two replicas in sync, no kill of one broker can lose what was acknowledged. */
const SAFE = { replicas: 3, minInSync: 2 }
const TOPICS = [
  { name: 'topic-1', partitions: 3, ...SAFE },
  { name: 'topic-2', partitions: 2, ...SAFE },
]
const DRAWS = 8
/** After the last fault the programs continue for this time. By then the cluster and its clients have recovered, and the topic that was deleted exists again. */
const SETTLE_US = 30_000_000
/** Everything must complete within this time after the last kill: a producer may need two minutes for a record, and members a minute for what is left. */
const END_MS = 300_000

export interface RunOptions {
  readonly seed: number
  readonly forMs: number
  /** Takes an acknowledged record away from what was read at the end, which the checks must find. */
  readonly losesRecord: boolean
}

/** Random programs of the simulator, with the client's sockets, on a cluster of processes. */
export class ProgramRun {
  readonly plans: readonly ProgramPlan[]
  readonly kills: BrokerKills
  readonly storyFile: string
  acknowledged = 0
  private readonly options: RunOptions
  private readonly time: RealTime
  private readonly calmFromUs: number
  private readonly workload: Workload

  constructor(cluster: ProcessCluster, options: RunOptions) {
    const random = new SeededRandom(`client-programs/${options.seed}`)
    const { schedule } = (this.time = new RealTime(random.fork('time')))
    const horizonUs = options.forMs * 1_000
    this.options = options
    this.calmFromUs = schedule.nowUs + horizonUs
    this.storyFile = join(cluster.folder, 'programs.log')
    this.plans = drawMany(new Draw(random.fork('programs')), horizonUs)
    this.kills = new BrokerKills(cluster, new Draw(random.fork('kills')), (text) => this.tell('brokers', text))
    const bench = { schedule, network: new RealNetwork(schedule), random: random.fork('clients') }
    this.workload = createWorkload(bench, {
      bootstrap: cluster.nodes.map(({ port }) => ({ host: '127.0.0.1', port })),
      epochMs: Date.now(),
      clients: 1,
      topics: TOPICS,
      transactions: { producers: [true], rivals: false, copies: false, timeoutMs: 8_000 },
      calmFromUs: this.calmFromUs,
      rates: LITTLE,
      programs: this.plans,
      tell: (who, text) => this.tell(who, text),
      told: ({ kind, outcome, values }) => {
        if (kind === 'send' && outcome === 'ok') this.acknowledged += values.length
      },
    })
  }

  /** Runs the programs while brokers are killed, and returns what was wrong. */
  async run(): Promise<readonly Violation[]> {
    const failed = (error: unknown): void => this.time.fail(error)
    process.on('unhandledRejection', failed)
    try {
      await this.disturbed()
      await this.come('the programs', (done) => this.workload.quiesce(done))
      await this.come('the last readers', (done) => this.workload.readAll(done))
      return this.check()
    } catch (error) {
      this.tell('checks', String(error))
      if (error instanceof Violation) return [error]
      throw error
    } finally {
      process.off('unhandledRejection', failed)
      await this.kills.stop()
    }
  }

  /** The results that all clients received, by kind and outcome. */
  get counts(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>()
    for (const { kind, outcome, values } of this.workload.history) {
      const name = `${kind} ${outcome}`
      counts.set(name, (counts.get(name) ?? 0) + Math.max(1, values.length))
    }
    for (const [name, count] of Object.entries(this.workload.ledger?.pathCounts() ?? {})) counts.set(name, count)
    return counts
  }

  private async disturbed(): Promise<void> {
    const endMs = performance.now() + this.options.forMs
    this.workload.start()
    const killing = this.kills.until(endMs)
    let isOver = false
    killing.then(
      () => (isOver = true),
      (error: unknown) => this.time.fail(error),
    )
    await this.time.until(() => isOver)
    this.tell('brokers', 'all brokers run, and no more is killed')
    const { schedule } = this.time
    const settledUs = Math.max(schedule.nowUs, this.calmFromUs) + SETTLE_US
    await this.time.until(() => schedule.nowUs >= settledUs)
  }

  private async come(what: string, begin: (done: () => void) => void): Promise<void> {
    const limitMs = performance.now() + END_MS
    let isDone = false
    begin(() => (isDone = true))
    await this.time.until(() => isDone || performance.now() > limitMs)
    if (!isDone) throw new Violation('no-end', `${what} did not complete within ${END_MS / 1_000} seconds`)
  }

  private check(): readonly Violation[] {
    const { history, ledger } = this.workload
    const told = this.options.losesRecord ? withoutOne(history) : history
    return [...checkHistory(told), ...(ledger === null ? [] : checkLedger(ledger))]
  }

  private tell(who: string, text: string): void {
    appendFileSync(this.storyFile, `${(this.time.schedule.nowUs / 1e6).toFixed(6)} ${who} ${text}\n`)
  }
}

/** The programs of a draw, and from others more producers and the kinds that it lacks. The members of a group must come from one draw, because they agree on a protocol. */
function drawMany(draw: Draw, horizonUs: number): readonly ProgramPlan[] {
  const plans = new Map<string, ProgramPlan>()
  for (let at = 0; at < DRAWS; at++)
    for (const plan of drawPrograms(draw, { horizonUs, copies: true })) {
      const isMember = plan.kind === 'copier' || (plan.kind === 'member' && plan.recreated !== true)
      if (!plans.has(plan.name) && (at === 0 || !isMember)) plans.set(plan.name, plan)
    }
  return [...plans.values()]
}

/** The history as if one record that was acknowledged had not been in the log at the end. */
function withoutOne(history: readonly Operation[]): readonly Operation[] {
  const sent = history.find(({ kind, outcome, acks }) => kind === 'send' && outcome === 'ok' && acks === -1)
  const lost = sent?.values[0]?.value
  if (lost === undefined) throw new Error('no record was acknowledged, so none can be lost')
  return history.map((one) =>
    one.kind === 'poll' ? { ...one, values: one.values.filter(({ value }) => value !== lost) } : one,
  )
}
