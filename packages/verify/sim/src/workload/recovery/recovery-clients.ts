import type { Draw } from '@millrace/base'
import { type Client, text } from '@millrace/client'
import { TIMEOUTS } from '../consumers/member.ts'
import type { ClientProcess } from '../programs/client-process.ts'

export const GROUP = 'readers'
/** The topic that is created while the survivor may be stale. */
export const LATE_TOPIC = 'late'
const PARTITIONS = 2
const RETRY_MS = 200
/** No transaction times out in a run, so only the recovery can end one that is left open. */
const TRANSACTION_MS = 600_000

/** A record that was sent. Its value is unique, and can be found in the bytes of a segment. */
export interface Sent {
  readonly value: string
  readonly topic: string
  readonly partition: number
  /** Whether its transaction was to be committed. Absent outside transactions. */
  commits?: boolean
  /** The wall-clock time at which the record, or the commit of its transaction, was acknowledged. */
  ackedMs?: number
  offset?: number
}

export interface ReadRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
}

interface ClientsOptions {
  readonly trace: (text: string) => void
  readonly isTiered: boolean
  readonly replicas: number
}

/** The applications of the recovery scenario, which keep running through it. */
export class RecoveryClients {
  readonly sent: Sent[] = []
  /** The acknowledged commits of the group, which reads `plain`. */
  readonly commits: { readonly partition: number; readonly offset: number; readonly ackedMs: number }[] = []
  readonly topics: string[]
  private readonly process: ClientProcess
  private readonly draw: Draw
  private readonly trace: (text: string) => void
  private readonly replicas: number
  private readonly client: Client
  private isWriting = true

  constructor(process: ClientProcess, draw: Draw, { trace, isTiered, replicas }: ClientsOptions) {
    this.process = process
    this.draw = draw
    this.trace = trace
    this.replicas = replicas
    this.client = process.client(TIMEOUTS)
    this.topics = ['plain', 'transfers', ...(isTiered ? ['tiered'] : [])]
  }

  async createTopics(): Promise<void> {
    const tiered = { 'remote.storage.enable': 'true', 'local.retention.ms': '1' }
    for (const name of this.topics) await this.createTopic(name, name === 'tiered' ? tiered : {})
  }

  async createLateTopic(): Promise<void> {
    await this.createTopic(LATE_TOPIC, {})
    this.topics.push(LATE_TOPIC)
  }

  /** Resolves when the writers have stopped. The group runs until the process is killed. */
  async run(): Promise<void> {
    void this.repeat(
      () => this.consume(),
      () => true,
    )
    await Promise.all([this.repeat(() => this.write()), this.repeat(() => this.transfer())])
  }

  stopWriting(): void {
    this.isWriting = false
  }

  private async createTopic(name: string, configs: Record<string, string>): Promise<void> {
    const { admin } = this.client
    await retry(this.process, this.trace, async () => {
      if ((await admin.listTopics()).some((topic) => topic.name === name)) return
      await admin.createTopic({ name, partitions: PARTITIONS, replicationFactor: this.replicas, configs })
    })
  }

  private async repeat(application: () => Promise<void>, continues = () => this.isWriting): Promise<void> {
    while (continues()) {
      await application().catch((error: unknown) => this.trace(`restarts after ${String(error)}`))
      await this.process.sleep(RETRY_MS)
    }
  }

  private newRecord(topic: string): Sent {
    const record = { value: `<${this.sent.length}>`, topic, partition: this.draw.between(0, PARTITIONS - 1) }
    this.sent.push(record)
    return record
  }

  private async write(): Promise<void> {
    const producer = this.client.producer({ requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 })
    while (this.isWriting) {
      const record = this.newRecord(this.draw.pick(this.topics.filter((topic) => topic !== 'transfers')))
      const { topic, partition, value } = record
      record.offset = (await producer.send({ topic, partition, value })).offset
      record.ackedMs = this.process.wallMs()
      await this.process.sleep(this.draw.between(1, 120))
    }
  }

  private async transfer(): Promise<void> {
    const options = { transactionTimeoutMs: TRANSACTION_MS, requestTimeoutMs: 2_000, deliveryTimeoutMs: 4_000 }
    const producer = this.client.producer({ ...options, transactionalId: 'transfers' })
    while (this.isWriting) {
      const commits = this.draw.chance(75)
      const records = Array.from({ length: 3 }, () => Object.assign(this.newRecord('transfers'), { commits }))
      const abort = new Error('aborts')
      await producer
        .transaction(async (transaction) => {
          for (const record of records) {
            const { topic, partition, value } = record
            record.offset = (await transaction.send({ topic, partition, value })).offset
            await this.process.sleep(this.draw.between(1, 200))
          }
          if (!commits) throw abort
        })
        .catch((error: unknown) => (error === abort ? undefined : Promise.reject(error as Error)))
      if (commits) for (const record of records) record.ackedMs = this.process.wallMs()
    }
  }

  private async consume(): Promise<void> {
    const consumer = this.client.consumer({ group: GROUP, topics: ['plain'], from: 'earliest' })
    try {
      for await (const records of consumer.batches()) {
        await consumer.commit(records.map(({ topic, partition, offset }) => ({ topic, partition, offset: offset + 1 })))
        for (const { partition, offset } of records)
          this.commits.push({ partition, offset: offset + 1, ackedMs: this.process.wallMs() })
      }
    } finally {
      await consumer.close()
    }
  }
}

/** Reads these topics to their ends, and returns where each value is. A value that occurs twice has two entries. */
export async function readAll(
  client: Client,
  topics: readonly string[],
  committedOnly: boolean,
): Promise<ReadonlyMap<string, readonly ReadRecord[]>> {
  const assign = topics.map((topic) => ({ topic, from: 'earliest' as const }))
  const records = []
  for await (const record of client.consumer({ assign, until: 'end', committedOnly, value: text })) records.push(record)
  return Map.groupBy(records, ({ value }) => value ?? '')
}

export async function retry<T>(
  process: ClientProcess,
  trace: (text: string) => void,
  call: () => Promise<T>,
): Promise<T> {
  for (;;)
    try {
      return await call()
    } catch (error) {
      trace(String(error))
      await process.sleep(RETRY_MS)
    }
}
