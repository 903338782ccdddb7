import { CHANGES_TOPIC as TOPIC, ErrorCode } from '@millrace/base'
import { AuthorizationError, type Client, findAuthorizationError, KafkaError } from '@millrace/client'
import { type Change, type ChangeRecord, readChangeRecords } from '@millrace/operations'
import { MAX_ROWS } from '../lists.ts'

/** How many records of a partition are held at once during a search. */
const SEARCH_STEP = 5_000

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
  /** How many changes are wanted. The log is read backwards until it has given at least as many. */
  readonly max: number
  /** Selects the wanted changes. Default: all. */
  readonly matches?: (row: ChangeRow) => boolean
  /** Only changes before this time are read. Null reads all of them. */
  readonly beforeMs: number | null
  /**
   * The offsets at which to stop reading, taken from the previous page's `earlierEnds`. Paging uses offsets rather than
   * `beforeMs`, because changes can share a timestamp and clocks can be wrong.
   */
  readonly ends?: readonly number[] | undefined
  readonly signal: AbortSignal
}

/** Reads the newest wanted changes from the audit log, or returns the reason why the log is unavailable. */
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
  { max, matches, beforeMs, ends, signal }: ReadOptions,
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
  const unread = topicPartitions.map((topicPartition, at) => ({
    ...topicPartition,
    start: first[at] ?? 0,
    end: Math.min(last[at] ?? 0, ends?.[at] ?? before[at]?.offset ?? Infinity),
  }))
  const hasEarlier = (): boolean => unread.some(({ start, end }) => start < end)
  let step = matches === undefined ? Math.ceil(max / unread.length) : SEARCH_STEP
  let changes: readonly ChangeRow[] = []
  let unreadable = 0
  while (changes.length < max && hasEarlier()) {
    const assign = unread.flatMap(({ topic, partition, start, end }) =>
      start < end ? { topic, partition, from: { offset: Math.max(start, end - step) }, to: end } : [],
    )
    const part = await readChangeRecords(client.consumer({ assign, until: 'end', signal }))
    signal.throwIfAborted()
    const found = part.records.flatMap(toRows).filter(matches ?? (() => true))
    // The next page begins before all that was read, so changes that do not fit on this one would be on none.
    if (changes.length + found.length > MAX_ROWS && step > 1) {
      step = Math.ceil(step / 2)
      continue
    }
    changes = [...found, ...changes]
    unreadable += part.unreadable
    for (const range of unread) range.end = Math.max(range.start, range.end - step)
  }
  return {
    changes: changes.toSorted((a, b) => b.atMs - a.atMs),
    hasEarlier: hasEarlier(),
    earlierEnds: unread.map(({ end }) => end),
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
