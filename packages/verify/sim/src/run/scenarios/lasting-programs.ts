import { type Client, type Producer, text } from '@millrace/client'
import { type Operation, Violation } from '@millrace/history-checker'
import { SimClock } from '@millrace/sim-world'
import { COMPACTED_TOPIC } from '../../workload/compacted/compacted-topic.ts'
import { ClientProcess } from '../../workload/programs/client-process.ts'
import type { SimEnv } from '../../workload/client.ts'
import type { Workload } from '../../workload/types.ts'
import type { SimNode } from '../cluster/sim-node.ts'
import type { Trace } from '../trace.ts'
import { ORDERS } from './lasting-plan.ts'

/** A topic whose records are deleted after a second. */
export const EXPIRING_TOPIC = 'expiring'

const PARTITIONS = Array.from({ length: ORDERS.partitions }, (_, at) => at)
const CLIENT = { requestTimeoutMs: 4_000 }
const PRODUCER = { ...CLIENT, deliveryTimeoutMs: 10_000 }
const PAUSE_MS = 1_000
/** The timeout after which a new application restarts. */
const ATTEMPT_MS = 30_000
/** The time between two records of the steady load. */
export const STEADY_MS = 100
const DELETED_KEY = 'deleted'
const KEPT_KEY = 'kept'

export interface ProgramsDeps {
  readonly env: SimEnv
  readonly workload: Pick<Workload, 'begun' | 'ended'>
  readonly trace: Trace
  readonly brokers: readonly SimNode[]
}

/**
 * Programs that use the real client while one node has a lasting fault. In each round, a long-running program and newly
 * started programs must write and read every partition. The new programs also use a group, a transaction and the
 * controller.
 */
export class LastingPrograms {
  private readonly deps: ProgramsDeps
  /** The goals not yet achieved in this round, each with its last error. */
  private readonly open = new Map<string, string>()
  private readonly processes: ClientProcess[] = []
  /** The partitions of the compacted topic: one for each broker. */
  private readonly keyed: readonly number[]
  private round = 0
  private count = 0

  constructor(deps: ProgramsDeps) {
    this.deps = deps
    this.keyed = deps.brokers.map((_, at) => at)
  }

  /** Describes what has not been achieved, or returns null. */
  get missing(): string | null {
    if (this.open.size === 0) return null
    const errors = [...this.open].filter(([, error]) => error !== '').map(([goal, error]) => `${goal}: ${error}`)
    return [`not achieved: ${[...this.open.keys()].join(', ')}`, ...errors.slice(0, 3)].join('\n')
  }

  /** Creates the topics, and writes their first records. */
  prepare(): void {
    this.attempt('first records', this.deps.brokers, async (client) => {
      await this.createTopics(client)
      const producer = client.producer(PRODUCER)
      await Promise.all([
        ...PARTITIONS.map((partition) => this.order(producer, partition)),
        ...[DELETED_KEY, KEPT_KEY].map((key) => this.put(producer, key, 'first')),
      ])
      // Use a group and a transaction once, to create the internal topics.
      await Promise.all([this.join(client), this.transact(client)])
    })
  }

  /** Starts the program that runs until `stop`. */
  startOld(bootstrap: readonly SimNode[], { isBusy }: { readonly isBusy: boolean }): void {
    const process = this.newProcess('old', bootstrap)
    const forEver = async (pauseMs: number, work: () => Promise<unknown>): Promise<never> => {
      for (;;)
        await work().then(
          () => process.sleep(pauseMs),
          () => process.sleep(PAUSE_MS),
        )
    }
    void process.run(async () => {
      const client = process.client(CLIENT)
      const producer = client.producer(PRODUCER)
      for (const partition of PARTITIONS) void forEver(PAUSE_MS, () => this.writeOld(producer, partition))
      void forEver(PAUSE_MS, () =>
        Promise.all([this.put(producer, 'other', 'x'), producer.send({ topic: EXPIRING_TOPIC, value: 'x' })]),
      )
      // The long client ID makes the metadata log grow enough for a snapshot every few seconds.
      const quota = () => ({ entity: { clientId: 'x'.repeat(400) }, quotas: { producer_byte_rate: ++this.count } })
      void forEver(PAUSE_MS, () => client.admin.quotas.alter([quota()]))
      if (isBusy) this.load(process, client.producer({ acks: 1, idempotent: false, lingerMs: 0, ...PRODUCER }))
      for await (const { partition, value } of client.consumer({ assign: [{ topic: ORDERS.name }], value: text }))
        if (this.isOfRound(value)) this.achieved(`old reads ${partition}`)
    })
  }

