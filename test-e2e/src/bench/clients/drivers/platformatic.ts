import type { EventEmitter } from 'node:events'
import { type BenchRecord, HEADER } from '../payload.ts'
import { measure } from './measure.ts'

interface Message {
  readonly topic: string
  readonly key: Buffer | undefined
  readonly value: Buffer
  readonly headers: ReadonlyMap<Buffer, Buffer> | undefined
  readonly acknowledged: (() => void) | undefined
}

/** The part of @platformatic/kafka that is used here. */
interface Platformatic {
  readonly Producer: new (options: object) => {
    send(options: { readonly messages: readonly Message[] }): Promise<unknown>
    asStream(options: object): EventEmitter & { write(message: Message): boolean }
  }
  readonly Consumer: new (options: object) => { consume(options: object): Promise<EventEmitter> }
}

const HEADER_KEY = Buffer.from(HEADER)

measure(async (load, { bootstrap }) => {
  const { Producer, Consumer } = (await load('@platformatic/kafka')) as Platformatic
  const options = { clientId: 'bench', bootstrapBrokers: [...bootstrap] }
  return {
    producer: async (topic, aim) => {
      const producer = new Producer({ ...options, acks: -1, idempotent: true })
      const toMessage = ({ key, value, header }: BenchRecord, acknowledged?: () => void): Message => ({
        topic,
        key: key ?? undefined,
        value,
        headers: header === null ? undefined : new Map([[HEADER_KEY, header]]),
        acknowledged,
      })
      const sendMany = (records: readonly BenchRecord[]): Promise<unknown> =>
        producer.send({ messages: records.map((record) => toMessage(record)) })
      if (aim === 'latency') return { send: (record) => producer.send({ messages: [toMessage(record)] }), sendMany }
      // This client's stream API combines single records into batches, and is faster than `send` with `linger`.
      const stream = producer.asStream({ batchSize: 1_000, batchTime: 5, reportMode: 'message', highWaterMark: 10_000 })
      stream.on('delivery-report', ({ message }: { message: Message }) => message.acknowledged?.())
      stream.on('error', (error: Error) => process.emitWarning(error))
      const send = (record: BenchRecord): Promise<unknown> =>
        new Promise<void>((resolve) => stream.write(toMessage(record, resolve)))
      return { send, sendMany }
    },
    readInGroup: async (topic, groupId, onRecord) => {
      const consumer = new Consumer({ ...options, groupId, autocommit: 1_000 })
      const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
      stream.on('data', onRecord)
      await new Promise((_, reject) => stream.on('error', reject))
    },
  }
})
