// Generates random sequences of producer and admin calls, both valid and invalid. After each sequence, a consumer from
// the library under test reads back the written records.
import type { TestCluster } from '@millrace/testing'
import type { Admin, ICustomPartitioner, Message, Producer, ProducerRecord, RecordMetadata } from 'kafkajs'
import type { Choices } from './choices.ts'
import { areMarkersWritten, createKafka, GROUP_TIMES, type Library } from './libraries.ts'
import { format, Transcript } from './transcript.ts'

interface Context {
  readonly library: Library
  readonly choices: Choices
  /** The topic's name, which is also the name of the group whose offsets the calls change. */
  readonly topic: string
  readonly producer: Producer
  readonly transactional: Producer
  readonly admin: Admin
}

const PARTITIONS = 3
const TIMESTAMP = Date.now()
const MAX_MESSAGE_BYTES = 10_000

const byKeyLength: ICustomPartitioner =
  () =>
  ({ message, partitionMetadata }) =>
    message.partition ?? (message.key?.length ?? 0) % partitionMetadata.length

function generateMessage(choices: Choices): Message {
  const text = (): string => `größe-${choices.below(1_000)}`
  const data = (): string | Buffer => choices.pick([text(), text(), Buffer.from(text()), ''])
  return {
    // Always set a key or a partition, because other records would go to a random partition.
    ...(choices.oneIn(3) ? { partition: choices.below(PARTITIONS) } : { key: data() }),
    ...(choices.oneIn(2) ? { headers: { single: data(), repeated: choices.list(0, 3, data) } } : {}),
    value: choices.oneIn(6) ? null : data(),
    timestamp: String(TIMESTAMP + choices.below(100)),
  }
}

function generateRecord({ choices, topic }: Context): ProducerRecord {
  return { topic, messages: choices.list(1, 6, () => generateMessage(choices)) }
}

function byPartition<T extends { readonly partition: number }>(items: readonly T[]): T[] {
  return items.toSorted((a, b) => a.partition - b.partition)
}

const CALLS: Readonly<Record<string, (context: Context) => Promise<unknown>>> = {
  async send(context) {
    const { None, GZIP } = context.library.CompressionTypes
    const compression = context.choices.pick([None, GZIP])
    return byPartition(await context.producer.send({ ...generateRecord(context), compression }))
  },
  async sendBatch(context) {
    const topicMessages = context.choices.list(0, 3, () => generateRecord(context))
    return byPartition(await context.producer.sendBatch({ topicMessages }))
  },
  invalidSend({ producer, choices, topic }) {
    const record = choices.pick<object>([
      { topic },
      { topic, messages: [] },
      { topic, messages: [{ key: 'no value' }] },
      { topic: '', messages: [{ value: 'no topic' }] },
    ])
    return producer.send(record as ProducerRecord)
  },
  oversizedSend: ({ producer, topic }) =>
    producer.send({ topic, messages: [{ partition: 0, value: 'x'.repeat(MAX_MESSAGE_BYTES) }] }),
  idempotentSendWithOneAck: (context) => context.transactional.send({ ...generateRecord(context), acks: 1 }),
  transactionWithoutId: ({ producer }) => producer.transaction(),
  async sendWhileDisconnected(context) {
    await context.producer.disconnect()
    try {
      return await context.producer.send(generateRecord(context))
    } finally {
      await context.producer.connect()
    }
  },
  async transaction(context) {
    const { choices, topic } = context
    const transaction = await context.transactional.transaction()
    const results: RecordMetadata[][] = []
    for (const record of choices.list(1, 2, () => generateRecord(context)))
      results.push(byPartition(await transaction.send(record)))
    const partitions = [{ partition: choices.below(PARTITIONS), offset: String(choices.below(5)) }]
    if (choices.oneIn(2)) await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions }] })
    const wasActive = transaction.isActive()
    await transaction[choices.pick(['commit', 'abort'])]()
    if (choices.oneIn(4)) await transaction.send(generateRecord(context))
    return { results, wasActive, isActive: transaction.isActive() }
  },
  createExistingTopic: ({ admin, topic }) => admin.createTopics({ topics: [{ topic }] }),
  createInvalidTopic: ({ admin, choices, topic }) =>
    admin.createTopics({
      topics: choices.pick([() => [{ topic }, { topic }], () => [{ topic: 'wide', replicationFactor: 5 }]])(),
    }),
  removePartitions: ({ admin, topic }) => admin.createPartitions({ topicPartitions: [{ topic, count: 1 }] }),
  fetchTopicMetadata: ({ admin, topic }) => admin.fetchTopicMetadata({ topics: [topic] }),
  fetchTopicOffsets: async ({ admin, topic }) => byPartition(await admin.fetchTopicOffsets(topic)),
  fetchTopicOffsetsByTimestamp: async ({ admin, choices, topic }) =>
    byPartition(await admin.fetchTopicOffsetsByTimestamp(topic, TIMESTAMP + choices.below(120))),
  deleteTopicRecords: ({ admin, choices, topic }) =>
    admin.deleteTopicRecords({ topic, partitions: [{ partition: 0, offset: choices.pick(['-1', '1000']) }] }),
  async fetchOffsets({ admin, choices, topic }) {
    const topics = await admin.fetchOffsets({ groupId: topic, ...(choices.oneIn(2) ? { topics: [topic] } : {}) })
    return topics.map(({ partitions, ...rest }) => ({ ...rest, partitions: byPartition(partitions) }))
  },
  describeConfigs: ({ admin, choices, library, topic }) =>
    admin.describeConfigs({
      includeSynonyms: choices.oneIn(2),
      resources: [
        {
          type: library.ConfigResourceTypes.TOPIC,
          name: topic,
          configNames: [choices.pick(['max.message.bytes', 'retention.ms'])],
        },
      ],
    }),
  deleteUnknownGroup: ({ admin }) => admin.deleteGroups(['unknown']),
}

