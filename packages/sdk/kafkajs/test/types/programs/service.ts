// oxlint-disable typescript/no-unsafe-enum-assignment -- programs pass plain numbers for the enums of kafkajs
// A sample service that consumes, produces and listens to events. It is only type-checked, never run.
import {
  CompressionTypes,
  type ConsumerConfig,
  type EachMessagePayload,
  Kafka,
  KafkaJSError,
  KafkaJSProtocolError,
  logLevel,
  Partitioners,
} from 'kafkajs'

interface Settings extends ConsumerConfig {
  brokers: string[]
}

class Backpressure extends KafkaJSError {
  override readonly name = 'Backpressure'

  constructor() {
    super('slow down', { retriable: true })
  }
}

export async function serve(
  { brokers, ...settings }: Settings,
  report: (...values: (string | number)[]) => void,
): Promise<void> {
  const kafka = new Kafka({
    brokers: async () => brokers,
    ssl: { rejectUnauthorized: true },
    sasl: { mechanism: 'oauthbearer', oauthBearerProvider: async () => ({ value: 'token' }) },
    logLevel: Number(process.env['LEVEL'] ?? logLevel.WARN),
    logCreator:
      () =>
      ({ namespace, log }) =>
        report(namespace, log.message, log['broker']),
  })
  const producer = kafka.producer({ transactionalId: 'billing', createPartitioner: Partitioners.LegacyPartitioner })
  const consumer = kafka.consumer({
    ...settings,
    retry: { restartOnFailure: async (error) => error instanceof Backpressure },
  })

  producer.on('producer.network.request', ({ payload }) => report(payload.apiName, payload.duration))
  consumer.on(consumer.events.CRASH, ({ payload: { error } }) =>
    report(error instanceof KafkaJSProtocolError ? error.code : error.name),
  )
  consumer.on(consumer.events.GROUP_JOIN, ({ payload }) =>
    Object.values(payload.memberAssignment).map((partitions) => report(...partitions)),
  )
  consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => payload.topics.map(({ topic }) => report(topic)))
  for (const name of Object.values(consumer.events)) consumer.on(name, ({ payload }) => report(payload.anything))()

  const eachMessage = async ({ topic, partition, message, pause }: EachMessagePayload): Promise<void> => {
    message.value = Buffer.from(message.headers?.['id']?.toString() ?? '')
    const [sent] = await producer.send({ topic, messages: [message], compression: CompressionTypes.GZIP })
    await consumer.commitOffsets([{ topic, partition, offset: message.offset, metadata: sent?.baseOffset ?? null }])
    setTimeout(pause(), 100)
  }
  await consumer.subscribe({ topics: ['orders', /^refunds/], fromBeginning: true })
  await consumer.run({ eachMessage, autoCommitInterval: null })
  await consumer.run({
    eachBatch: async ({ batch, resolveOffset, uncommittedOffsets }) => {
      const transaction = await producer.transaction()
      await transaction.sendBatch({ topicMessages: [{ topic: 'invoices', messages: batch.messages }] })
      resolveOffset(batch.lastOffset())
      await transaction.sendOffsets({ consumerGroupId: settings.groupId, ...uncommittedOffsets() })
      await transaction.commit()
    },
  })
  consumer.resume(consumer.paused())
}

export async function rewind(kafka: Kafka, groupId: string): Promise<void> {
  const admin = kafka.admin()
  for (const { topic } of await admin.fetchOffsets({ groupId }))
    await admin.setOffsets({ groupId, topic, partitions: await admin.fetchTopicOffsetsByTimestamp(topic, 0) })
}
