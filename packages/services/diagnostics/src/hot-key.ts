import { isUtf8 } from 'node:buffer'
import { asBuffer, countText, firstUnread, sum, truncateText } from '@millrace/base'
import type { Client, TopicPartition } from '@millrace/client'

/** A partition with less lag than this is not examined. */
export const MIN_SKEWED_LAG = 100
const SAMPLE = { records: 1_000, bytes: 8 * 1024 * 1024, timeoutMs: 3_000 }
const MAX_KEY_CHARACTERS = 80

/** The lag of a group in a partition. Unknown numbers are null. */
export interface Backlog extends TopicPartition {
  readonly lag: number | null
  readonly logEnd: number | null
  /** The committed offset. */
  readonly offset?: number | null
}

/** A partition that holds most of a group's lag in its topic. */
export interface Skew extends TopicPartition {
  readonly lag: number
  readonly topicLag: number
  /** How many of the next unread records were examined. It is 0 if the user could not read them. */
  readonly sampled: number
  /** The key of more than half of those records, as text or hexadecimal digits. Null if there is none. */
  readonly hotKey: { readonly key: string; readonly records: number } | null
}

/**
 * Finds the partition that has three times the lag of the rest of its topic, and its hot key. The records are read with
 * the user's own client, so only users who may read the topic see a key. Without a client, none are read.
 */
export async function findSkew(client: Client | null, backlogs: readonly Backlog[]): Promise<Skew | null> {
  const skewed = [...Map.groupBy(backlogs, ({ topic }) => topic).values()].flatMap((ofTopic) => {
    const topicLag = sum(ofTopic.map(({ lag }) => lag ?? 0))
    return ofTopic.flatMap(({ topic, partition, lag, logEnd, offset }) =>
      ofTopic.length > 1 && lag !== null && logEnd !== null && lag >= Math.max(MIN_SKEWED_LAG, 0.75 * topicLag)
        ? { topic, partition, lag, topicLag, offset: firstUnread(offset ?? logEnd - lag, logEnd, lag) }
        : [],
    )
  })
  const [worst] = skewed.toSorted((a, b) => b.lag - a.lag)
  if (worst === undefined) return null
  const { offset, ...skew } = worst
  const keys = client === null ? [] : await readKeys(client, skew, offset).catch(() => [])
  const [key = null, same = []] =
    [...Map.groupBy(keys, (each) => each)].find(([, { length }]) => length > Math.max(1, keys.length / 2)) ?? []
  return { ...skew, sampled: keys.length, hotKey: key === null ? null : { key: keyText(key), records: same.length } }
}

/** Describes a skew in two sentences. */
export function skewText({ topic, partition, lag, topicLag, sampled, hotKey }: Skew): string {
  const share = `Partition ${partition} of topic ${topic} has ${countText(lag)} of its ${countText(topicLag)} unread records.`
  if (sampled === 0) return `${share} Their keys were not read.`
  if (hotKey === null) return `${share} There is no hot key among the next ${countText(sampled)}.`
  return `${share} The hot key ${hotKey.key} has ${countText(hotKey.records)} of the next ${countText(sampled)}.`
}

/** Returns the keys of the records from `offset` on, in hexadecimal. */
async function readKeys(
  client: Client,
  { topic, partition }: TopicPartition,
  offset: number,
): Promise<readonly (string | null)[]> {
  const keys: (string | null)[] = []
  const assign = [{ topic, partition, from: { offset } }]
  const signal = AbortSignal.timeout(SAMPLE.timeoutMs)
  let bytes = 0
  for await (const { key, value } of client.consumer({ assign, until: 'end', prefetchBytes: SAMPLE.bytes, signal })) {
    keys.push(key === null ? null : asBuffer(key).toString('hex'))
    bytes += (key?.length ?? 0) + (value?.length ?? 0)
    if (keys.length === SAMPLE.records || bytes >= SAMPLE.bytes) break
  }
  return keys
}

function keyText(hex: string): string {
  const bytes = Buffer.from(hex, 'hex')
  const isText = isUtf8(bytes) && !/\p{Cc}/u.test(bytes.toString())
  const text = isText ? JSON.stringify(bytes.toString()) : `0x${hex}`
  return text.length > MAX_KEY_CHARACTERS ? `${truncateText(text, MAX_KEY_CHARACTERS)}…` : text
}
