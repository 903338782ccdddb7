import type { EventEmitter } from 'node:events'
import { type BenchRecord, HEADER } from '../payload.ts'
import { measure, type OnRecord } from './measure.ts'

interface Report {
  /** The value that was passed to `produce` with the record. */
  readonly opaque: { acknowledged(error: Error | null): void }
}

interface Producer extends EventEmitter {
  connect(): void
  setPollInBackground(set: boolean): void
  // oxlint-disable-next-line max-params -- the library's signature
  produce(
    topic: string,
    partition: null,
    value: Buffer,
    key: Buffer | null,
    timestamp: number,
    opaque: Report['opaque'],
    headers?: readonly object[],
  ): void
}

interface Consumer extends EventEmitter {
  connect(): void
  subscribe(topics: readonly string[]): void
  consume(count: number, done: (error: Error | null, messages?: readonly Parameters<OnRecord>[0][]) => void): void
}

/**
 * The subset of @confluentinc/kafka-javascript used here: the callback API, which is twice as fast as the promise API.
 */
interface Confluent {
  readonly Producer: new (options: object) => Producer
  readonly KafkaConsumer: new (options: object, topicOptions: object) => Consumer
}

const READ_AT_ONCE = 1_000

measure(async (load, { bootstrap }) => {
  const { Producer, KafkaConsumer } = ((await load('@confluentinc/kafka-javascript')) as { default: Confluent }).default
  const servers = { 'bootstrap.servers': bootstrap.join(',') }

  const connected = async <T extends Producer | Consumer>(client: T): Promise<T> => {
    await new Promise((resolve) => {
      client.once('ready', resolve)
      client.connect()
    })
    return client
  }
  const readAll = (consumer: Consumer, onRecord: OnRecord): Promise<never> =>
    new Promise((_, reject) => {
      const more = (): void =>
        consumer.consume(READ_AT_ONCE, (error, messages = []) => {
          if (error !== null) return reject(error)
          for (const message of messages) onRecord(message)
          more()
        })
      more()
    })

  return {
    producer: async (topic, aim) => {
      // With the default of 5 ms, the limit on unacknowledged records would leave this client idle.
      const lingerMs = aim === 'latency' ? 0 : 1
      const options = { acks: -1, 'enable.idempotence': true, 'linger.ms': lingerMs, dr_cb: true }
      const producer = await connected(new Producer({ ...servers, ...options }))
      producer.on('delivery-report', (error: Error | null, { opaque }: Report) => opaque.acknowledged(error))
      producer.setPollInBackground(true)
      const sendMany = (records: readonly BenchRecord[]): Promise<void> =>
        new Promise((resolve, reject) => {
          let left = records.length
          const acknowledged = (error: Error | null): void => {
            if (error !== null) reject(error)
            else if (--left === 0) resolve()
          }
          for (const { key, value, header } of records) {
            const headers = header === null ? undefined : [{ [HEADER]: header }]
            producer.produce(topic, null, value, key, Date.now(), { acknowledged }, headers)
          }
        })
      return { send: (record) => sendMany([record]), sendMany }
    },
    readInGroup: async (topic, group, onRecord) => {
      // By default, the client stops fetching for a second whenever its queue is full.
      const fetching = { 'fetch.queue.backoff.ms': 10 }
      const startsAt = { 'auto.offset.reset': 'earliest' }
      const consumer = await connected(new KafkaConsumer({ ...servers, 'group.id': group, ...fetching }, startsAt))
      consumer.subscribe([topic])
      await readAll(consumer, onRecord)
    },
  }
})
