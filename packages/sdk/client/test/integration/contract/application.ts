import {
  type Client,
  type CloseOptions,
  type ConsumedRecord,
  type GroupConsumer,
  type GroupConsumerOptions,
  json,
  type RunOptions,
} from '@millrace/client'
import { eventually } from '../../../../../node/testing/test/eventually.ts'

/** The ways to consume records, one per column of the table in docs/reference/consumer-contract.md. */
export const MODES = [
  'for await',
  'run',
  'runBatches by record',
  'batches()',
  'runBatches',
  'runInTransactions',
  'Queue',
] as const
export type Mode = (typeof MODES)[number]

export const UNDECODABLE = 'no JSON'
/**
 * How long a test waits for a condition. This must exceed the session timeout, because a group stalls for that long if
 * a member fails to leave.
 */
const TIMEOUT_MS = 100_000

export type NumberRecord = ConsumedRecord<Uint8Array, number>
/** Handles records. `signal` is absent in the modes that use a `for await` loop. */
export type Handler = (records: readonly NumberRecord[], signal?: AbortSignal) => unknown
export type InstanceOptions = Partial<GroupConsumerOptions<Uint8Array, number>> & { readonly run?: RunOptions }

export interface Instance {
  /** The group consumer, or null in queue mode. */
  readonly consumer: GroupConsumer<Uint8Array, number> | null
  /** Resolves when the instance stops, with its error or null. */
  readonly ended: Promise<Error | null>
  close(options?: CloseOptions): Promise<void>
}

/**
 * A test application that consumes numbers in the given `Mode`. Its topic and its group are both called `name`. In
 * transactional mode, it copies each number to a second topic.
 */
export class Application {
  readonly client: Client
  readonly mode: Mode
  readonly name: string
  private readonly outputTopic: string
  private started = 0

  constructor(client: Client, mode: Mode, name: string) {
    this.client = client
    this.mode = mode
    this.name = name
    this.outputTopic = `${name}-output`
  }

  async createTopics(partitions = 1): Promise<void> {
    await this.client.admin.createTopics(this.topics.map((name) => ({ name, partitions })))
  }

  async deleteTopics(): Promise<void> {
    await this.client.admin.deleteTopics(this.topics)
  }

  async write(batches: readonly (readonly (number | string)[])[], partition = 0): Promise<void> {
    await using producer = this.client.producer()
    for (const batch of batches)
      await producer.sendAll(
        batch.map((value) => ({ topic: this.name, partition, key: String(Number(value) % 3), value: String(value) })),
      )
  }

  start(handle: Handler, { run = {}, ...options }: InstanceOptions = {}): Instance {
    const { client, name } = this
    const { onUndecodable, onOutOfRange } = options
    const common = { group: name, topics: [name], value: json<number>(), ...(onUndecodable && { onUndecodable }) }
    if (this.mode === 'Queue') {
      const queue = client.queue({ ...common, ...(onOutOfRange === 'earliest' && { onOutOfRange }) })
      const { concurrency = 1, retry = { attempts: 2, delayMs: 1 } } = run
      const running = queue.run({ concurrency, retry }, (record, { signal }) => handle([record], signal))
      return { consumer: null, ended: outcome(running), close: (how) => queue.close(how) }
    }
    const consumer = client.consumer({ ...common, commitIntervalMs: 20, maxWaitMs: 50, ...options })
    return { consumer, ended: outcome(this.consume(consumer, handle, run)), close: (how) => consumer.close(how) }
  }

  /**
   * Returns the group's committed offset, or 0 if there is none. Waits first for pending transactional commits to
   * complete.
   */
  async committed(partition = 0): Promise<number> {
    const { groups, shareGroups } = this.client.admin
    if (this.mode === 'runInTransactions')
      await until(
        'the offsets are stable',
        async () => !(await groups.markedOffsets([this.name])).flat().some(({ isPending }) => isPending),
      )
    const latest = this.mode === 'Queue' ? (await this.client.admin.offsets(this.name, partition)).latest : 0
    const offsets = await (this.mode === 'Queue' ? shareGroups : groups).offsets(this.name)
    const found = offsets.find((entry) => entry.partition === partition)
    if (found === undefined) return 0
    // Treat a lag of 0 as fully committed. In Apache Kafka, a share group's start offset can stay behind even though
    // all records are finished.
    if (!('lag' in found) || found.lag !== 0) return Math.max(0, found.offset)
    return Math.max(found.offset, latest)
  }

  untilCommitted(offset: number): Promise<void> {
    return until(`offset ${offset} is committed`, async () => (await this.committed()) === offset)
  }

  /** Sets the group's offset. Rejects while the group has members. */
  moveOffset(offset: number, partition = 0): Promise<void> {
    const { groups, shareGroups } = this.client.admin
    return (this.mode === 'Queue' ? shareGroups : groups).alterOffsets(this.name, [
      { topic: this.name, partition, offset },
    ])
  }

  /** Reads the committed values of the output topic. */
  async output(): Promise<readonly (number | null)[]> {
    const consumer = this.client.consumer({
      assign: [{ topic: this.outputTopic }],
      until: 'end',
      value: json<number>(),
    })
    const values = []
    for await (const { value } of consumer) values.push(value)
    return values
  }

  private get topics(): readonly string[] {
    return this.mode === 'runInTransactions' ? [this.name, this.outputTopic] : [this.name]
  }

  private async consume(consumer: GroupConsumer<Uint8Array, number>, handle: Handler, run: RunOptions): Promise<void> {
    const { orderBy: _, ...batchOptions } = run
    if (this.mode === 'for await') for await (const record of consumer) await handle([record])
    else if (this.mode === 'batches()') for await (const records of consumer.batches()) await handle(records)
    else if (this.mode === 'run') await consumer.run(run, (record, { signal }) => handle([record], signal))
    else if (this.mode === 'runBatches')
      await consumer.runBatches(batchOptions, ({ records }, { signal }) => handle(records, signal))
    else if (this.mode === 'runBatches by record')
      await consumer.runBatches({ ...batchOptions, mark: 'manual' }, async (batch, { signal }) => {
        for (const record of batch.records) {
          await batch.yieldIfNeeded()
          if (batch.interruption !== null) return
          await handle([record], signal)
          batch.markHandled(record.offset)
        }
      })
    else {
      await using producer = this.client.producer({ transactionalId: `${this.name}-${this.started++}` })
      await consumer.runInTransactions(producer, (records, transaction, { signal }) => {
        const copies = records.map(({ value }) => ({ topic: this.outputTopic, value: String(value) }))
        void transaction.sendAll(copies)
        return handle(records, signal)
      })
    }
  }
}

export function outcome(running: Promise<unknown>): Promise<Error | null> {
  return running.then(
    () => null,
    (error: Error) => error,
  )
}

export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  await eventually(what, holds, TIMEOUT_MS)
}
