import { ErrorCode } from '@millrace/base'
import { DependencyError, KafkaError, NonRetriableError, type Producer } from '../../src/index.ts'
import type { Host } from './host.ts'

/** The scope of a failure. `declared` is a dependency that the handler has named, and `denied` is a missing ACL. */
export type Kind = 'record' | 'dependency' | 'declared' | 'denied' | 'process'

export interface Failure {
  readonly kind: Kind
  /** Whether the error is `retriable`, so that `runInTransactions` repeats its transaction. */
  readonly isRetriable?: true
  /** Breaks something on a host of its own, and returns the call that now fails. `topic` exists. */
  readonly prepare: (host: Host, topic: string) => Promise<() => Promise<unknown>>
}

const LARGE = 'x'.repeat(5_000)
const value = 'output'

const throwing =
  (error: () => unknown): Failure['prepare'] =>
  async () =>
  () =>
    Promise.reject(error())

function sending(send: (producer: Producer, topic: string) => Promise<unknown>): Failure['prepare'] {
  return async ({ client }, topic) => {
    const producer = client.producer()
    return () => send(producer, topic)
  }
}

function inOutage(call: (producer: Producer, topic: string, host: Host) => Promise<unknown>): Failure['prepare'] {
  return async (host, topic) => {
    const producer = host.client.producer({ deliveryTimeoutMs: 2_000 })
    await producer.send({ topic, value })
    host.cut()
    await host.process.sleep(100)
    return () => call(producer, topic, host)
  }
}

function withKafkaJS(problem: 'outage' | 'missing topic' | 'disconnected'): Failure['prepare'] {
  return async (host, topic) => {
    const producer = (await host.kafka()).producer()
    await producer.connect()
    if (problem === 'outage') host.cut()
    if (problem === 'disconnected') await producer.disconnect()
    return () => producer.send({ topic: problem === 'missing topic' ? 'nowhere' : topic, messages: [{ value }] })
  }
}

export const FAILURES = {
  'an ordinary error': { kind: 'record', prepare: throwing(() => new Error('no such customer')) },
  'a NonRetriableError': {
    kind: 'record',
    prepare: throwing(() => new NonRetriableError('no such tenant', { cause: new DependencyError('no database') })),
  },
  'an oversized output': {
    kind: 'record',
    prepare: sending((producer, topic) => producer.send({ topic, value: LARGE })),
  },
  'an oversized output in a transaction': {
    kind: 'record',
    async prepare({ client }, topic) {
      const producer = client.producer({ transactionalId: topic })
      const records = [LARGE, value, value].map((text) => ({ topic, value: text }))
      return () => producer.transaction((transaction) => transaction.sendAll(records))
    },
  },
  'a deadline that the handler checks before the send': {
    kind: 'record',
    async prepare(host, topic) {
      const producer = host.client.producer()
      return async () => {
        const signal = host.timeout(100)
        await host.process.sleep(200)
        signal.throwIfAborted()
        await producer.send({ topic, value }, { signal })
      }
    },
  },
  'a deadline that an earlier send has used up': {
    kind: 'dependency',
    prepare: inOutage((producer, topic, host) => {
      const signal = host.timeout(500)
      const send = (): Promise<unknown> => producer.send({ topic, value }, { signal })
      return send().catch(send)
    }),
  },
  'a missing optional output': {
    kind: 'record',
    prepare: sending((producer) => producer.send({ topic: 'replies.7', value })),
  },
  'a missing output whose name is in the payload': {
    kind: 'dependency',
    prepare: sending((producer) => producer.send({ topic: 'paid-orders', value })),
  },
  'a delivery timeout': {
    kind: 'dependency',
    isRetriable: true,
    prepare: inOutage((producer, topic) => producer.send({ topic, value })),
  },
  'a timeout signal': {
    kind: 'dependency',
    prepare: inOutage((producer, topic, host) => producer.send({ topic, value }, { signal: host.timeout(500) })),
  },
  'an outage inside an AggregateError': {
    kind: 'dependency',
    prepare: inOutage((producer, topic) =>
      Promise.any([Promise.reject(new Error('no')), producer.send({ topic, value })]),
    ),
  },
  'an admin call in an outage': {
    kind: 'dependency',
    isRetriable: true,
    prepare: inOutage((_, topic, { client }) => client.admin.describeTopic(topic, { timeoutMs: 2_000 })),
  },
  'a transaction in an outage': {
    kind: 'dependency',
    async prepare(host, topic) {
      host.cut()
      const producer = host.client.producer({ transactionalId: topic })
      return () => producer.transaction(() => undefined, { signal: host.timeout(500) })
    },
  },
  'a KafkaJS send in an outage': { kind: 'dependency', prepare: withKafkaJS('outage') },
  'a KafkaJS send to a missing topic': { kind: 'dependency', prepare: withKafkaJS('missing topic') },
  'a database outage': {
    kind: 'declared',
    prepare: throwing(() => new Error('cannot charge', { cause: new DependencyError('the database is down') })),
  },
  'a missing ACL': {
    kind: 'denied',
    prepare: throwing(() => new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'topic invoices')),
  },
  'a fenced producer': {
    kind: 'process',
    async prepare({ client }, topic) {
      const producer = client.producer({ transactionalId: topic })
      await producer.transaction(() => undefined)
      await client.producer({ transactionalId: topic }).transaction(() => undefined)
      return () => producer.transaction((transaction) => transaction.send({ topic, value }))
    },
  },
  'a closed producer': {
    kind: 'process',
    prepare: sending((producer, topic) => producer.close().then(() => producer.send({ topic, value }))),
  },
  'a disconnected KafkaJS producer': { kind: 'process', prepare: withKafkaJS('disconnected') },
  'a producer without a transactional ID': {
    kind: 'process',
    prepare: sending((producer) => producer.transaction(() => undefined)),
  },
  'an unknown commit outcome': {
    kind: 'process',
    async prepare(host, topic) {
      const producer = host.client.producer({ transactionalId: topic, transactionTimeoutMs: 5_000 })
      const lost = producer.transaction((transaction) => transaction.send({ topic, value }).then(() => host.cut()))
      await lost.catch(() => undefined)
      return () => lost
    },
  },
  'a broken process': {
    kind: 'process',
    prepare: throwing(() => Object.assign(new Error('the license has expired'), { failureScope: 'process' })),
  },
} satisfies Readonly<Record<string, Failure>>
