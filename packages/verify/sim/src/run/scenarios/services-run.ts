import { Draw, ErrorCode } from '@millrace/base'
import { type Client, type ConsumedRecord, KafkaError, text } from '@millrace/client'
import { Violation } from '@millrace/history-checker'
import { SimClock } from '@millrace/sim-world'
import { type Instance, INSTANCES } from '../../workload/services/instances.ts'
import {
  GROUP,
  SERVICES_HOST,
  type ServicesPlan,
  type ServiceStep,
  TOPIC,
  WRITER,
} from '../../workload/services/plan.ts'
import { ServiceProcess } from '../../workload/services/service-process.ts'
import { QUOTA_BYTES, Writer } from '../../workload/services/writer.ts'
import { hostOf } from '../plan/action.ts'
import type { ScenarioDeps, ScenarioRun } from './scenario-run.ts'

const EPOCH_MS = new SimClock({ nowUs: 0 }).wallMs()
const SLOW_METADATA_MS = 4_800
/** The time for the steps, and again for the handlers to catch up. It is below the default rebalance timeout. */
const LIMIT_US = 150_000_000

interface Running {
  readonly process: ServiceProcess
  readonly instance: Instance
}

/** Runs a service whose instances come and go, and checks that it handles every acknowledged message. */
export class ServicesRun implements ScenarioRun {
  readonly hasOperator = true
  readonly counts = { acked: 0, valuesRead: 0 }
  private readonly plan: ServicesPlan
  private readonly deps: ScenarioDeps
  private readonly draw: Draw
  private readonly processes: ServiceProcess[] = []
  private readonly operator: ServiceProcess
  private readonly client: Client
  private readonly writer: Writer
  /** The instances, oldest first. */
  private readonly running: Running[] = []
  private readonly handled = new Set<string>()
  private partitions: number
  /** What the operator is waiting for, or null when it has finished. */
  private awaited: string | null = 'the topic is not created'

  constructor(plan: ServicesPlan, deps: ScenarioDeps) {
    this.plan = plan
    this.deps = deps
    this.draw = new Draw(deps.random.fork('services'))
    this.partitions = plan.partitions
    this.operator = this.spawn('operator')
    this.client = this.operator.client({ requestTimeoutMs: 3_000, retryTimeoutMs: 5_000 })
    this.writer = new Writer(plan, this.spawn(WRITER), this.draw)
    void this.operator.run(() => this.operate())
  }

  async run(): Promise<void> {
    const { driver } = this.deps
    const { writer, handled, running } = this
    await driver.waitUntil('clients-come-to-an-end', () => this.awaited, LIMIT_US)
    const unhandled = (): string | null => {
      const key = writer.acknowledged.find((candidate) => !handled.has(candidate))
      return key === undefined ? null : `message ${key} is acknowledged, and not handled`
    }
    await driver.waitUntil('nothing-lost', unhandled, LIMIT_US)
    const healths = () => running.map(({ instance }) => instance.health())
    await driver.waitUntil('becomes-ready', () => healths().find(({ ready }) => !ready)?.reason ?? null)
    this.counts.acked = writer.acknowledged.length
    this.counts.valuesRead = handled.size
    for (const process of this.processes) process.kill()
  }

  private async operate(): Promise<void> {
    const { plan, operator, client, writer } = this
    await this.prepare()
    const writing = writer.run()
    for (let count = 1; count < plan.instances; count++) this.start()
    for (const { kind, waitMs } of plan.steps) {
      await operator.sleep(waitMs)
      this.deps.trace.add('operator', kind)
      await this.perform(kind)
    }
    await operator.sleep(3_000)
    writer.isStopping = true
    this.awaited = 'the writer has not finished'
    await writing
    await this.retry(() => readTopic(client))
      .then((records) => writer.check(records))
      .catch((violation: Violation) => this.deps.driver.fail(violation))
    this.awaited = null
  }

