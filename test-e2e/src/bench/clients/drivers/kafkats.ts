import { measure } from './measure.ts'

interface Message {
  readonly value: Buffer
}

/** The part of @kafkats/client that is used here. */
interface Kafkats {
  readonly KafkaClient: new (options: object) => {
    connect(): Promise<void>
    producer(options: object): { send(topic: string, messages: Message | readonly Message[]): Promise<unknown> }
    consumer(options: object): {
      runBatch(topic: string, handle: (messages: readonly Message[]) => Promise<void>, options: object): Promise<void>
    }
  }
}

measure(async (load, { bootstrap }) => {
  const { KafkaClient } = (await load('@kafkats/client')) as Kafkats
  const client = new KafkaClient({ clientId: 'bench', brokers: [...bootstrap], logLevel: 'silent' })
  const readInGroup = async (topic: string, groupId: string, onRecord: (bytes: number) => void): Promise<void> => {
    await client.connect()
    const consumer = client.consumer({ groupId, autoOffsetReset: 'earliest', maxRecords: 10_000 })
    const handle = async (messages: readonly Message[]): Promise<void> => {
      for (const { value } of messages) onRecord(value.length)
    }
    await consumer.runBatch(topic, handle, { partitionConcurrency: 3 })
  }
  return {
    producer: async (topic, aim) => {
      await client.connect()
      const producer = client.producer({
        acks: 'all',
        idempotent: true,
        lingerMs: aim === 'latency' ? 0 : 5,
        maxBatchBytes: 65_536,
      })
      return {
        send: (value) => producer.send(topic, { value }),
        sendMany: (values) =>
          producer.send(
            topic,
            values.map((value) => ({ value })),
          ),
      }
    },
    readInGroup,
  }
})
