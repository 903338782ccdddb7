// Runs each way to consume × each failure × each interruption with the real client and a real node, in virtual time.
// In a cell, the handler fails, the application is interrupted, the failure is repaired, and the work is finished.
import { FEW_PARTITIONS } from '../../../../node/testing/test/quick-groups.ts'
import { simulate, type SimulatedCluster } from '../../../../verify/sim/src/index.ts'
import { text } from '../../src/index.ts'
import { type Failure, FAILURES } from './failures.ts'
import { Host } from './host.ts'
import { type Application, type Mode, MODES, type Running, STALL_MS } from './modes.ts'

const INTERRUPTIONS = ['none', 'revocation', 'close', 'abort', 'fencing', 'outage'] as const

export interface Cell {
  readonly mode: keyof typeof MODES
  readonly failure: keyof typeof FAILURES
  readonly interruption: (typeof INTERRUPTIONS)[number]
}

export const CELLS = Object.keys(MODES).flatMap((mode) =>
  Object.keys(FAILURES).flatMap((failure) =>
    INTERRUPTIONS.map((interruption) => ({ mode, failure, interruption }) as Cell),
  ),
)

const VALUES = ['a', 'b', 'c', 'd', 'e', 'f']
/** The record for which a failure of the scope `record` occurs. */
const FAULTY = 'c'
const SESSION_MS = 10_000
const PROPERTIES = {
  ...FEW_PARTITIONS,
  'auto.create.topics.enable': 'false',
  'group.consumer.heartbeat.interval.ms': '1000',
  'group.consumer.min.heartbeat.interval.ms': '1000',
  'group.consumer.session.timeout.ms': String(SESSION_MS),
  'group.consumer.min.session.timeout.ms': String(SESSION_MS),
}

/** Runs cells side by side on one cluster, and returns the rules that they break. */
export async function runCells(cells: readonly Cell[], seed: number): Promise<readonly string[]> {
  const problems: string[] = []
  const workload = async (cluster: SimulatedCluster): Promise<void> => {
    await cluster.createTopic('started')
    const runs = cells.map(async (cell, at) => {
      const report = (problem: unknown): void =>
        void problems.push(`${Object.values(cell).join(' | ')} | ${String(problem)}`)
      await new CellRun({ cluster, cell, topic: `orders-${seed}-${at}`, report }).run().catch(report)
    })
    await Promise.all(runs)
  }
  const { violation } = await simulate({ seed: 1, nodes: 1, faults: false, properties: PROPERTIES, workload })
  return violation === null ? problems : [...problems, JSON.stringify(violation)]
}

interface Instance extends Running {
  readonly host: Host
  readonly abort: () => void
  state: 'running' | 'resolved' | 'rejected'
}

interface CellDeps {
  readonly cluster: SimulatedCluster
  readonly cell: Cell
  readonly topic: string
  readonly report: (problem: string) => void
}

class CellRun {
  private readonly deps: CellDeps
  private readonly mode: Mode
  private readonly failure: Failure
  private readonly operator: Host
  private readonly instances: Instance[] = []
  private readonly outputs: (string | null)[] = []
  private readonly deadLetters: (string | null)[] = []
  /** The failing call, or null after the repair. */
  private fail: (() => Promise<unknown>) | null = null
  private failedCalls = 0
  private rejections = 0

  constructor(deps: CellDeps) {
    this.deps = deps
    this.mode = MODES[deps.cell.mode]
    this.failure = FAILURES[deps.cell.failure]
    this.operator = new Host(deps.cluster, `${deps.topic}-operator`)
  }

  async run(): Promise<void> {
    const { cluster, topic } = this.deps
    const broken = new Host(cluster, `${topic}-broken`)
    await this.prepareTopics()
    this.fail = await this.failure.prepare(broken, `${topic}-side`)
    const first = await this.start()
    await this.until('the handler is called', () => this.failedCalls > 0)
    await cluster.sleep(Math.floor(3_000 * this.operator.process.random() ** 4))
    await Promise.all([this.interrupt(first), cluster.sleep(2 * STALL_MS)])
    await this.checkOutcome(first)
    this.fail = null
    await this.finish()
    this.checkRecords()
    for (const { process } of [broken, this.operator, ...this.instances.map(({ host }) => host)]) process.kill()
  }

  private async prepareTopics(): Promise<void> {
    const { topic } = this.deps
    const { client } = this.operator
    const configs = { 'max.message.bytes': '2000' }
    await client.admin.createTopic({ name: `${topic}-side`, partitions: 1, configs })
    await client.admin.createTopic({ name: topic, partitions: 2 })
    for (const end of ['out', 'dead']) await client.admin.createTopic({ name: `${topic}-${end}`, partitions: 1 })
    const headers = { status: 'paid' }
    await client
      .producer()
      .sendAll(VALUES.map((value, at) => ({ topic, partition: at % 2, key: value, value, headers })))
    void this.collect().catch(this.deps.report)
  }

