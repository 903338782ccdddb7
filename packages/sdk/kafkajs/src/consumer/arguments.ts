// Validates a consumer's arguments, and converts them for the native client. Programs match on how KafkaJS begins
// these messages, such as "Invalid offset", so those words stay.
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
  if (!config.groupId) refuse('A consumer needs a groupId')
  const sessionTimeoutMs = sessionTimeout(config)
  const heartbeatMs = numberOption('heartbeatInterval', config.heartbeatInterval, 3_000)
  if (heartbeatMs >= sessionTimeoutMs)
    refuse(
      `With heartbeatInterval ${heartbeatMs} and sessionTimeout ${sessionTimeoutMs}, the session would expire between heartbeats. Lower heartbeatInterval.`,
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
  }
}

export function parseTopics({
  topic,
  topics,
}: Partial<ConsumerSubscribeTopic & ConsumerSubscribeTopics>): (string | RegExp)[] {
  if (!topic && !topics) refuse('subscribe needs the option topics')
  const all: unknown = topics ?? [topic]
  if (!Array.isArray(all)) refuse('The option topics is not an array')
  return all.map((entry: unknown) =>
    typeof entry === 'string' || entry instanceof RegExp
      ? entry
      : refuse(`Invalid topic ${String(entry)} (${typeof entry}): use a string or a regular expression`),
  )
}

export function parseSeek(position: TopicPartitionOffset): Seek {
  const { offset, ...partition } = parsePosition(position, -2)
  return { ...partition, to: offset === -2 ? 'earliest' : offset === -1 ? 'latest' : { offset } }
}

export function parseCommit({ metadata = null, ...position }: TopicPartitionOffsetAndMetadata): NewOffset {
  const parsed = parsePosition(position, 0)
  if (metadata === null) return parsed
  if (typeof metadata !== 'string') refuse(`Invalid offset metadata ${String(metadata)}: use a string or null`)
  return { ...parsed, metadata }
}

function parsePosition(
  { topic, partition, offset }: { topic: string; partition: number | string; offset: string },
  lowest: number,
): NewOffset {
  if (!topic) refuse(`Invalid topic ${topic}`)
  if (!isInteger(partition)) refuse(`Invalid partition ${partition}: use an integer`)
  const parsed = parseOffset(offset)
  if (parsed < lowest) refuse(`Invalid offset ${offset}: it is negative`)
  return { topic, partition: Number(partition), offset: parsed }
}

export function parseOffset(offset: string): number {
  if (!isInteger(offset)) refuse(`Invalid offset ${offset}: use an integer`)
  return Math.min(Number(offset), Number.MAX_SAFE_INTEGER)
}

export function checkSelections(call: 'pause' | 'resume', selections: readonly TopicSelection[]): void {
  for (const selection of selections) {
    const given: unknown = selection
    if (!selection?.topic) refuse(`Invalid topic ${String(given)}`)
    const { partitions = [] } = selection
    if (!Array.isArray(partitions) || !partitions.every(isInteger))
      refuse(`Invalid partitions ${String(partitions)}: ${call} takes an array of integers`)
  }
}

/** Accepts numbers, strings and bigints, because applications pass all three. */
function isInteger(value: unknown): boolean {
  return value !== null && Number.isInteger(Number(value))
}
