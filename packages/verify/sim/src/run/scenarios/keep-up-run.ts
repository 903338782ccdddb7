import { Draw } from '@millrace/base'
import type { Client, Producer } from '@millrace/client'
import { SimClock } from '@millrace/sim-world'
import { assertInvariant } from '../../invariants/assert-invariant.ts'
import { type Arrival, deadlineMs, drawTraffic, type Traffic } from '../../workload/keep-up/model.ts'
import { BACKLOG, describeKeepUp, type KeepUpPlan, PAUSE_AT_MS } from '../../workload/keep-up/plan.ts'
import { Service, SPECIAL_KEYS, type TextRecord, TOPICS } from '../../workload/keep-up/service.ts'
import { Machines } from '../../workload/machines.ts'
import type { ClientProcess } from '../../workload/programs/client-process.ts'
import { hostOf } from '../plan/action.ts'
import { whyNotConverged } from '../checks/convergence.ts'
import { asViolation } from '../cluster/exits.ts'
import type { RunCounts } from '../report.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'

const REQUEST_TIMEOUT_MS = 30_000
const MAX_FIRST_RECORDS = 500
/**
 * The warm-up time after the service has handled its first records. It lets the service open its remaining connections
 * and finish its first transaction.
 */
const WARM_UP_US = 1_500_000
/**
 * The records per backlog batch. One such batch fills a fetch, as a bulk producer's batches do under the default
 * limits.
 */
const BACKLOG_BATCH_RECORDS = 15

/**
 * Sends live records to a consumer over a network with latency. Checks that the consumer handles each record by the
 * deadline that the lag model computes.
 */
export class KeepUpRun implements ScenarioRun {
  private readonly plan: KeepUpPlan
  private readonly deps: ScenarioDeps
  private readonly traffic: Traffic
  private readonly writer: ClientProcess
  private readonly reader: ClientProcess
  /** The indexes of the live records that are handled. */
  private readonly handled = new Set<number>()
  private firstRecordsLeft = 0
  private acked = 0
  private backlogHandled = 0
  private startUs = 0

  constructor(plan: KeepUpPlan, deps: ScenarioDeps) {
    const { schedule, network, random, cluster, trace } = deps
    const context = {
      env: { schedule, network, random },
      bootstrap: cluster.nodes.map(({ id }) => ({ host: hostOf(id), port: 9092 })),
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      trace: (who: string, text: string) => trace.add(who, text),
    }
    const machines = new Machines(context, REQUEST_TIMEOUT_MS)
    this.plan = plan
    this.deps = deps
    this.traffic = drawTraffic(plan, new Draw(random.fork('traffic')))
    this.writer = machines.process('writer', 'writer')
    this.reader = machines.process('service', 'service')
    for (const { host } of context.bootstrap) network.addRoundTrip('service', host, plan.roundTripMs * 1_000)
  }

  get counts(): Pick<RunCounts, 'acked' | 'valuesRead'> {
    return { acked: this.acked, valuesRead: this.handled.size }
  }

  async run(): Promise<void> {
    const { driver, cluster, schedule } = this.deps
    const { writer, reader } = this
    await driver.waitUntil('liveness', () => whyNotConverged(cluster.nodes, []))
    const [writing, reading] = [writer.client(), reader.client()]
    const producer = writing.producer({ lingerMs: 0 })
    const service = new Service(this.plan, {
      client: reading,
      spend: (ms) => this.spend(reader, ms),
      onHandled: (record) => this.onHandled(record),
    })
    await this.complete(writer, () => this.createTopics(writing))
    await this.complete(writer, () => this.sendFirstRecords(producer))
    this.start(reader, () => service.run())
    await driver.waitUntil('liveness', () =>
      this.firstRecordsLeft > 0 ? 'the service has not handled its first records' : null,
    )
    await driver.drive(schedule.nowUs + WARM_UP_US)
    await this.complete(writer, () => this.sendBlocker(producer))
    this.startUs = schedule.nowUs
    this.start(writer, () => this.sendTraffic(producer))
    driver.after(PAUSE_AT_MS * 1_000, () => this.start(reader, () => service.pause()))
    await this.checkDeadlines()
    await this.complete(writer, () => writing.close())
    await this.complete(reader, () => reading.close())
  }

  private get nowMs(): number {
    return (this.deps.schedule.nowUs - this.startUs) / 1_000
  }

  /**
   * Creates the topics with one replica. Replication would multiply the simulated events without changing what is
   * fetched.
   */
  private async createTopics({ admin }: Client): Promise<void> {
    const { partitions, situation, backlogPartitions, mode } = this.plan
    const counts = {
      [TOPICS.live]: partitions + (situation === 'a slow partition' ? 1 : 0),
      [TOPICS.backlog]: backlogPartitions,
      [TOPICS.output]: mode === 'runInTransactions' ? 1 : 0,
    }
    for (const [name, count] of Object.entries(counts))
      if (count > 0)
        await admin.createTopic({
          name,
          partitions: count,
          replicationFactor: 1,
          configs: { 'min.insync.replicas': '1' },
        })
  }