/**
 * `send` and `transaction` are repeated so that they are picked more often, which gives the other calls data to read.
 */
const CALL_NAMES = [...Object.keys(CALLS), 'send', 'send', 'send', 'transaction', 'transaction']

export async function runCalls(
  library: Library,
  cluster: TestCluster,
  topic: string,
  choices: Choices,
): Promise<Transcript> {
  const configs = { 'max.message.bytes': String(MAX_MESSAGE_BYTES) }
  await cluster.client.admin.createTopic({ name: topic, partitions: PARTITIONS, configs })
  await cluster.client.admin.groups.offsets(topic)
  const transcript = new Transcript(library)
  const kafka = createKafka(library, cluster)
  const { DefaultPartitioner, LegacyPartitioner } = library.Partitioners
  const createPartitioner = choices.pick([DefaultPartitioner, LegacyPartitioner, byKeyLength])
  const producer = kafka.producer({ createPartitioner, idempotent: choices.oneIn(2) })
  const transactional = kafka.producer({ createPartitioner, idempotent: true, transactionalId: topic })
  const admin = kafka.admin()
  for (const name of [producer.events.CONNECT, producer.events.DISCONNECT])
    producer.on(name, ({ type }) => transcript.add('calls', type))
  const context = { library, choices, topic, producer, transactional, admin }
  try {
    await Promise.all([producer, transactional, admin].map((client) => client.connect()))
    // `deleteTopicRecords` of kafkajs fails unless an earlier call has loaded the metadata.
    await admin.fetchTopicOffsets(topic)
    for (const name of choices.list(15, 25, () => choices.pick(CALL_NAMES))) {
      await transcript.call('calls', name, () => CALLS[name]?.(context))
      if (name === 'transaction')
        await transcript.waitUntil('the markers are written', () => areMarkersWritten(cluster))
    }
    await readBack(context, cluster, transcript)
  } finally {
    await Promise.all([producer, transactional, admin].map((client) => client.disconnect()))
  }
  return transcript
}

async function readBack(
  { library, choices, topic }: Context,
  cluster: TestCluster,
  transcript: Transcript,
): Promise<void> {
  const consumer = createKafka(library, cluster).consumer({ ...GROUP_TIMES, groupId: `${topic}-reader` })
  let hasFetched = false
  let unfinished = PARTITIONS
  consumer.on(consumer.events.FETCH, () => void (hasFetched = true))
  try {
    await consumer.connect()
    await consumer.subscribe({ topic, ...(choices.oneIn(4) ? {} : { fromBeginning: true }) })
    await consumer.run({
      eachMessage: async ({ partition, message: { offset, key, value, headers, timestamp, attributes } }) => {
        if (String(value) === 'last') unfinished--
        else transcript.add(`partition ${partition}`, format({ offset, key, value, headers, timestamp, attributes }))
      },
    })
    await transcript.waitUntil('the consumer has its positions', () => hasFetched)
    await cluster.send(
      topic,
      Array.from({ length: PARTITIONS }, (_, partition) => ({ partition, value: 'last' })),
    )
    await transcript.waitUntil('the last records are delivered', () => unfinished === 0)
  } finally {
    await consumer.disconnect()
  }
}