  /** Creates the topic and starts the group. The group must handle every message that is sent afterwards. */
  private async prepare(): Promise<void> {
    const { admin } = this.client
    await this.retry(() => admin.createTopic({ name: TOPIC, partitions: this.partitions }).catch(unlessDone))
    const quotas = { producer_byte_rate: QUOTA_BYTES }
    await this.retry(() => admin.quotas.alter([{ entity: { clientId: WRITER }, quotas }]))
    const first = this.start()
    await this.retry(async () => {
      const { members = [] } = (await admin.groups.describe([GROUP]))[0] ?? {}
      const hasCommitted = async (): Promise<boolean> => (await admin.groups.offsets(GROUP)).length === this.partitions
      const mustCommit = this.plan.hasFaults && this.plan.from === 'latest'
      if (!members[0]?.assignment.length || !first.health().ready || (mustCommit && !(await hasCommitted())))
        throw new Error(`the group has not started: ${first.health().reason}`)
    })
  }

  private async perform(kind: ServiceStep['kind']): Promise<void> {
    const { running, draw, client } = this
    if (kind === 'start' || kind === 'add-partitions') this.writer.busyUntilMs = this.operator.wallMs() + 1_000
    if (kind === 'start') this.start()
    else if (kind === 'burst') this.writer.bursts = true
    else if (kind === 'slow-metadata')
      for (const { process } of running) process.slowUntilMs = process.now() + SLOW_METADATA_MS
    else if (kind === 'add-partitions') {
      this.partitions += draw.between(1, 2)
      await this.retry(() => client.admin.createPartitions(TOPIC, this.partitions).catch(unlessDone))
      // Teams usually add partitions in order to start another instance.
      if (draw.chance(70)) await this.operator.sleep(1_200).then(() => this.start())
    } else {
      const [{ process, instance }] = running.splice(draw.between(0, running.length - 1), 1) as [Running]
      if (kind === 'kill') process.kill()
      else void instance.stop().then(() => process.kill())
      if (running.length === 0) this.start()
    }
  }

  private start(): Instance {
    const { plan, draw } = this
    const { driver, trace } = this.deps
    const process = this.spawn(`instance-${this.processes.length - 1}`)
    const fail = (invariant: string, detail: string): void => driver.fail(new Violation(invariant, detail))
    const handled = (bytes: Uint8Array | null): void => {
      const key = Buffer.from(bytes ?? []).toString()
      trace.add(process.name, `handles message ${key}`)
      this.handled.add(key)
    }
    const instance = INSTANCES[plan.kind]({ plan, process, draw, handled, fail })
    process.every(1_000, () => {
      const { live, reason } = instance.health()
      if (!live) fail('stays-live', `${process.name}: ${reason}`)
    })
    this.running.push({ process, instance })
    return instance
  }

  private spawn(name: string): ServiceProcess {
    const { schedule, network, random, cluster, trace } = this.deps
    const process = new ServiceProcess({
      env: { schedule, network, random },
      bootstrap: cluster.nodes.map(({ id }) => ({ host: hostOf(id), port: 9092 })),
      epochMs: EPOCH_MS,
      host: SERVICES_HOST,
      name,
      errorsPer1000: () => 0,
      trace: (line) => trace.add(name, line),
      connecting: () => undefined,
    })
    this.processes.push(process)
    return process
  }

  private async retry<T>(call: () => Promise<T>): Promise<T> {
    for (;;)
      try {
        return await call()
      } catch (error) {
        this.awaited = String(error)
        await this.operator.sleep(200)
      }
  }
}

async function readTopic(client: Client): Promise<readonly ConsumedRecord<string>[]> {
  const records: ConsumedRecord<string>[] = []
  for await (const record of client.consumer({ assign: [{ topic: TOPIC }], until: 'end', key: text }))
    records.push(record)
  return records
}

/** Rethrows an error unless it says that an earlier attempt has succeeded. */
function unlessDone(error: unknown): void {
  const code = error instanceof KafkaError ? error.code : null
  if (code !== ErrorCode.TOPIC_ALREADY_EXISTS && code !== ErrorCode.INVALID_PARTITIONS) throw error
}