  /** Begins a round, starting new programs with these bootstrap brokers. */
  beginRound(bootstrap: readonly SimNode[]): void {
    this.round++
    for (const partition of PARTITIONS)
      for (const what of ['writes', 'reads']) this.open.set(`old ${what} ${partition}`, '')
    this.attempt('new writes', bootstrap, (client) => {
      const producer = client.producer(PRODUCER)
      const orders = PARTITIONS.map((partition) => this.order(producer, partition))
      return Promise.all([...orders, ...(this.round === 1 ? [this.put(producer, DELETED_KEY, null)] : [])])
    })
    this.attempt('new reads', bootstrap, async (client) => {
      const unread = new Set(PARTITIONS)
      for await (const { partition, value } of client.consumer({ assign: [{ topic: ORDERS.name }], value: text }))
        if (this.isOfRound(value) && unread.delete(partition) && unread.size === 0) return
    })
    this.attempt('group', bootstrap, (client) => this.join(client))
    this.attempt('transaction', bootstrap, (client) => this.transact(client))
    this.attempt('new topic', bootstrap, (client) =>
      client.admin.createTopic({ name: `new-${++this.count}`, partitions: 1, replicationFactor: 2 }),
    )
  }

  stop(): void {
    for (const process of this.processes) process.kill()
  }

  /** Performs the final read. The history checker verifies the `orders` topic. */
  readAll(fail: (violation: Violation) => void): void {
    this.attempt('last reads', this.deps.brokers, async (client) => {
      await this.readOrders(client)
      const values = new Map<string, string | null>()
      const options = { assign: [{ topic: COMPACTED_TOPIC }], until: 'end', key: text, value: text } as const
      for await (const { partition, key, value } of client.consumer(options)) values.set(`${key} ${partition}`, value)
      for (const at of this.keyed) {
        const [deleted = null, kept = null] = [DELETED_KEY, KEPT_KEY].map((key) => values.get(`${key} ${at}`))
        if (deleted !== null)
          fail(new Violation('deleted-key-returned', `${COMPACTED_TOPIC}-${at} has a value for a deleted key`))
        if (kept === null) fail(new Violation('wrong-last-value', `${COMPACTED_TOPIC}-${at} has lost a key`))
      }
    })
  }

