import { type BenchRecord, HEADER } from '../payload.ts'
import { measure, type OnRecord } from './measure.ts'

interface Message {
  readonly key: Buffer | null
  readonly value: Buffer
  readonly headers?: Readonly<Record<string, Buffer>>
}

function toMessage({ key, value, header }: BenchRecord): Message {
  return header === null ? { key, value } : { key, value, headers: { [HEADER]: header } }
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
  const readInGroup = async (topic: string, groupId: string, onRecord: OnRecord): Promise<void> => {
    await client.connect()
    const consumer = client.consumer({ groupId, autoOffsetReset: 'earliest', maxRecords: 10_000 })
    const handle = async (messages: readonly Message[]): Promise<void> => {
      for (const message of messages) onRecord(message)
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
        send: (record) => producer.send(topic, toMessage(record)),
        sendMany: (records) => producer.send(topic, records.map(toMessage)),
      }
    },
    readInGroup,
  }
})
