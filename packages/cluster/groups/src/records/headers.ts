// Lag exporters read `__consumer_offsets` directly, and many can decode offset and classic group values only up to
// version 3. Fields that version 3 lacks are therefore stored as text in record headers, which those exporters, Kafka
// and earlier releases all ignore.
import { type CoordinatorHeader, type CoordinatorRecord, isUuid, ZERO_UUID } from '@millrace/base'
import { decodeGroupRecord, encodeGroupRecord } from './codec.ts'
import type { GroupRecord, ValueOf } from './kinds.ts'

type Offset = ValueOf<'offsetCommit'>

const TOPIC_ID = 'topic.id'
const UNREAD_MS = 'unread.ms'
/**
 * If a member supports several protocols, the record gets one such header per protocol. The value is the member's index
 * in the record, a space, and the protocol name.
 */
const PROTOCOL = 'protocol'
const REQUESTED_HASH = 'requested.hash'

// Every runtime has TextEncoder and TextDecoder, but this package is compiled without their types.
declare const TextEncoder: new () => { encode(text: string): Uint8Array }
declare const TextDecoder: new () => { decode(bytes: Uint8Array): string }

const encoder = new TextEncoder()
const decoder = new TextDecoder()

/** Encodes a record for the log. Fields that the value's format cannot hold go into record headers. */
export function encodeWithHeaders(record: GroupRecord): CoordinatorRecord {
  if (record.name === 'groupMetadata' && record.value !== null) {
    const headers = record.value.members.flatMap(({ protocols = [] }, at) =>
      protocols.map((name) => header(PROTOCOL, `${at} ${name}`)),
    )
    const { requestedHash } = record.value
    if (requestedHash !== undefined) headers.push(header(REQUESTED_HASH, String(requestedHash)))
    return { ...encodeGroupRecord(record), headers }
  }
  if (record.name !== 'offsetCommit' || record.value === null) return encodeGroupRecord(record)
  const { topicId, unreadMs } = record.value
  const headers: CoordinatorHeader[] = []
  if (topicId !== ZERO_UUID) headers.push(topicIdHeader(topicId))
  if (unreadMs !== undefined) headers.push(header(UNREAD_MS, String(unreadMs)))
  const { key, value } = encodeGroupRecord({ ...record, value: { ...record.value, topicId: ZERO_UUID } })
  return { key, value, headers }
}

/** Like `decodeGroupRecord`, but also reads the fields stored in headers. Ignores unknown or invalid headers. */
export function decodeWithHeaders({ key, value, headers = [] }: CoordinatorRecord): GroupRecord | null {
  const record = decodeGroupRecord(key, value)
  if (record === null || record.value === null || headers.length === 0) return record
  if (record.name === 'offsetCommit')
    return { name: record.name, key: record.key, value: applyOffsetHeaders(record.value, headers) }
  return record.name === 'groupMetadata' ? { ...record, value: applyGroupHeaders(record.value, headers) } : record
}

/**
 * Fills in a decoded offset's fields from the record headers. It updates the value in place, because a new coordinator
 * does this for millions of records.
 */
function applyOffsetHeaders(
  offset: { -readonly [Field in keyof Offset]: Offset[Field] },
  headers: readonly CoordinatorHeader[],
): Offset {
  const topicId = firstHeaderValue(headers, TOPIC_ID)
  const unreadMs = firstHeaderValue(headers, UNREAD_MS)
  if (isUuid(topicId)) offset.topicId = topicId
  if (/^\d{1,15}$/.test(unreadMs)) offset.unreadMs = Number(unreadMs)
  return offset
}

function firstHeaderValue(headers: readonly CoordinatorHeader[], name: string): string {
  for (const { key, value } of headers) if (key === name && value !== null) return decoder.decode(value)
  return ''
}

function applyGroupHeaders(
  group: ValueOf<'groupMetadata'>,
  headers: readonly CoordinatorHeader[],
): ValueOf<'groupMetadata'> {
  const byMember = Map.groupBy(headerValues(headers, PROTOCOL), (text) => Number.parseInt(text, 10))
  const members = group.members.map((member, at) => {
    const protocols = byMember.get(at)?.map((text) => text.slice(text.indexOf(' ') + 1))
    return protocols?.includes(group.protocol ?? '') === true ? { ...member, protocols } : member
  })
  const hash = firstHeaderValue(headers, REQUESTED_HASH)
  return { ...group, members, ...(/^\d{1,16}$/.test(hash) && { requestedHash: Number(hash) }) }
}

function header(key: string, text: string): CoordinatorHeader {
  return { key, value: encoder.encode(text) }
}

/**
 * Builds the topic ID header of a committed offset. The ID is ASCII and is copied by hand, because TextEncoder would
 * allocate an off-heap buffer for every commit.
 */
function topicIdHeader(topicId: string): CoordinatorHeader {
  const value = new Uint8Array(topicId.length)
  for (let at = 0; at < value.length; at++) value[at] = topicId.charCodeAt(at)
  return { key: TOPIC_ID, value }
}

function headerValues(headers: readonly CoordinatorHeader[], name: string): string[] {
  return headers.flatMap(({ key, value }) => (key === name && value !== null ? [decoder.decode(value)] : []))
}