  /**
   * Sends warm-up records, which have no deadline. They give the service time to join its group, and let a queue
   * consumer ramp up its fetch size, which starts at one record.
   */
  private async sendFirstRecords(producer: Producer): Promise<void> {
    const { partitions, recordsPerSecond } = this.plan
    const length = Math.min(recordsPerSecond, MAX_FIRST_RECORDS)
    this.firstRecordsLeft = length
    const first = { topic: TOPICS.live, key: SPECIAL_KEYS.first, value: '' }
    await producer.sendAll(Array.from({ length }, (_, at) => ({ ...first, partition: at % partitions })))
  }

  /**
   * Sends the records that are meant to hold up the consumer. Depending on the plan, they cause retries, are slow to
   * handle, or form a backlog. The consumer must still handle all other records on time.
   */
  private async sendBlocker(producer: Producer): Promise<void> {
    const { situation, partitions, backlogPartitions } = this.plan
    const value = 'x'.repeat(BACKLOG.valueBytes)
    const sendBatch = (
      topic: string,
      partition: number,
      key: string,
      length = BACKLOG_BATCH_RECORDS,
    ): Promise<unknown> => producer.sendAll(Array.from({ length }, () => ({ topic, partition, key, value })))
    if (situation === 'a retried key') await sendBatch(TOPICS.live, 0, SPECIAL_KEYS.retried, 3)
    for (let batch = 0; batch < BACKLOG.records / BACKLOG_BATCH_RECORDS; batch++) {
      if (situation === 'a slow partition') await sendBatch(TOPICS.live, partitions, SPECIAL_KEYS.slow)
      if (situation === 'a backlog') await sendBatch(TOPICS.backlog, batch % backlogPartitions, SPECIAL_KEYS.backlog)
    }
  }

  private async sendTraffic(producer: Producer): Promise<void> {
    for (const [at, { atMs, key, partition }] of this.traffic.arrivals.entries()) {
      if (atMs > this.nowMs) await this.spend(this.writer, atMs - this.nowMs)
      producer.send({ topic: TOPICS.live, partition, key: String(key), value: String(at) }).then(
        () => this.acked++,
        (error: unknown) => this.deps.driver.fail(asViolation(error)),
      )
    }
  }

  private onHandled({ key, value }: TextRecord): void {
    if (key === SPECIAL_KEYS.first) this.firstRecordsLeft--
    else if (key === SPECIAL_KEYS.backlog || key === SPECIAL_KEYS.slow) this.backlogHandled++
    else this.handled.add(Number(value))
  }

  /** Advances to the deadline of each unhandled record in turn, and checks that the record has been handled by then. */
  private async checkDeadlines(): Promise<void> {
    const { driver, trace } = this.deps
    const { arrivals, boundMs, recoveredAtMs } = this.traffic
    trace.add('model', `the lag may be ${boundMs} ms, except from ${PAUSE_AT_MS} to ${recoveredAtMs} ms after now`)
    for (const [at, arrival] of arrivals.entries()) {
      if (this.handled.has(at)) continue
      trace.add('service', this.describeLag(arrival))
      await driver.drive(this.startUs + Math.ceil(deadlineMs(this.traffic, arrival) * 1_000))
      assertInvariant(
        this.handled.has(at),
        this.nowMs > PAUSE_AT_MS && arrival.atMs < recoveredAtMs ? 'lag-returns' : 'lag-is-bounded',
        () => `${this.describeLag(arrival)}, and the bound is ${boundMs} ms; ${describeKeepUp(this.plan)}`,
      )
    }
  }

  private describeLag({ atMs, partition }: Arrival): string {
    const backlog = this.backlogHandled > 0 ? ` and ${this.backlogHandled} of the backlog` : ''
    const progress = `after ${Math.round(this.nowMs)} ms, ${this.handled.size} of ${this.acked} live records${backlog}`
    return `${progress} are handled; partition ${partition} lags by ${Math.max(0, Math.round(this.nowMs - atMs))} ms`
  }

  private spend({ incarnation }: ClientProcess, ms: number): Promise<void> {
    return new Promise((resolve) => void this.deps.schedule.post(Math.ceil(ms * 1_000), incarnation, resolve))
  }

  private start(process: ClientProcess, work: () => Promise<void>): void {
    process.run(work).catch((error: unknown) => this.deps.driver.fail(asViolation(error)))
  }

  private complete(process: ClientProcess, work: () => Promise<void>): Promise<void> {
    return this.deps.driver.until('liveness', (done) => this.start(process, () => work().then(done)))
  }
}
