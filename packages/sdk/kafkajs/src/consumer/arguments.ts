// Validates a consumer's arguments with KafkaJS's error messages, and converts them for the native client.
import type { GroupConsumerOptions, NewOffset, StartPosition, TopicPartition } from '@millrace/client'
import { KafkaJSNonRetriableError } from '../errors.ts'
import { numberOption } from '../retry.ts'
import type {
  ConsumerConfig,
  ConsumerSubscribeTopic,
  ConsumerSubscribeTopics,
  TopicPartitionOffset,
  TopicPartitionOffsetAndMetadata,
  TopicSelection,
} from './types.ts'

const MIB = 1 << 20
/**
 * Prefetch memory grows with concurrency, up to this limit. Each concurrent handler needs memory for its current batch
 * and its next batch.
 */
const MAX_CONCURRENT_BYTES = 256 * MIB

export type Seek = TopicPartition & { readonly to: StartPosition }

export function refuse(message: string): never {
  throw new KafkaJSNonRetriableError(message)
}

export function sessionTimeout(config: ConsumerConfig): number {
  return numberOption('sessionTimeout', config.sessionTimeout, 30_000)
}

export function groupOptions(config: ConsumerConfig, concurrency = 1): Omit<GroupConsumerOptions, 'topics'> {
  if (!config.groupId) refuse('Consumer groupId must be a non-empty string.')
  const sessionTimeoutMs = sessionTimeout(config)
  const heartbeatMs = numberOption('heartbeatInterval', config.heartbeatInterval, 3_000)
  if (heartbeatMs >= sessionTimeoutMs)
    refuse(
      `Consumer heartbeatInterval (${heartbeatMs}) must be lower than sessionTimeout (${sessionTimeoutMs}). It is recommended to set heartbeatInterval to approximately a third of the sessionTimeout.`,
    )
  const maxBytes = numberOption('maxBytes', config.maxBytes, 10 * MIB)
  const partitionBytes = Math.min(maxBytes, numberOption('maxBytesPerPartition', config.maxBytesPerPartition, MIB))
  return {
    group: config.groupId,
    sessionTimeoutMs,
    // Enforce a minimum interval. An interval of 0 is harmless in KafkaJS, whose fetch loop paces the heartbeats. The
    // native client sends heartbeats independently of fetches, and would send them nonstop.
    heartbeatIntervalMs: Math.max(50, heartbeatMs),
    rebalanceTimeoutMs: numberOption('rebalanceTimeout', config.rebalanceTimeout, 60_000),
    minBytes: numberOption('minBytes', config.minBytes, 1),
    maxWaitMs: numberOption('maxWaitTimeInMs', config.maxWaitTimeInMs, 5_000),
    maxPartitionBytes: Math.max(1, partitionBytes),
    // Allow twice `maxBytes`, because the native client uses half of `prefetchBytes` for fetches in flight.
    prefetchBytes: Math.max(MIB, 2 * maxBytes, Math.min(4 * concurrency * partitionBytes, MAX_CONCURRENT_BYTES)),
    committedOnly: !config.readUncommitted,
    commit: 'manual',
    commitStart: false,
  }
}

export function parseTopics({
  topic,
  topics,
}: Partial<ConsumerSubscribeTopic & ConsumerSubscribeTopics>): (string | RegExp)[] {
  if (!topic && !topics) refuse('Missing required argument "topics"')
  const all: unknown = topics ?? [topic]
  if (!Array.isArray(all)) refuse('Argument "topics" must be an array')
  return all.map((entry: unknown) =>
    typeof entry === 'string' || entry instanceof RegExp
      ? entry
      : refuse(`Invalid topic ${String(entry)} (${typeof entry}), the topic name has to be a String or a RegExp`),
  )
}

export function parseSeek(position: TopicPartitionOffset): Seek {
  const { offset, ...partition } = parsePosition(position, -2)
  return { ...partition, to: offset === -2 ? 'earliest' : offset === -1 ? 'latest' : { offset } }
}

export function parseCommit({ metadata = null, ...position }: TopicPartitionOffsetAndMetadata): NewOffset {
  const parsed = parsePosition(position, 0)
  if (metadata === null) return parsed
  if (typeof metadata !== 'string')
    refuse(`Invalid offset metadata, expected string or null, received ${String(metadata)}`)
  return { ...parsed, metadata }
}

function parsePosition(
  { topic, partition, offset }: { topic: string; partition: number | string; offset: string },
  lowest: number,
): NewOffset {
  if (!topic) refuse(`Invalid topic ${topic}`)
  if (!isInteger(partition)) refuse(`Invalid partition, expected a number received ${partition}`)
  const parsed = parseOffset(offset)
  if (parsed < lowest) refuse('Offset must not be a negative number')
  return { topic, partition: Number(partition), offset: parsed }
}

export function parseOffset(offset: string): number {
  if (!isInteger(offset)) refuse(`Invalid offset, expected a long received ${offset}`)
  return Math.min(Number(offset), Number.MAX_SAFE_INTEGER)
}

export function checkSelections(call: 'pause' | 'resume', selections: readonly TopicSelection[]): void {
  for (const selection of selections) {
    const given: unknown = selection
    if (!selection?.topic) refuse(`Invalid topic ${String(given)}`)
    const { partitions = [] } = selection
    if (!Array.isArray(partitions) || !partitions.every(isInteger))
      refuse(`Array of valid partitions required to ${call} specific partitions instead of ${String(partitions)}`)
  }
}

/** Accepts numbers, strings and bigints, because applications pass all three. */
function isInteger(value: unknown): boolean {
  return value !== null && Number.isInteger(Number(value))
}
