import { isDeepStrictEqual } from 'node:util'
import { ErrorCode, isRetriable, type Logger } from '@millrace/base'
import {
  BatchError,
  type Client,
  type ConfigEntry,
  isAuthorizationError,
  KafkaError,
  SendAllError,
} from '@millrace/client'
import { changelogTopic, keepsLate, lateTopic, type SubTopology, type Topology } from '../../graph/topology.ts'
import { StepError } from '../../task/step-error.ts'
import { UnstorableError } from '../../task/store.ts'
import { batchBytes, NO_LIMITS, RefusedError, type TopicLimits } from '../../task/topic-limits.ts'
import type { RunSettings } from '../options.ts'
import { type Refused, RefusedCommit } from './outputs.ts'
import type { World } from '../world.ts'

/** The producer's default batch size. */
const BATCH_BYTES = 900_000
/**
 * How long to remember a topic limit that was inferred from a rejected record. The inferred limit must expire, because
 * an operator may raise the real one. It is discarded at the first commit after this time.
 */
const LEARNED_MS = 60_000
/** How long a record may be in flight to the broker. */
const TRANSIT_MARGIN_MS = 60_000
/** The retention that is assumed for a topic whose settings the user may not read, which is the brokers' default. */
const UNKNOWN_RETENTION_MS = 7 * 86_400_000

/** The topics that the tasks of a sub-topology write to. */
export function writtenBy(
  subTopology: SubTopology,
  topology: Topology,
  { deadLetterTopic }: Pick<RunSettings, 'deadLetterTopic'>,
): string[] {
  const deadLetters = deadLetterTopic === null ? [] : [deadLetterTopic]
  const changelogs = subTopology.stores.map((store) => changelogTopic(topology.name, store))
  const late = keepsLate(topology, subTopology) ? [lateTopic(topology.name)] : []
  return [...new Set([...subTopology.sinks.map(({ topic }) => topic), ...changelogs, ...deadLetters, ...late])]
}

/**
 * Tracks the limits, such as record size and timestamp range, of the topics that a task writes to. The limits are read
 * from the topic configs whenever the task starts.
 *
 * A broker can still reject a commit if the configs have changed or are unreadable, or if its clock differs from the
 * worker's. The limit is then inferred from the rejection, so that the next attempt can identify the offending record.
 */
export class WrittenTopics {
  /**
   * Whether values are validated as they are stored (see `TaskOptions`). That is slow, so it is enabled only after a
   * commit has failed on an unstorable value.
   */
  checksState = false
  private readonly world: World
  private readonly client: Pick<Client, 'admin'>
  private readonly topics: readonly string[]
  private readonly log: Logger
  private readonly settings = new Map<string, TopicLimits>()
  private readonly retentions = new Map<string, number>()
  /** The limits inferred from rejections, which are stricter than the topic settings. */
  private readonly learned = new Map<string, TopicLimits>()
  private learnedBatchBytes = BATCH_BYTES
  private learnedAt = -Infinity

  constructor(
    { world, client }: { readonly world: World; readonly client: Pick<Client, 'admin'> },
    topics: readonly string[],
    log: Logger,
  ) {
    this.world = world
    this.log = log
    this.client = client
    this.topics = topics
  }

  limits(topic: string): TopicLimits {
    return this.learned.get(topic) ?? this.settings.get(topic) ?? NO_LIMITS
  }

  /** The age of a timestamp at which a topic deletes its record, or Infinity. */
  retentionMs(topic: string): number {
    return this.retentions.get(topic) ?? Infinity
  }

  /**
   * The maximum size of a record batch that all written topics accept. The producer must stay below it, because an
   * oversized batch cannot be split and resent within a transaction. The value includes a safety margin, because the
   * producer only estimates the size of a batch's last record.
   */
  get maxBatchBytes(): number {
    const min = Math.min(...this.topics.map((topic) => this.limits(topic).maxBytes))
    return Math.max(1, Math.floor(Math.min(this.learnedBatchBytes, 0.875 * min)))
  }

  /** Reads the settings. Resolves with whether they have changed. */
  async read(): Promise<boolean> {
    if (this.topics.length === 0) return false
    const resources = this.topics.map((name) => ({ type: 'topic', name }) as const)
    const outcomes = await this.client.admin.configs
      .describe(resources, { documentation: false })
      .catch((error: unknown) => (error instanceof BatchError ? error.outcomes : Promise.reject(error as Error)))
    // Tolerate broker errors, because permission to write to a topic does not imply permission to read its settings.
    const failure = outcomes.find((outcome) => outcome instanceof Error && !(outcome instanceof KafkaError))
    if (failure instanceof Error) throw failure
    let hasChanged = false
    for (const [at, topic] of this.topics.entries()) {
      const outcome = outcomes[at]
      if (isAuthorizationError(outcome)) {
        this.log.warn(
          { error: outcome },
          'cannot read the limits of a topic, so each rejected result restarts the task',
        )
        // The topic's limits can no longer be read, so forget the cached ones. If an operator has raised a limit, the
        // cached value would fail records that the topic accepts.
        if (this.settings.delete(topic)) hasChanged = true
        this.retentions.set(topic, UNKNOWN_RETENTION_MS)
      }
      if (outcome instanceof Error) continue
      this.retentions.set(topic, parseRetention(outcome as readonly ConfigEntry[]))
      const limits = parseLimits(outcome as readonly ConfigEntry[])
      if (isDeepStrictEqual(limits, this.settings.get(topic))) continue
      this.settings.set(topic, limits)
      this.learned.delete(topic)
      hasChanged = true
    }
    return hasChanged
  }

