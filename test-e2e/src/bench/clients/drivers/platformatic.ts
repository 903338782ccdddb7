import type { EventEmitter } from 'node:events'
import { measure } from './measure.ts'

interface Message {
  readonly topic: string
  readonly value: Buffer
}

interface Sent extends Message {
  readonly acknowledged: () => void
}

/** The part of @platformatic/kafka that is used here. */
interface Platformatic {
  readonly Producer: new (options: object) => {
    send(options: { readonly messages: readonly Message[] }): Promise<unknown>
    asStream(options: object): EventEmitter & { write(message: Sent): boolean }
  }
  readonly Consumer: new (options: object) => { consume(options: object): Promise<EventEmitter> }
}

measure(async (load, { bootstrap }) => {
  const { Producer, Consumer } = (await load('@platformatic/kafka')) as Platformatic
  const options = { clientId: 'bench', bootstrapBrokers: [...bootstrap] }
  return {
    producer: async (topic, aim) => {
      const producer = new Producer({ ...options, acks: -1, idempotent: true })
      const sendMany = (values: readonly Buffer[]): Promise<unknown> =>
        producer.send({ messages: values.map((value) => ({ topic, value })) })
      if (aim === 'latency') return { send: (value) => sendMany([value]), sendMany }
      // This client's stream API combines single records into batches.
      const stream = producer.asStream({ batchSize: 1_000, batchTime: 5, reportMode: 'message', highWaterMark: 10_000 })
      stream.on('delivery-report', ({ message }: { message: Sent }) => message.acknowledged())
      stream.on('error', (error: Error) => process.emitWarning(error))
      const send = (value: Buffer): Promise<unknown> =>
        new Promise<void>((resolve) => stream.write({ topic, value, acknowledged: resolve } satisfies Sent))
      return { send, sendMany }
    },
    readInGroup: async (topic, groupId, onRecord) => {
      const consumer = new Consumer({ ...options, groupId, autocommit: 1_000 })
      const stream = await consumer.consume({ topics: [topic], mode: 'earliest' })
      stream.on('data', ({ value }: Message) => onRecord(value.length))
      await new Promise((_, reject) => stream.on('error', reject))
    },
  }
})
