import { ErrorCode, fixedConfigs, MillraceError, scheduleTopic } from '@millrace/base'
import { retryTopic } from '@millrace/protocol'
import type { Cluster } from '../../cluster/cluster.ts'
import { KafkaError } from '../../errors.ts'
import { NonRetriableError } from '../../failure-scope.ts'
import { Producer } from '../../producer/producer.ts'
import type { Duration } from '../../records/record.ts'
import { type Retried, retryHeaders } from '../../records/retried.ts'
import { rethrowNeeding } from '../../security/authorization-error.ts'
import { isSubscribed } from '../membership/subscribed-topics.ts'
import { ensureFailureTopic } from './failure-topics.ts'
import type { RetryOptions } from './options.ts'

export interface RetryDeps {
  readonly cluster: Cluster
  readonly group: string
  /** Aborts `prepare`. */
  readonly signal: AbortSignal
  /** The group consumer's `commit` option. */
  readonly commit?: 'handled' | 'manual'
}

/**
 * The error codes for a record that is too large. Trying to schedule such a record again would fail in the same way.
 */
const TOO_LARGE: ReadonlySet<unknown> = new Set([ErrorCode.MESSAGE_TOO_LARGE, ErrorCode.RECORD_LIST_TOO_LARGE])

const COLLISION_FIX =
  'On this cluster, groups whose names differ only in "." and "_" cannot both have a retry topic. Use retry.attempts in one of them.'

/**
 * Schedules failed records for later delivery to the group's own retry topic. While a record waits, it does not occupy
 * a worker, hold a lock or block its partition.
 */
export class DelayedRetries {
  readonly topic: string
  private readonly deps: RetryDeps
  private readonly delays: readonly Duration[]
  private readonly producer: Producer
  private subscription: readonly (string | RegExp)[] = []

  private constructor(deps: RetryDeps, delays: readonly Duration[]) {
    this.topic = retryTopic(deps.group)
    this.deps = deps
    this.delays = [...delays]
    // Compress, because the record may fit into a topic only when compressed. Every client can read gzip.
    this.producer = new Producer(deps.cluster, { compression: 'gzip', injectTraceContext: false })
  }

  /** Returns null if `delays` is not set. Throws `MillraceError` CONFIG_INVALID for options that conflict with it. */
  static of(deps: RetryDeps, { delays, ...others }: RetryOptions = {}): DelayedRetries | null {
    if (delays === undefined) return null
    // Manual commits are unsafe with delayed retries. A retried record has its original offset, so a handler that
    // committed that offset would rewind the partition.
    if (deps.commit === 'manual')
      throw new MillraceError('CONFIG_INVALID', "retry.delays cannot be combined with commit: 'manual'", {
        fix: 'Remove the option commit.',
      })
    const [name] = Object.entries(others).find(([, value]) => value !== undefined) ?? []
    if (name === undefined) return new DelayedRetries(deps, delays)
    throw new MillraceError('CONFIG_INVALID', `retry.delays cannot be combined with retry.${name}`, {
      fix: `Remove ${name}. A record gets one attempt more than there are delays.`,
    })
  }

  /**
   * Creates the retry topic if it is missing, and adds it to the subscription. Rejects if no scheduler serves the
   * topic, so that the consumer fails at startup rather than at the first retry.
   */
  async prepare(topics: readonly (string | RegExp)[]): Promise<readonly (string | RegExp)[]> {
    const { cluster, signal } = this.deps
    const { topic } = this
    this.subscription = [...topics, topic]
    await this.createTopic()
    await cluster.topic(scheduleTopic(topic), signal).catch(rethrowNeeding('write'))
    return this.subscription
  }

  /**
   * Throws if a retried record comes from a topic that this consumer does not subscribe to, because the handler does
   * not expect such records. This happens if a member with a different subscription scheduled the retry.
   */
  checkOrigin({ record: { topic }, failures }: Retried): void {
    if (failures === 0 || isSubscribed(topic, this.subscription)) return
    throw new NonRetriableError(
      `group ${this.deps.group} has a retry of topic ${topic}, which this member does not read; with retry.delays, all members need the same topics`,
    )
  }

  /** Schedules a record's next attempt. Resolves with false if the record will not be retried. */
  async schedule({ record, failures }: Retried, thrown: unknown): Promise<boolean> {
    const deliverAfter = this.delays[failures]
    if (deliverAfter === undefined) return false
    const { key, value } = record
    const headers = retryHeaders({ record, failures: failures + 1 }, this.deps.group, thrown)
    try {
      await this.producer.send({ topic: this.topic, key, value, headers, deliverAfter })
      return true
    } catch (error) {
      // An operator has deleted the retry topic, so recreate it for the next attempt.
      if (isUnknownTopic(error)) await this.createTopic()
      if (!(error instanceof KafkaError && TOO_LARGE.has(error.code))) throw error
      const { cluster, group } = this.deps
      const name = `topic ${record.topic} partition ${record.partition} offset ${record.offset}`
      cluster.world.warn('MILLRACE_RETRY_TOO_LARGE', `group ${group}: ${name} is not retried: ${error.message}`)
      return false
    }
  }

  /** Like `schedule`, but if the retry topic was deleted, waits until it has been recreated and tries once more. */
  async scheduleOrRecreate(retried: Retried, thrown: unknown): Promise<boolean> {
    try {
      return await this.schedule(retried, thrown)
    } catch (error) {
      if (!isUnknownTopic(error)) throw error
      await this.deps.cluster.topic(scheduleTopic(this.topic), this.deps.signal)
      return this.schedule(retried, thrown)
    }
  }

  /** Closes the producer immediately, because the consumer has already awaited all writes. */
  async close(): Promise<void> {
    await this.producer.close({ timeoutMs: 0 })
  }

  private async createTopic(): Promise<void> {
    const { cluster, signal } = this.deps
    const { topic: name, subscription: topics } = this
    await ensureFailureTopic({ cluster, topics, signal }, { name, configs: fixedConfigs(name) }).catch(
      (error: unknown) => {
        const isCollision = error instanceof KafkaError && error.code === ErrorCode.INVALID_TOPIC_EXCEPTION
        throw isCollision ? Object.assign(error, { fix: COLLISION_FIX }) : error
      },
    )
  }
}

export function isUnknownTopic(error: unknown): boolean {
  return error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}
