import { ErrorCode } from '@millrace/base'
import { type Client, type ConsumedRecord, KafkaError } from '@millrace/client'

/** The topic in which nodes of Millrace write what was changed. */
const TOPIC = '__changes'

type Value = string | number | readonly number[] | null

/** One thing that a request has changed. Kinds and actions of newer nodes are possible, too. */
export interface ChangedThing {
  readonly type: string
  readonly name: string
  readonly action: string
  readonly settings?: readonly {
    readonly name: string
    readonly from: string | null
    readonly to: string | null
    /** The values are secret. */
    readonly isHidden?: true
  }[]
  readonly partitions?: readonly {
    readonly topic?: string
    readonly partition: number
    readonly from?: Value
    readonly to?: Value
  }[]
}

/** Who has changed what. */
export interface ChangeRecord {
  readonly atMs: number
  /** Null if the person did not log in. */
  readonly user: string | null
  readonly host: string
  readonly clientId: string | null
  readonly change: ChangedThing
}

export interface ReadChanges {
  /** The newest first. */
  readonly changes: readonly ChangeRecord[]
  readonly hasEarlier: boolean
  /** By partition: the offsets at which the earlier ones end. */
  readonly earlierEnds?: readonly number[]
  /** Records that no node has written. */
  readonly unreadable: number
}

export interface ReadOptions {
  /** So many of the newest records are read. */
  readonly most: number
  /** Only older ones; null for all. */
  readonly beforeMs: number | null
  /** `earlierEnds` of a page before, instead of `beforeMs`: many changes can have one time, and clocks can be wrong. */
  readonly ends?: readonly number[] | undefined
  readonly signal: AbortSignal
}

/** Reads the newest changes, or says why there are none. */
export async function readChanges(
  client: Client,
  options: ReadOptions,
): Promise<ReadChanges | { readonly why: string }> {
  try {
    return await read(client, options)
  } catch (error) {
    const why = error instanceof KafkaError ? REASONS.get(error.code) : undefined
    if (why === undefined) throw error
    return { why }
  }
}

const REASONS = new Map<ErrorCode, string>([
  [
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    `The cluster has no topic ${TOPIC}. Nodes of Millrace create it with the first change; Apache Kafka does not keep who changed what.`,
  ],
  [
    ErrorCode.TOPIC_AUTHORIZATION_FAILED,
    `You may not see who changed what. Somebody who may change the rules can allow it: millrace acl add --topic ${TOPIC} --user NAME --allow read`,
  ],
])

async function read(
  client: Client,
  { most, beforeMs, ends, signal }: ReadOptions,
): Promise<ReadChanges | { readonly why: string }> {
  const { partitions } = await client.admin.describeTopic(TOPIC)
  const places = partitions.map(({ partition }) => ({ topic: TOPIC, partition }))
  const [first, last, before] = await Promise.all([
    client.admin.partitionOffsets(places, 'earliest'),
    client.admin.partitionOffsets(places, 'latest'),
    beforeMs === null || ends !== undefined ? [] : client.admin.offsetsAt(TOPIC, Math.max(0, beforeMs)),
  ])
  if ([...first, ...last].includes(null))
    return { why: `A partition of ${TOPIC} has no leader. Check which brokers are down.` }
  const share = Math.ceil(most / places.length)
  const parts = places.flatMap((place, at) => {
    const [start, end] = [first[at] ?? 0, Math.min(last[at] ?? 0, ends?.[at] ?? before[at]?.offset ?? Infinity)]
    if (start >= end) return []
    return [{ ...place, start, from: { offset: Math.max(start, end - share) }, to: end }]
  })
  const records = parts.length === 0 ? [] : await recordsOf(client, parts, signal)
  const known = records.flatMap((record) => changesIn(record) ?? [])
  return {
    changes: known.toSorted((a, b) => b.atMs - a.atMs),
    hasEarlier: parts.some(({ start, from }) => from.offset > start),
    earlierEnds: places.map(({ partition }) => parts.find((one) => one.partition === partition)?.from.offset ?? 0),
    unreadable: records.filter((record) => changesIn(record) === null).length,
  }
}

interface Part {
  readonly topic: string
  readonly partition: number
  readonly from: { readonly offset: number }
  readonly to: number
}

async function recordsOf(
  client: Client,
  parts: readonly Part[],
  signal: AbortSignal,
): Promise<readonly ConsumedRecord[]> {
  const assign = parts.map(({ topic, partition, from, to }) => ({ topic, partition, from, to }))
  const consumer = client.consumer({ assign, until: 'end', signal })
  const records: ConsumedRecord[] = []
  for await (const batch of consumer.batches()) records.push(...batch)
  return records
}

/** Null for a record that no node has written. */
function changesIn({ value }: ConsumedRecord): readonly ChangeRecord[] | null {
  try {
    const record = JSON.parse(Buffer.from(value ?? []).toString()) as Readonly<Record<string, unknown>>
    const { time, user, host, clientId, changes } = record
    const atMs = Date.parse(String(time))
    if (Number.isNaN(atMs) || !Array.isArray(changes) || !changes.every(isChange)) return null
    const textOf = (given: unknown): string | null => (typeof given === 'string' && given !== '' ? given : null)
    return changes.map((change) => ({
      atMs,
      user: textOf(user),
      host: textOf(host) ?? 'unknown',
      clientId: textOf(clientId),
      change,
    }))
  } catch {
    return null
  }
}

function isChange(given: unknown): given is ChangedThing {
  const { type, name, action, settings = [], partitions = [] } = (given ?? {}) as Partial<ChangedThing>
  const areTexts = [type, name, action].every((one) => typeof one === 'string')
  return (
    areTexts &&
    [settings, partitions].every((list) => Array.isArray(list) && list.every((one) => one instanceof Object))
  )
}
