import { CHANGES_TOPIC as TOPIC, ErrorCode } from '@millrace/base'
import { AuthorizationError, type Client, findAuthorizationError, KafkaError } from '@millrace/client'
import { type Change, type ChangeRecord, readChangeRecords } from '@millrace/operations'

/** An entry of the audit log. */
export interface ChangeRow {
  readonly atMs: number
  /** The user who made the change, or null if they did not log in. */
  readonly user: string | null
  readonly host: string
  readonly clientId: string | null
  readonly change: Change
}

export interface ReadChanges {
  /** The changes, newest first. */
  readonly changes: readonly ChangeRow[]
  readonly hasEarlier: boolean
  /** For each partition, the end offset of the next page of older changes. */
  readonly earlierEnds?: readonly number[]
  /** The number of records that are not valid audit log entries. */
  readonly unreadable: number
}

export interface ReadOptions {
  /** How many of the newest records are read. */
  readonly max: number
  /** Only changes before this time are read. Null reads all of them. */
  readonly beforeMs: number | null
  /**
   * The offsets at which to stop reading, taken from the previous page's `earlierEnds`. Paging uses offsets rather than
   * `beforeMs`, because changes can share a timestamp and clocks can be wrong.
   */
  readonly ends?: readonly number[] | undefined
  readonly signal: AbortSignal
}

/** Reads the newest changes from the audit log, or returns the reason why the log is unavailable. */
export async function readChanges(
  client: Client,
  options: ReadOptions,
): Promise<ReadChanges | { readonly why: string }> {
  try {
    return await read(client, options)
  } catch (error) {
    const denial = findAuthorizationError(error)
    if (denial instanceof AuthorizationError)
      return { why: `You are not authorized to view the audit log: ${denial.needing('read').message}` }
    if (!(error instanceof KafkaError) || error.code !== ErrorCode.UNKNOWN_TOPIC_OR_PARTITION) throw error
    return {
      why: `The cluster has no topic ${TOPIC}. Millrace nodes create it with the first change; Apache Kafka keeps no audit log.`,
    }
  }
}

async function read(
  client: Client,
  { max, beforeMs, ends, signal }: ReadOptions,
): Promise<ReadChanges | { readonly why: string }> {
  const { partitions } = await client.admin.describeTopic(TOPIC)
  const topicPartitions = partitions.map(({ partition }) => ({ topic: TOPIC, partition }))
  const [first, last, before] = await Promise.all([
    client.admin.partitionOffsets(topicPartitions, 'earliest'),
    client.admin.partitionOffsets(topicPartitions, 'latest'),
    beforeMs === null || ends !== undefined ? [] : client.admin.offsetsAt(TOPIC, Math.max(0, beforeMs)),
  ])
  if ([...first, ...last].includes(null))
    return { why: `A partition of ${TOPIC} has no leader. Check which brokers are down.` }
  const share = Math.ceil(max / topicPartitions.length)
  const parts = topicPartitions.flatMap((topicPartition, at) => {
    const [start, end] = [first[at] ?? 0, Math.min(last[at] ?? 0, ends?.[at] ?? before[at]?.offset ?? Infinity)]
    if (start >= end) return []
    return [{ ...topicPartition, start, from: { offset: Math.max(start, end - share) }, to: end }]
  })
  const assign = parts.map(({ topic, partition, from, to }) => ({ topic, partition, from, to }))
  const { records = [], unreadable = 0 } =
    parts.length === 0 ? {} : await readChangeRecords(client.consumer({ assign, until: 'end', signal }))
  return {
    changes: records.flatMap(toRows).toSorted((a, b) => b.atMs - a.atMs),
    hasEarlier: parts.some(({ start, from }) => from.offset > start),
    earlierEnds: topicPartitions.map(
      ({ partition }) => parts.find((part) => part.partition === partition)?.from.offset ?? 0,
    ),
    unreadable,
  }
}

function toRows({ time, user, host, clientId, changes }: ChangeRecord): readonly ChangeRow[] {
  const textOf = (given: unknown): string | null => (typeof given === 'string' && given !== '' ? given : null)
  const who = {
    atMs: Date.parse(time),
    user: textOf(user),
    host: textOf(host) ?? 'unknown',
    clientId: textOf(clientId),
  }
  return changes.map((change) => ({ ...who, change }))
}