  private async createTopics({ admin }: Client): Promise<void> {
    const ids = this.deps.brokers.map(({ id }) => id)
    const spread = (partitions: readonly number[]): readonly (readonly number[])[] =>
      partitions.map((first) => [0, 1, 2].map((next) => ids[(first + next) % ids.length] as number))
    const compacted = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'delete.retention.ms': '500' }
    await admin.createTopics([
      { name: ORDERS.name, assignments: spread(PARTITIONS) },
      { name: COMPACTED_TOPIC, assignments: spread(this.keyed), configs: { 'segment.ms': '2000', ...compacted } },
      { name: EXPIRING_TOPIC, partitions: 1, configs: { 'segment.ms': '2000', 'retention.ms': '1000' } },
    ])
  }

  /** Writes without waiting for the responses. */
  private load(process: ClientProcess, producer: Producer): void {
    process.every(STEADY_MS, () => void this.put(producer, 'load', 'x').catch(() => undefined))
  }

  private async writeOld(producer: Producer, partition: number): Promise<void> {
    const goal = `old writes ${partition}`
    try {
      if (this.isOfRound(await this.order(producer, partition))) this.achieved(goal)
    } catch (error) {
      this.failed(goal, error)
    }
  }

  /** Writes a value that names its round, and resolves with it. */
  private async order(producer: Producer, partition: number): Promise<string> {
    const { env, workload } = this.deps
    const sent = { value: `${this.round}:${++this.count}`, offset: -1 }
    const topicPartition = { topic: ORDERS.name, partition }
    const times = { invokedUs: env.schedule.nowUs, endedUs: Infinity }
    const operation: Operation = {
      client: sent.value,
      kind: 'send',
      ...times,
      outcome: 'info',
      ...topicPartition,
      values: [sent],
      acks: -1,
      copies: 1,
    }
    workload.begun(operation)
    sent.offset = (await producer.send({ ...topicPartition, value: sent.value })).offset
    operation.endedUs = env.schedule.nowUs
    // Leave the outcome unknown if no offset was returned, which can happen when the broker detects a duplicate batch.
    if (sent.offset >= 0) operation.outcome = 'ok'
    workload.ended(operation)
    return sent.value
  }

  private isOfRound(value: string | null): boolean {
    return value?.startsWith(`${this.round}:`) === true
  }

  private async readOrders(client: Client): Promise<void> {
    const { env, workload } = this.deps
    const read = PARTITIONS.map((): Operation['values'] => [])
    const invokedUs = env.schedule.nowUs
    const consumer = client.consumer({ assign: [{ topic: ORDERS.name }], until: 'end', value: text })
    for await (const { partition, value, offset } of consumer) read[partition]?.push({ value: value ?? '', offset })
    const poll = { kind: 'poll', outcome: 'ok', topic: ORDERS.name, invokedUs, endedUs: env.schedule.nowUs } as const
    const reader = `reader-${++this.count}`
    read.forEach((values, partition) => workload.begun({ ...poll, client: reader, partition, values, final: true }))
  }

  /** Writes a key to each partition of the compacted topic. */
  private put(producer: Producer, key: string, value: string | null): Promise<unknown> {
    return Promise.all(this.keyed.map((partition) => producer.send({ topic: COMPACTED_TOPIC, partition, key, value })))
  }

  private async join(client: Client): Promise<void> {
    const consumer = client.consumer({ group: 'readers', topics: [ORDERS.name], sessionTimeoutMs: 5_000 })
    for await (const _ of consumer) return consumer.commit()
  }

  private async transact(client: Client): Promise<void> {
    const producer = client.producer({ ...PRODUCER, transactionalId: 'writer' })
    await producer.transaction((open) => open.send({ topic: EXPIRING_TOPIC, value: 'in a transaction' }))
  }

  /**
   * Retries the work until it succeeds. Each attempt uses a new client, so that stale client state cannot cause a
   * failure.
   */
  private attempt(goal: string, bootstrap: readonly SimNode[], work: (client: Client) => Promise<unknown>): void {
    const process = this.newProcess(`new-${this.processes.length}`, bootstrap)
    this.open.set(goal, '')
    void process.run(async () => {
      while (this.open.has(goal)) {
        const client = process.client(CLIENT)
        const late = process.sleep(ATTEMPT_MS).then(() => Promise.reject(new Error(`timed out after ${ATTEMPT_MS} ms`)))
        await Promise.race([work(client), late]).then(
          () => this.achieved(goal),
          (error: unknown) => this.failed(goal, error),
        )
        void client.close({ timeoutMs: 0 }).catch(() => undefined)
        if (this.open.has(goal)) await process.sleep(PAUSE_MS)
      }
    })
  }

  private achieved(goal: string): void {
    if (this.open.delete(goal)) this.deps.trace.add('programs', `achieved: ${goal}`)
  }

  private failed(goal: string, error: unknown): void {
    if (this.open.has(goal)) this.open.set(goal, String(error))
    this.deps.trace.add('programs', `${goal}: ${String(error)}`)
  }

  private newProcess(name: string, brokers: readonly SimNode[]): ClientProcess {
    const { env, trace } = this.deps
    const process = new ClientProcess({
      env,
      bootstrap: brokers.map(({ machine }) => ({ host: machine.host, port: 9092 })),
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      host: name,
      name,
      errorsPer1000: () => 0,
      trace: (line) => trace.add(name, line),
      connecting: () => undefined,
    })
    this.processes.push(process)
    return process
  }
}
