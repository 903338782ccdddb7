// The format of a record in the retry topic of a group: the failed record, with headers for its origin and its failures.
import { DELIVERY_HEADER_PREFIX } from '@millrace/records'
import { hash } from 'node:crypto'
import { isRetryTopic, RETRY_PREFIX } from '@millrace/base'
import type { ConsumedRecord, RecordHeader } from './record.ts'

const PREFIX = 'millrace-retry-'
/** Precedes the name of an original header that would otherwise be taken for one of this format, or of the scheduler. */
const ESCAPE = `${PREFIX}header-`
const MAX_GROUP_CHARACTERS = 200

/** A record as it was first consumed, and how many attempts at it have failed. */
export interface Retried {
  readonly record: ConsumedRecord
  readonly failures: number
}

/** The topic from which a group reads the records that `retry.delays` has postponed. */
export function retryTopic(group: string): string {
  const name = group.replaceAll(/[^a-zA-Z0-9._-]/g, '-').slice(0, MAX_GROUP_CHARACTERS)
  return RETRY_PREFIX + (name === group ? name : `${name}-${hash('sha256', group).slice(0, 16)}`)
}

/** The headers of the record in the retry topic. */
export function retryHeaders({ record, failures }: Retried): readonly RecordHeader[] {
  const { topic, partition, offset, timestamp, headers } = record
  const added = Object.entries({ topic, partition, offset, timestamp, failures })
  const isReserved = (key: string): boolean => key.startsWith(PREFIX) || key.startsWith(DELIVERY_HEADER_PREFIX)
  const own = headers.map(({ key, value }) => ({ key: isReserved(key) ? ESCAPE + key : key, value }))
  return [...own, ...added.map(([name, value]) => ({ key: PREFIX + name, value: Buffer.from(String(value)) }))]
}

/** The original of a record from a retry topic. Any other record is its own original. */
export function readRetried(raw: ConsumedRecord): Retried {
  const unchanged = { record: raw, failures: 0 }
  if (!isRetryTopic(raw.topic)) return unchanged
  const text = (name: string): string =>
    Buffer.from(raw.headers.findLast(({ key }) => key === PREFIX + name)?.value ?? []).toString()
  const integer = (name: string): number => (/^-?\d{1,16}$/.test(text(name)) ? Number(text(name)) : Number.NaN)
  const position = { partition: integer('partition'), offset: integer('offset'), timestamp: integer('timestamp') }
  const [topic, failures] = [text('topic'), integer('failures')]
  if (topic === '' || [failures, ...Object.values(position)].some(Number.isNaN)) return unchanged
  const headers = raw.headers.flatMap(({ key, value }) => {
    if (key.startsWith(ESCAPE)) return { key: key.slice(ESCAPE.length), value }
    return key.startsWith(PREFIX) ? [] : { key, value }
  })
  return { record: { ...raw, topic, ...position, headers }, failures }
}
