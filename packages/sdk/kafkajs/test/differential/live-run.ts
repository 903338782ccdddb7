import type { TestCluster } from '@millrace/testing'
import type { Consumer, ConsumerRunConfig, Producer } from 'kafkajs'
import { vi } from 'vitest'
import type { Choices } from './choices.ts'
import { createKafka, GROUP_TIMES, type Library } from './libraries.ts'

export const LIVE_MODES = ['eachMessage', 'eachBatch', 'transactions'] as const

/** Matches the APIs of the requests that a transaction waits for. Requests for connection setup are excluded. */
const TRANSACTION_APIS = /Txn|Produce|Coordinator/

export interface LiveProgram {
  readonly mode: (typeof LIVE_MODES)[number]
  readonly partitions: number
  readonly concurrency: number
  /** The partition of each message, grouped into rounds. The handlers are blocked while a round is written. */
  readonly rounds: readonly (readonly number[])[]
}

export interface LiveCounts {
  messages: number
  batches: number
  commits: number
  transactionRequests: number
}

export function generateLiveProgram(mode: LiveProgram['mode'], choices: Choices): LiveProgram {
  const partitions = choices.between(1, 4)
  const concurrency = mode === 'transactions' ? 1 : choices.between(1, partitions)
  const rounds = choices.list(2, 3, () =>
    choices.list(10 * partitions, 15 * partitions, () => choices.below(partitions)),
  )
  return { mode, partitions, concurrency, rounds }
}

/**
 * Sends messages one by one while the consumer's handlers are blocked, and then counts the batches and commits that the
 * consumer needs to catch up. The handlers stay blocked until all messages of the round are written, so the counts do
 * not depend on machine speed.
 */
export class LiveRun {
  private readonly cluster: TestCluster
  private readonly topic: string
  private readonly program: LiveProgram
  private readonly consumer: Consumer
  private readonly producer: Producer
  private readonly counts: LiveCounts = { messages: 0, batches: 0, commits: 0, transactionRequests: 0 }
  private busy = Promise.withResolvers<void>()

  constructor(library: Library, cluster: TestCluster, { topic, ...program }: LiveProgram & { readonly topic: string }) {
    const kafka = createKafka(library, cluster)
    this.cluster = cluster
    this.topic = topic
    this.program = program
    this.consumer = kafka.consumer({ groupId: topic, ...GROUP_TIMES })
    this.producer = kafka.producer({ transactionalId: topic })
  }

  async run(): Promise<LiveCounts> {
    const { cluster, topic, consumer, producer, counts } = this
    const { partitions, concurrency } = this.program
    await cluster.client.admin.createTopics([topic, `${topic}-out`].map((name) => ({ name, partitions })))
    consumer.on(consumer.events.START_BATCH_PROCESS, () => counts.batches++)
    consumer.on(consumer.events.REQUEST, ({ payload }) => {
      if (payload.apiName === 'OffsetCommit') counts.commits++
    })
    try {
      await producer.connect()
      // Run one transaction before counting requests. The first transaction is retried until the coordinator has
      // loaded, so its request count varies.
      await (await producer.transaction()).abort()
      producer.on(producer.events.REQUEST, ({ payload: { apiName } }) => {
        if (apiName === 'EndTxn') counts.commits++
        if (TRANSACTION_APIS.test(apiName)) counts.transactionRequests++
      })
      await consumer.subscribe({ topic, fromBeginning: true })
      await consumer.run({ partitionsConsumedConcurrently: concurrency, ...this.handlers() })
      await this.sendRounds()
      return { ...counts }
    } finally {
      this.busy.resolve()
      await consumer.disconnect()
      await producer.disconnect()
    }
  }

  private async sendRounds(): Promise<void> {
    const { topic, cluster } = this
    await using source = cluster.client.producer({ lingerMs: 0 })
    const committed = async (): Promise<number> =>
      (await cluster.client.admin.groups.offsets(topic)).reduce((sum, { offset }) => sum + offset, 0)
    let sent = 0
    for (const round of this.program.rounds) {
      for (const partition of round) await source.send({ topic, partition, value: String(sent++) })
      this.busy.resolve()
      await vi.waitUntil(async () => (await committed()) === sent, 50_000)
      this.busy = Promise.withResolvers()
    }
  }

  private handlers(): ConsumerRunConfig {
    const { topic, program } = this
    const handle = (messages: number): Promise<void> => {
      this.counts.messages += messages
      return this.busy.promise
    }
    if (program.mode === 'eachMessage') return { eachMessage: () => handle(1) }
    if (program.mode === 'eachBatch') return { eachBatch: ({ batch }) => handle(batch.messages.length) }
    return {
      autoCommit: false,
      eachBatch: async ({ batch }) => {
        const { partition, messages } = batch
        await handle(messages.length)
        const partitions = [{ partition, offset: String(Number(batch.lastOffset()) + 1) }]
        const transaction = await this.producer.transaction()
        await transaction.send({ topic: `${topic}-out`, messages: messages.map(({ value }) => ({ partition, value })) })
        await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions }] })
        await transaction.commit()
      },
    }
  }
}
