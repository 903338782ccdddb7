import { DEAD_LETTER_CONFIGS, MillraceError } from '@millrace/base'
import { Producer } from '../../producer/producer.ts'
import type { ConsumedRecord, RecordHeader } from '../../records/record.ts'
import { describeThrown } from '../../thrown.ts'
import { isUnknownTopic } from './delayed-retries.ts'
import { ensureFailureTopic, type FailureTopicDeps } from './failure-topics.ts'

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

export interface DeadLetterTarget extends Omit<FailureTopicDeps, 'signal'> {
  /** The dead letter topic. */
  readonly topic: string
  /** The group that failed to handle the records. */
  readonly group: string
}

/** Throws `MillraceError` CONFIG_INVALID if a group would read its own dead letters, and so copy them without end. */
export function checkNotSubscribed(group: string, topics: FailureTopicDeps['topics'], deadLetter: unknown): void {
  if (typeof deadLetter !== 'string' || !topics.includes(deadLetter)) return
  throw new MillraceError('CONFIG_INVALID', `group ${group} would read its own dead letter topic ${deadLetter}`, {
    fix: 'A record that keeps failing would be copied without end. Set deadLetter to another topic, or remove this one from topics.',
  })
}

/** Writes failed records to the dead letter topic, with their key, value and headers, and the details of the error. */
export class DeadLetterWriter {
  private readonly target: DeadLetterTarget
  private readonly closing = new AbortController()
  private producer: Producer | null = null
  private creation: Promise<void> | null = null

  constructor(target: DeadLetterTarget) {
    this.target = target
  }

  /** Creates the topic if it is missing. Rejects with `KafkaError` if the cluster refuses. */
  prepare(): Promise<void> {
    // The creation outlasts the start of a shutdown, because records can still fail while the consumer finishes.
    const { cluster, topics, topic: name } = this.target
    const deps = { cluster, topics, signal: this.closing.signal }
    this.creation ??= ensureFailureTopic(deps, { name, configs: DEAD_LETTER_CONFIGS }).catch((error: unknown) => {
      this.creation = null
      throw error
    })
    return this.creation
  }

  /** Resolves when all in-sync replicas have the record. */
  async write(record: ConsumedRecord, why: HandlerFailure): Promise<void> {
    const { key, value } = record
    const own = record.headers.filter((header) => !header.key.startsWith(PREFIX))
    const { cluster, group, topic } = this.target
    await this.prepare()
    this.closing.signal.throwIfAborted()
    // Compress, because the record may fit into a topic only when compressed. Every client can read gzip.
    this.producer ??= new Producer(cluster, { compression: 'gzip', injectTraceContext: false })
    const letter = { topic, key, value, headers: [...own, ...this.headers(record, why)] }
    try {
      await this.producer.send(letter)
    } catch (error) {
      if (!isUnknownTopic(error)) throw error
      // An operator has deleted the topic.
      this.creation = null
      await this.prepare()
      await this.producer.send(letter)
    }
    const { counts, log } = cluster.options.telemetry
    counts.deadLetters++
    const origin = { topic: record.topic, partition: record.partition, offset: record.offset }
    log?.('warn', 'dead letter written', { group, ...origin, deadLetter: topic, ...why })
  }

  /** Closes the producer immediately, because the consumer has already awaited all writes. */
  async close(): Promise<void> {
    this.closing.abort()
    await this.producer?.close({ timeoutMs: 0 })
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