  private async collect(): Promise<void> {
    const assign = ['out', 'dead'].map((end) => ({ topic: `${this.deps.topic}-${end}`, partition: 0 }))
    for await (const { topic, value } of this.operator.client.consumer({ assign, value: text, maxWaitMs: 5_000 }))
      (topic.endsWith('out') ? this.outputs : this.deadLetters).push(value)
  }

  private async start(): Promise<Instance> {
    const { cluster, topic } = this.deps
    const name = `${topic}-instance-${this.instances.length}`
    const host = new Host(cluster, name)
    const producer = host.client.producer({
      transactionalId: name,
      transactionTimeoutMs: 8_000,
      deliveryTimeoutMs: 4_000,
    })
    const handle: Application['handle'] = async (value, transaction) => {
      if (this.fail !== null && (this.failure.kind !== 'record' || value === FAULTY)) {
        this.failedCalls++
        await host.process.sleep(50)
        await this.fail?.()
      }
      const output = { topic: `${topic}-out`, value }
      await (transaction?.send(output) ?? producer.transaction((own) => own.send(output)))
    }
    const controller = new AbortController()
    const onRejected = (): void => void this.rejections++
    const running = await this.mode.start({ host, topic, producer, handle, onRejected, signal: controller.signal })
    const instance: Instance = { ...running, host, abort: () => controller.abort(), state: 'running' }
    running.ended.then(
      () => (instance.state = 'resolved'),
      () => (instance.state = 'rejected'),
    )
    this.instances.push(instance)
    return instance
  }

  private async interrupt(instance: Instance): Promise<void> {
    const { cluster, cell } = this.deps
    const { host } = instance
    if (cell.interruption === 'revocation') await this.start()
    if (cell.interruption === 'close') await instance.close()
    if (cell.interruption === 'abort') instance.abort()
    if (cell.interruption === 'fencing')
      await this.operator.client.producer({ transactionalId: host.process.name }).transaction(() => undefined)
    if (cell.interruption !== 'outage') return
    host.cut()
    await cluster.sleep(1.5 * SESSION_MS)
    host.heal()
  }

  private async checkOutcome(instance: Instance): Promise<void> {
    const { cluster, cell, report } = this.deps
    const outcome = this.mode.outcome(this.failure)
    const isClosed = cell.interruption === 'close' || cell.interruption === 'abort'
    if (instance.state === (isClosed ? 'running' : 'resolved')) report(`promise: it is ${instance.state}`)
    if (outcome === 'waits' && instance.state === 'rejected' && cell.interruption !== 'fencing')
      report('outcome: stops instead of waiting')
    if (cell.interruption !== 'none') return
    if (outcome !== 'waits' && (instance.state === 'running') !== (outcome === 'discards'))
      report(`outcome: ${instance.state} instead of "${outcome}"`)
    if (outcome === 'discards' && this.discarded !== 1) report(`outcome: ${this.discarded} records are discarded`)
    // The answer must be the same during a call of the handler and between two calls.
    for (let probe = 0; probe < 20; probe++, await cluster.sleep(300)) {
      const { ready, live, reason } = instance.health()
      if (ready !== (outcome === 'discards') || live !== (outcome !== 'stops'))
        return report(`health: ready ${ready} and live ${live} although it ${outcome}: ${reason}`)
    }
  }

  /** Replaces ended instances, as a supervisor would, until every record has a result. */
  private async finish(): Promise<void> {
    const running = (): readonly Instance[] => this.instances.filter(({ state }) => state === 'running')
    await this.until('every record has a result', async () => {
      if (running().length === 0) await this.start()
      return (
        new Set([...this.outputs, ...this.deadLetters]).size + Math.min(this.rejections, VALUES.length) >= VALUES.length
      )
    })
    await this.until('it is ready again', () => running().every((instance) => instance.health().ready))
    await Promise.all(running().map((instance) => instance.close()))
    await this.until('its promise settles', () => running().length === 0)
    if (this.mode.outcome(this.failure) === 'exits') return
    for (const instance of this.instances) {
      const { ready, live } = instance.health()
      if (ready || live !== (instance.state === 'resolved'))
        this.deps.report(`health: ready ${ready} and live ${live} although its promise is ${instance.state}`)
    }
  }

  private checkRecords(): void {
    const { cell, report } = this.deps
    const valid = VALUES.filter((value) => this.failure.kind !== 'record' || value !== FAULTY)
    const lost = valid.filter((value) => !this.outputs.includes(value) || this.deadLetters.includes(value))
    if (lost.length > 0) report(`discarded: ${lost.join()}`)
    if (cell.mode === 'runInTransactions' && this.outputs.length > VALUES.length)
      report(`doubled: ${this.outputs.join()}`)
  }

  private get discarded(): number {
    return this.deadLetters.length + this.rejections
  }

  private async until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    const { process } = this.operator
    for (const deadline = process.now() + 60_000; !(await holds()); await process.sleep(25))
      if (process.now() > deadline) return this.deps.report(`timeout: waited in vain until ${what}`)
  }
}
