import type { GroupConsumerOptions, ProducerOptions } from '@millrace/client'
import type { Properties } from '../connector.ts'
import { isSecurityKey } from './client-security.ts'

type Read = (text: string) => unknown

const whole: Read = Number

/** Maps Kafka's producer settings to the options of this client. */
const PRODUCER: Readonly<Record<string, readonly [keyof ProducerOptions, Read]>> = {
  acks: ['acks', (text) => (text === '1' || text === '0' ? Number(text) : 'all')],
  'batch.size': ['batchBytes', whole],
  'buffer.memory': ['bufferBytes', whole],
  'compression.type': ['compression', (text) => text],
  'delivery.timeout.ms': ['deliveryTimeoutMs', whole],
  'linger.ms': ['lingerMs', whole],
  'max.request.size': ['maxBatchBytes', whole],
  'request.timeout.ms': ['requestTimeoutMs', whole],
  'transaction.timeout.ms': ['transactionTimeoutMs', whole],
}

const CONSUMER: Readonly<Record<string, readonly [keyof GroupConsumerOptions, Read]>> = {
  'auto.offset.reset': ['from', (text) => (text === 'latest' ? 'latest' : 'earliest')],
  'fetch.max.bytes': ['prefetchBytes', whole],
  'fetch.max.wait.ms': ['maxWaitMs', whole],
  'fetch.min.bytes': ['minBytes', whole],
  'isolation.level': ['committedOnly', (text) => text === 'read_committed'],
  'max.partition.fetch.bytes': ['maxPartitionBytes', whole],
  'session.timeout.ms': ['sessionTimeoutMs', whole],
}

/** Builds the producer options from the worker's `producer.…` and the connector's `producer.override.…` settings. */
export function producerOptions(worker: Properties, connector: Properties): ProducerOptions {
  return {
    ...toClientOptions(PRODUCER, worker, 'producer.'),
    ...toClientOptions(PRODUCER, connector, 'producer.override.'),
  }
}

export function consumerOptions(worker: Properties, connector: Properties): Partial<GroupConsumerOptions> {
  return {
    ...toClientOptions(CONSUMER, worker, 'consumer.'),
    ...toClientOptions(CONSUMER, connector, 'consumer.override.'),
  }
}

/** Returns the maximum number of records per `put`. There is no limit unless `max.poll.records` is set. */
export function maxPollRecords(worker: Properties, connector: Properties): number {
  const text = connector['consumer.override.max.poll.records'] ?? worker['consumer.max.poll.records']
  const max = Number(text ?? Infinity)
  if (max >= 1) return max
  throw new Error(`Invalid value ${text} for configuration max.poll.records: Value must be at least 1`)
}

/** The consumer group of a sink connector. */
export function sinkGroupId(connector: string, properties: Properties): string {
  return properties['consumer.override.group.id'] ?? `connect-${connector}`
}

/** Consumer settings that the worker implements itself for sinks, instead of mapping them to client options. */
const SINK_CONSUMER_KEYS = ['group.id', 'max.poll.records']

/** Returns the connector's client overrides that have no effect. */
export function withoutOption(connector: Properties): readonly string[] {
  const known: Readonly<Record<string, readonly string[]>> = {
    producer: Object.keys(PRODUCER),
    consumer: [...Object.keys(CONSUMER), ...SINK_CONSUMER_KEYS],
  }
  return Object.keys(connector).filter((key) => {
    const [, client, name = ''] = /^(producer|consumer|admin)\.override\.(.+)$/.exec(key) ?? []
    return client !== undefined && known[client]?.includes(name) !== true && !isSecurityKey(name)
  })
}

function toClientOptions(
  known: Readonly<Record<string, readonly [string, Read]>>,
  properties: Properties,
  prefix: string,
): object {
  const options = Object.entries(known).flatMap(([name, [option, read]]) => {
    const text = properties[prefix + name]
    return text === undefined ? [] : [[option, read(text.trim())]]
  })
  return Object.fromEntries(options) as object
}