  committed(): void {
    if (this.world.now() - this.learnedAt < LEARNED_MS) return
    this.learned.clear()
    this.learnedBatchBytes = BATCH_BYTES
  }

  /** Resolves with whether this error has revealed a new limit, so that a retry can succeed. */
  async learnFrom(error: Error): Promise<boolean> {
    const isUnstorable = error instanceof UnstorableError
    const isRefused =
      error instanceof RefusedCommit || (error instanceof StepError && error.cause instanceof RefusedError)
    if (error instanceof SendAllError && error.outcomes.some(isAborted) && !error.outcomes.some(endsTransaction)) {
      // Try smaller batches. The cause may be an oversized batch, which is reported only as an aborted transaction.
      this.learnedBatchBytes = this.maxBatchBytes / 4
      this.learnedAt = this.world.now()
    }
    if (!isUnstorable && !isRefused) return false
    if (isUnstorable && !this.checksState) return (this.checksState = true)
    // Retry if the settings have changed or cannot be read. If the cluster is unavailable, the retry waits for it.
    if (await this.read().catch(() => true)) return true
    return error instanceof RefusedCommit && error.refused().filter((rejected) => this.learn(rejected)).length > 0
  }

  /** Infers a topic limit from a rejected record. Returns whether the limit is new. */
  private learn({ record, code, message }: Refused): boolean {
    const { topic, key, timestamp } = record
    const known = this.limits(topic)
    let change: Partial<TopicLimits> | null = null
    // Schema validation uses the same code as a missing key, so only the broker's reason shows that a key is required.
    const needsKey = key === null && /\bis compacted\b|\bcompacted topic\b/i.test(message)
    if (code === ErrorCode.INVALID_RECORD) change = needsKey && !known.isCompacted ? { isCompacted: true } : null
    else if (code !== ErrorCode.INVALID_TIMESTAMP)
      change = batchBytes(record) <= known.maxBytes ? { maxBytes: batchBytes(record) - 1 } : null
    else if (known.refusedTimes?.has(timestamp) !== true) {
      const { beforeMs } = this.settings.get(topic) ?? NO_LIMITS
      // The record may have passed the age check here, and become too old on its way to the broker. If so, tighten the
      // age limit by a safety margin. Without the margin, each retry would fail in the same way on the next records of
      // a backlog.
      const margin =
        timestamp < this.world.wallMs() - beforeMs
          ? { beforeMs: beforeMs - Math.min(TRANSIT_MARGIN_MS, beforeMs / 2) }
          : {}
      change = { ...margin, refusedTimes: new Set(known.refusedTimes).add(timestamp) }
    }
    if (change === null) return false
    this.learned.set(topic, { ...known, ...change })
    this.learnedAt = this.world.now()
    return true
  }
}

function isAborted(outcome: unknown): boolean {
  return outcome instanceof KafkaError && outcome.code === ErrorCode.TRANSACTION_ABORTABLE
}

/** Whether this outcome aborts a transaction for a reason unrelated to batch size. */
function endsTransaction(outcome: unknown): boolean {
  return isRetriable(outcome) || (outcome instanceof KafkaError && outcome.code === ErrorCode.INVALID_PRODUCER_EPOCH)
}

/** Returns the age of a record's timestamp at which a topic may delete it. */
export function parseRetention(configs: readonly ConfigEntry[]): number {
  const text = (name: string): string => configs.find((entry) => entry.name === name)?.value ?? ''
  const isByTimestamp = text('cleanup.policy').includes('delete') && text('message.timestamp.type') !== 'LogAppendTime'
  return isByTimestamp && Number(text('retention.ms')) >= 0 ? Number(text('retention.ms')) : Infinity
}

export function parseLimits(configs: readonly Pick<ConfigEntry, 'name' | 'value'>[]): TopicLimits {
  const text = (name: string): string | null => configs.find((entry) => entry.name === name)?.value ?? null
  const min = (...names: string[]): number => Math.min(...names.map((name) => Number(text(name) ?? Infinity)))
  // Before Kafka 3.6, a single setting limited both past and future timestamps.
  const limitMs = (name: string): number =>
    text('message.timestamp.type') === 'LogAppendTime'
      ? Infinity
      : min(text(name) === null ? 'message.timestamp.difference.max.ms' : name)
  return {
    maxBytes: Math.min(NO_LIMITS.maxBytes, min('max.message.bytes', 'segment.bytes')),
    isCompacted: text('cleanup.policy')?.includes('compact') === true,
    beforeMs: limitMs('message.timestamp.before.max.ms'),
    afterMs: limitMs('message.timestamp.after.max.ms'),
  }
}
