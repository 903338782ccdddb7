import { setImmediate } from 'node:timers/promises'
import { type BenchRecord, HEADER } from '../payload.ts'
import { type BenchProducer, measure, type OnRecord } from './measure.ts'

interface Message {
  readonly key: Buffer | null
  readonly value: Buffer
  readonly headers?: Readonly<Record<string, Buffer>>
}

function toMessage({ key, value, header }: BenchRecord): Message {
  return header === null ? { key, value } : { key, value, headers: { [HEADER]: header } }
}

/**
 * Combines the records of one turn of the event loop into one call. This client closes its batches at the end of each
 * `send`, whatever `lingerMs` and `maxBatchBytes` are, so single records would each take a request.
 */
function combine(sendMany: BenchProducer['sendMany']): BenchProducer['send'] {
  const records: BenchRecord[] = []
  let sent: Promise<unknown>
  return (record) => {
    if (records.push(record) === 1) sent = setImmediate().then(() => sendMany(records.splice(0)))
    return sent
  }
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
      const producer = client.producer({ acks: 'all', idempotent: true })
      const sendMany: BenchProducer['sendMany'] = (records) => producer.send(topic, records.map(toMessage))
      return {
        send: aim === 'latency' ? (record) => producer.send(topic, toMessage(record)) : combine(sendMany),
        sendMany,
      }
    },
    readInGroup,
  }
})
