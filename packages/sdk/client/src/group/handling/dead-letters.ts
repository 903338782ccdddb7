import type { Cluster } from '../../cluster/cluster.ts'
import { Producer } from '../../producer/producer.ts'
import type { ConsumedRecord, RecordHeader } from '../../records/record.ts'
import { rethrowNeeding } from '../../security/authorization-error.ts'
import { describeThrown } from '../../thrown.ts'

/** Kafka Connect's dead letter queue headers, which tools and scripts know; the values are strings. */
const PREFIX = '__connect.errors.'
/** Stack traces are truncated to this length. More adds little, and could exceed the topic's size limit. */
const MAX_STACK = 8_000
const MAX_MESSAGE = 2_000

/** Why a record was dead-lettered. */
export interface HandlerFailure {
  readonly error: unknown
  readonly attempts: number
}

export interface DeadLetterTarget {
  readonly cluster: Cluster
  /** The dead letter topic. */
  readonly topic: string
  /** The group that failed to handle the records. */
  readonly group: string
  /** Aborts `check`. */
  readonly signal: AbortSignal
}

/** Writes failed records to the dead letter topic, with their key, value and headers, and the details of the error. */
export class DeadLetterWriter {
  private readonly target: DeadLetterTarget
  private readonly producer: Producer

  constructor(target: DeadLetterTarget) {
    this.target = target
    // Compress, because the record may fit into a topic only when compressed. Every client can read gzip.
    this.producer = new Producer(target.cluster, { compression: 'gzip', injectTraceContext: false })
  }

  /**
   * Rejects with `KafkaError` if the topic is missing and cannot be created, so that the consumer fails at startup
   * rather than at the first dead letter.
   */
  async check(): Promise<void> {
    const { cluster, topic, signal } = this.target
    await cluster.topicOrNew(topic, signal).catch(rethrowNeeding('write'))
  }

  /** Resolves when all in-sync replicas have the record. */
  async write(record: ConsumedRecord, why: HandlerFailure): Promise<void> {
    const { key, value } = record
    const own = record.headers.filter((header) => !header.key.startsWith(PREFIX))
    const { cluster, group, topic } = this.target
    await this.producer.send({ topic, key, value, headers: [...own, ...this.headers(record, why)] })
    const { counts, log } = cluster.options.telemetry
    counts.deadLetters++
    const origin = { topic: record.topic, partition: record.partition, offset: record.offset }
    log?.('warn', 'dead letter written', { group, ...origin, deadLetter: topic, ...why })
  }

  /** Closes the producer immediately, because the consumer has already awaited all writes. */
  async close(): Promise<void> {
    await this.producer.close({ timeoutMs: 0 })
  }

  private headers(record: ConsumedRecord, { error, attempts }: HandlerFailure): readonly RecordHeader[] {
    const { topic, partition, offset, timestamp } = record
    const { name: type, message, stack } = describeThrown(error)
    const values = {
      topic,
      partition,
      offset,
      timestamp,
      'consumer.group': this.target.group,
      attempts,
      'exception.class.name': type.slice(0, MAX_MESSAGE),
      'exception.message': message.slice(0, MAX_MESSAGE),
      'exception.stacktrace': stack.slice(0, MAX_STACK),
    }
    return Object.entries(values).map(([name, text]) => ({ key: PREFIX + name, value: Buffer.from(`${text}`) }))
  }
}
