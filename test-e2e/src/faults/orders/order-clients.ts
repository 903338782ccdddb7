// How a worker handles orders with each client. kafkajs and @platformatic/kafka are used as their manuals recommend for
// work that must not be lost.
import type { Order } from './handlings.ts'

export const ORDER_CLIENTS = ['millrace', 'kafkajs', 'platformatic'] as const
export type OrderClient = (typeof ORDER_CLIENTS)[number]

export interface WorkerOptions {
  readonly client: OrderClient
  readonly bootstrap: readonly string[]
  readonly group: string
  readonly topic: string
  readonly sessionMs: number
  /** The file in which handled orders are recorded. */
  readonly file: string
}

export interface OrderCallbacks {
  /** Called when the group assigns partitions to this worker. */
  assigned(): void
  /** Resolves when the order is handled. */
  handle(position: { readonly partition: number; readonly offset: number }, order: Order): Promise<void>
}

/**
 * Reads orders until the process ends, and rejects if the client gives up. Each implementation imports its client
 * library lazily, so that a worker loads only one library and starts quickly.
 */
type Consume = (options: WorkerOptions, ends: OrderCallbacks) => Promise<void>

/** The number of records that a worker handles concurrently. */
const CONCURRENCY = 16

const consumeByMillrace: Consume = async ({ bootstrap, group, topic }, ends) => {
  const { createClient, json } = await import('@millrace/client')
  const client = createClient({ bootstrap })
  const onRebalance = ({ assigned }: { readonly assigned: readonly unknown[] }): void => {
    if (assigned.length > 0) ends.assigned()
  }
  const consumer = client.consumer({ group, topics: [topic], value: json<Order>(), onRebalance })
  await consumer.run({ concurrency: CONCURRENCY, orderBy: 'key' }, (record) =>
    ends.handle(record, record.value as Order),
  )
}

const consumeByKafkaJs: Consume = async ({ bootstrap, group, topic, sessionMs }, ends) => {
  const { default: kafkajs } = await import('kafkajs')
  const kafka = new kafkajs.Kafka({ brokers: [...bootstrap], logLevel: kafkajs.logLevel.NOTHING })
  const consumer = kafka.consumer({ groupId: group, sessionTimeout: sessionMs, heartbeatInterval: sessionMs / 6 })
  consumer.on(consumer.events.GROUP_JOIN, () => ends.assigned())
  const crashed = new Promise<never>((_, reject) => {
    consumer.on(consumer.events.CRASH, ({ payload }) => {
      if (!payload.restart) reject(payload.error)
    })
  })
  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    partitionsConsumedConcurrently: CONCURRENCY,
    eachMessage: ({ partition, message }) =>
      ends.handle({ partition, offset: Number(message.offset) }, JSON.parse(String(message.value)) as Order),
  })
  await crashed
}

/** Commits each order manually, because auto-commit may include orders that are still buffered in the stream. */
const consumeByPlatformatic: Consume = async ({ bootstrap, group, topic }, ends) => {
  const { Consumer, jsonDeserializer, stringDeserializer } = await import('@platformatic/kafka')
  const consumer = new Consumer({
    clientId: 'worker',
    bootstrapBrokers: [...bootstrap],
    groupId: group,
    groupProtocol: 'consumer',
    autocommit: false,
    retries: true,
    deserializers: { key: stringDeserializer, value: jsonDeserializer<Order> },
  })
  consumer.on('consumer:group:join', () => ends.assigned())
  consumer.on('consumer:group:rejoin', () => ends.assigned())
  const stream = await consumer.consume({ topics: [topic], mode: 'committed', fallbackMode: 'earliest' })
  for await (const message of stream) {
    await ends.handle({ partition: message.partition, offset: Number(message.offset) }, message.value)
    await message.commit()
  }
}

export const CONSUME: Readonly<Record<OrderClient, Consume>> = {
  millrace: consumeByMillrace,
  kafkajs: consumeByKafkaJs,
  platformatic: consumeByPlatformatic,
}
