// The consumer programs that `sdk.ts --live` measures. Each uses its client's default settings, except where a comment
// explains a change.
import type { Readable } from 'node:stream'
import type kafkajs from 'kafkajs'
import type * as millrace from '../../src/index.ts'
import type { Load } from '../clients/measure.ts'

export const PARTITIONS = 3

/** The kind of handler that each consumption mode uses. Only modes with the same kind of handler are compared. */
export const HANDLERS = {
  loop: 'record',
  run: 'record',
  queue: 'record',
  eachMessage: 'record',
  batches: 'batch',
  runBatches: 'batch',
  eachBatch: 'batch',
  transactions: 'transaction',
} as const

export type Mode = keyof typeof HANDLERS

const KAFKAJS_MODES: readonly Mode[] = ['eachMessage', 'eachBatch', 'transactions']

/** The program and the modes of each client, by its key in `CLIENTS`. */
export const PROGRAMS = {
  millrace: { run: runMillrace, modes: ['loop', 'run', 'queue', 'batches', 'runBatches', 'transactions'] },
  'millrace-kafkajs': { run: runKafkaJs, modes: KAFKAJS_MODES },
  kafkajs: { run: runKafkaJs, modes: KAFKAJS_MODES },
  confluent: { run: runConfluent, modes: KAFKAJS_MODES },
  platformatic: { run: runPlatformatic, modes: ['loop', 'batches', 'transactions'] },
} satisfies Record<string, { run: (context: Context) => Promise<void>; modes: readonly Mode[] }>

export type ClientName = keyof typeof PROGRAMS

export interface LiveJob {
  readonly client: ClientName
  readonly mode: Mode
  readonly bootstrap: readonly string[]
  /** The input topic. Its name is also the group and the transactional ID. */
  readonly topic: string
  /** The topic to which transactions copy the records. */
  readonly output: string
  /** A module that imports packages from the directory in which the client is installed. */
  readonly installed: string
}

export interface LiveRecord {
  readonly value: Uint8Array | null
}

interface Context extends LiveJob {
  readonly load: Load
  readonly onRecord: (record: LiveRecord) => Promise<void>
  readonly onBatch: (records: readonly LiveRecord[]) => Promise<void>
}

async function runMillrace({ load, bootstrap, mode, topic, output, onRecord, onBatch }: Context): Promise<void> {
  const client = ((await load('@millrace/client')) as typeof millrace).createClient({ bootstrap })
  const subscription = { group: topic, topics: [topic] }
  const options = { concurrency: PARTITIONS }
  if (mode === 'queue') return await client.queue(subscription).run(options, onRecord)
  const consumer = client.consumer(subscription)
  if (mode === 'loop') for await (const record of consumer) await onRecord(record)
  else if (mode === 'run') await consumer.run(options, onRecord)
  else if (mode === 'batches') for await (const records of consumer.batches()) await onBatch(records)
  else if (mode === 'runBatches') await consumer.runBatches(options, ({ records }) => onBatch(records))
  else
    await consumer.runInTransactions(client.producer({ transactionalId: topic }), async (records, transaction) => {
      await onBatch(records)
      await transaction.sendAll(records.map(({ value }) => ({ topic: output, value })))
    })
}

async function runKafkaJs(context: Context): Promise<void> {
  const { load, bootstrap, topic, mode } = context
  const { Kafka, logLevel } = ((await load('kafkajs')) as { default: typeof kafkajs }).default
  const kafka = new Kafka({ brokers: [...bootstrap], logLevel: logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: topic })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  if (mode !== 'transactions') return await consumer.run(plainHandler(context))
  const producer = kafka.producer({ transactionalId: topic, idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  await consumer.run({ autoCommit: false, eachBatch: copyingHandler(context, producer, { consumerGroupId: topic }) })
}

/**
 * The subset of Confluent's promise API that is used here. Its callback API is unsuitable, because it does not await
 * handlers.
 */
interface Confluent {
  readonly KafkaJS: {
    readonly Kafka: new (options: object) => {
      consumer(options: object): kafkajs.Consumer
      producer(options: object): kafkajs.Producer
    }
  }
}

async function runConfluent(context: Context): Promise<void> {
  const { load, bootstrap, topic, mode } = context
  const { KafkaJS } = ((await load('@confluentinc/kafka-javascript')) as { default: Confluent }).default
  const kafka = new KafkaJS.Kafka({ kafkaJS: { brokers: bootstrap, logLevel: 0 } })
  const consumer = kafka.consumer({
    kafkaJS: { groupId: topic, fromBeginning: true, autoCommit: mode !== 'transactions' },
    // Lift the batch limit. The default of 32 records would cap a 20 ms handler at 1,600 records per second.
    'js.consumer.max.batch.size': -1,
  })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic] })
  if (mode !== 'transactions') return await consumer.run(plainHandler(context))
  // Disable lingering. Each transaction has only one send, so there are no further records to wait for.
  const producer = kafka.producer({ kafkaJS: { transactionalId: topic }, 'linger.ms': 0 })
  await producer.connect()
  await consumer.run({ eachBatch: copyingHandler(context, producer, { consumer }) })
}

