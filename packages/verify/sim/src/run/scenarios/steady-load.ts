import { Draw, sum } from '@millrace/base'
import type { Admin, Client } from '@millrace/client'
import type { PartitionImage } from '@millrace/metadata'
import { SimClock } from '@millrace/sim-world'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { Machines } from '../../workload/machines.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { type Acknowledgement, SteadyWriter, WRITE_TIMEOUT_MS } from '../../workload/steady-writer.ts'
import { decodeValue } from '../../workload/values.ts'
import { activeController, whyNotConverged } from '../checks/convergence.ts'
import { WRITER_HOST } from '../faults/sickness.ts'
import type { DegradedPlan } from '../plan/degraded.ts'
import type { ScenarioDeps } from './scenario-run.ts'

/** The topics and writers of a run with a degraded node, and the checks of their progress and their records. */
export class SteadyLoad {
  readonly writers: SteadyWriter[] = []
  /** The ID of the degraded node, once `start` has chosen it. */
  degraded = -1
  private readonly deps: ScenarioDeps
  private readonly machines: Machines
  private order: readonly number[] = []
  private commands = 0

  constructor(deps: ScenarioDeps) {
    this.deps = deps
    const bootstrap = deps.cluster.nodes.map(({ machine }) => ({ host: machine.host, port: 9092 }))
    const epochMs = new SimClock({ nowUs: 0 }).wallMs()
    this.machines = new Machines(
      { env: deps, bootstrap, epochMs, trace: (who, text) => deps.trace.add(who, text) },
      WRITE_TIMEOUT_MS,
    )
  }

  get counts(): { readonly acked: number } {
    return { acked: sum(this.writers.map(({ acknowledgements }) => acknowledgements.length)) }
  }

  /** Returns the ID of the broker at a position of the plan. A degraded broker has position 0. */
  nodeAt(position: number): number {
    return this.order[position % this.order.length] as number
  }

  /** Chooses the degraded node, unless one is given, and returns when every topic has accepted a record. */
  async start({ isController, topics }: DegradedPlan, degraded?: number): Promise<void> {
    const { cluster, random, invariants } = this.deps
    await this.converge()
    const active = activeController(cluster.nodes)
    const candidates = cluster.nodes.filter(({ running }) => (running?.controller === active) === isController)
    const first = degraded ?? new Draw(random.fork('degraded')).pick(candidates).id
    const ids = [first, ...cluster.nodes.map(({ id }) => id).filter((id) => id !== first)]
    this.degraded = first
    this.order = ids.filter((id) => invariants.image.brokers.has(id))
    const newTopics = topics.map(({ name, positions, minInSync }) => ({
      name,
      assignments: [positions.map((position) => this.nodeAt(position))],
      configs: { 'min.insync.replicas': String(minInSync) },
    }))
    await this.command(({ admin }) => admin.createTopics(newTopics))
    for (const topic of topics) {
      const committed = () => invariants.image.topicByName(topic.name)?.partitions[0] as PartitionImage
      this.writers.push(new SteadyWriter(topic, this.machines.wire(WRITER_HOST, topic.name), committed))
    }
    await this.awaitWrites('liveness', this.writers)
  }

  /** Runs the simulation until `work` has ended in a new process with the real client. */
  async command<T>(work: (client: Client, process: ClientProcess) => Promise<T>): Promise<T> {
    const process = this.machines.process('operator', `command.${++this.commands}`)
    const result = process.run(() => work(process.client({ requestTimeoutMs: 3_000, retryTimeoutMs: 4_000 }), process))
    const settled = Promise.allSettled([result])
    await this.deps.driver.until('commands-end', (done) => void settled.then(done))
    process.kill()
    return result
  }

  /** Injects or ends a fault in an event of its own. */
  async inject(description: string, change: () => unknown): Promise<void> {
    this.deps.trace.add('nemesis', description)
    this.deps.driver.after(0, change)
    await this.pass(1)
  }

  pass(us: number): Promise<void> {
    return this.deps.driver.drive(this.deps.schedule.nowUs + us)
  }

  converge(): Promise<void> {
    return this.deps.driver.waitUntil('liveness', () => whyNotConverged(this.deps.cluster.nodes, []))
  }

  /** Waits until each of the writers has written a new record. */
  awaitWrites(invariant: string, writers: readonly SteadyWriter[], limitUs?: number): Promise<void> {
    const { nowUs } = this.deps.schedule
    const whyNot = (): string | null => {
      const stuck = writers.find((writer) => !writer.hasWrittenSince(nowUs))
      return stuck === undefined ? null : `${describeWriter(stuck)} accepts no writes`
    }
    return this.deps.driver.waitUntil(invariant, whyNot, limitUs)
  }

  stop(): void {
    for (const writer of this.writers) writer.stop()
  }

  /**
   * Checks that each acknowledged record is at its offset. `mayBeLost` exempts only records with acks=1. Returns the
   * exempt records that are lost.
   */
  async checkRecords(mayBeLost: (ack: Acknowledgement) => boolean = () => false): Promise<Acknowledgement[]> {
    this.stop()
    // The consumer stops at the end that it sees first, so no acknowledgement may follow its start.
    await this.deps.driver.waitUntil('liveness', () => {
      const busy = this.writers.find(({ hasRequestInFlight }) => hasRequestInFlight)
      return busy === undefined ? null : `${describeWriter(busy)} has a request in flight`
    })
    await this.converge()
    await this.pass(500_000)
    const read = new Set<string>()
    const assign = this.writers.map(({ topic }) => ({ topic: topic.name }))
    await this.command(async (client) => {
      for await (const { value, offset } of client.consumer({ assign, until: 'end' }))
        read.add(`${decodeValue(value)}@${offset}`)
    })
    return this.writers.flatMap(({ topic, acknowledgements }) => {
      const missing = acknowledgements.filter(({ name, offset }) => !read.has(`${name}@${offset}`))
      const lost = missing.filter((ack) => !(topic.acks === 1 && mayBeLost(ack)))
      assertInvariant(
        lost.length === 0,
        'acked-is-kept',
        () => `${lost.length} records with acks=${topic.acks} are lost; the first is ${JSON.stringify(lost[0])}`,
      )
      return missing
    })
  }
}

/** Lifts automatic demotions without a probation. */
export function disableAutoDemotion({ configs }: Admin): Promise<void> {
  return configs.alter([{ type: 'broker', name: '', changes: { 'auto.demotion.enable': 'false' } }])
}

export function describeWriter({ topic, partition: { leader, replicas, isr } }: SteadyWriter): string {
  return `${topic.name} (leader ${leader}, replicas ${replicas.join()}, ISR ${isr.join()}, minimum ${topic.minInSync})`
}