function plainHandler({ mode, onRecord, onBatch }: Context): kafkajs.ConsumerRunConfig {
  const options = { partitionsConsumedConcurrently: PARTITIONS }
  return mode === 'eachMessage'
    ? { ...options, eachMessage: ({ message }) => onRecord(message) }
    : { ...options, eachBatch: ({ batch }) => onBatch(batch.messages) }
}

/**
 * Returns a handler that copies each batch in a transaction. `group` identifies the consumer in the form that the
 * client expects.
 */
function copyingHandler(
  { onBatch, output }: Context,
  producer: kafkajs.Producer,
  group: object,
): kafkajs.EachBatchHandler {
  return async ({ batch }) => {
    const { topic, partition, messages } = batch
    const transaction = await producer.transaction()
    await onBatch(messages)
    await transaction.send({ topic: output, messages: messages.map(({ value }) => ({ value })) })
    const topics = [{ topic, partitions: [{ partition, offset: String(Number(batch.lastOffset()) + 1) }] }]
    await transaction.sendOffsets({ ...(group as { consumerGroupId: string }), topics })
    await transaction.commit()
  }
}

interface PlatformaticMessage extends LiveRecord {
  readonly partition: number
}

/** The part of @platformatic/kafka that is used here. */
interface Platformatic {
  readonly Consumer: new (options: object) => { consume(options: object): Promise<Readable> }
  readonly Producer: new (options: object) => {
    beginTransaction(): Promise<{
      send(options: object): Promise<unknown>
      addConsumer(consumer: object): Promise<void>
      addOffset(message: PlatformaticMessage): Promise<void>
      commit(): Promise<void>
    }>
  }
}

async function runPlatformatic({ load, bootstrap, mode, topic, output, onRecord, onBatch }: Context): Promise<void> {
  const { Consumer, Producer } = (await load('@platformatic/kafka')) as Platformatic
  const options = { clientId: 'bench', bootstrapBrokers: [...bootstrap] }
  // Commit once a second, because by default this client commits after every fetch.
  const consumer = new Consumer({ ...options, groupId: topic, autocommit: mode === 'transactions' ? false : 1_000 })
  // Raise the buffer limit, because the default of 1,024 records would cap the batch size.
  const stream = await consumer.consume({ topics: [topic], mode: 'earliest', highWaterMark: 10_000 })
  if (mode === 'loop') for await (const message of stream) await onRecord(message as PlatformaticMessage)
  if (mode === 'batches') for await (const messages of readBatches(stream)) await onBatch(messages)
  const producer = new Producer({ ...options, idempotent: true, transactionalId: topic })
  for await (const messages of readBatches(stream)) {
    const transaction = await producer.beginTransaction()
    await onBatch(messages)
    await transaction.send({ messages: messages.map(({ value }) => ({ topic: output, value })) })
    await transaction.addConsumer(consumer)
    const lastMessages = new Map(messages.map((message) => [message.partition, message]))
    for (const message of lastMessages.values()) await transaction.addOffset(message)
    await transaction.commit()
  }
}

/**
 * Emulates batches, which @platformatic/kafka lacks, by taking everything that its stream has buffered from any
 * partition.
 */
async function* readBatches(stream: Readable): AsyncGenerator<PlatformaticMessage[]> {
  for await (const first of stream) {
    const messages = [first as PlatformaticMessage]
    while (stream.readableLength > 0) messages.push(stream.read() as PlatformaticMessage)
    yield messages
  }
}
