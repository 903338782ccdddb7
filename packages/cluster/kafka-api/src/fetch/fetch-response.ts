import type { ErrorCode, Uuid } from '@millrace/base'
import type { AbortedRange } from '@millrace/broker'
import { FetchApi, finishFrame } from '@millrace/protocol'
import { uuid, Writer } from '@millrace/codec'
import type { EpochEnd } from '@millrace/storage'
import type { ClientEndpoint } from '../cluster/endpoints.ts'

/** One partition of a Fetch response. */
export interface FetchedPartition {
  readonly index: number
  readonly error: ErrorCode
  /** The high watermark, last stable offset and log start offset are all -1 if there is an error. */
  readonly highWatermark: number
  readonly lastStableOffset: number
  readonly logStart: number
  /**
   * The epoch and offset at which the client's view of the log diverges from this replica. Null if there is no
   * divergence, or if the client did not request the check.
   */
  readonly diverging: EpochEnd | null
  /** The in-sync replica that the client should read from, or -1 to stay on this broker. */
  readonly preferredReplica: number
  /** Whole batches as they are stored. */
  readonly parts: readonly Uint8Array[]
  /** The aborted transactions, for `read_committed` fetches only. */
  readonly aborted: readonly AbortedRange[]
  readonly bytes: number
}

export interface FetchedTopic {
  /** The topic name, sent up to version 12. */
  readonly name: string
  /** The topic id, sent from version 13. */
  readonly id: Uuid
  readonly partitions: readonly FetchedPartition[]
}

export interface CurrentLeader {
  readonly leaderId: number
  readonly leaderEpoch: number
}

export interface FetchResult {
  readonly version: number
  readonly correlationId: number
  readonly error: ErrorCode
  /** The throttle time before the client's next request. */
  readonly throttleTimeMs: number
  /** The fetch session id, or 0 if there is no session. */
  readonly sessionId: number
  readonly readCommitted: boolean
  readonly topics: readonly FetchedTopic[]
  /** The leaders of partitions that this broker does not lead, from version 16 on. */
  readonly leaders: ReadonlyMap<FetchedPartition, CurrentLeader>
  /** The addresses of the brokers in `leaders`. */
  readonly endpoints: readonly ClientEndpoint[]
}

/** The first version that names topics by id (KIP-516). */
export const TOPIC_IDS_SINCE = 13
/** The first version that returns the current leader (KIP-951). */
export const CURRENT_LEADER_SINCE = 16
const FLEXIBLE_SINCE = FetchApi.flexible ?? 0
const uuidCodec = uuid.bind({ version: 0, flexible: true, tagged: false })

/**
 * Encodes a Fetch response as a list of buffers. It is written by hand, not from the message schema, so that log slices
 * can be sent without copying. A test checks that both encodings agree.
 */
export function encodeFetchResponse(result: FetchResult): Uint8Array[] {
  const { version } = result
  const flexible = version >= FLEXIBLE_SINCE
  const writer = new Writer()
  writer.int32(0)
  writer.int32(result.correlationId)
  if (flexible) writer.uint8(0)
  writer.int32(result.throttleTimeMs)
  if (version >= 7) {
    writer.int16(result.error)
    writer.int32(result.sessionId)
  }
  writeCount(writer, result.topics.length, flexible)
  for (const topic of result.topics) {
    if (version >= TOPIC_IDS_SINCE) uuidCodec.write(writer, topic.id)
    else writer.text(topic.name, flexible)
    writeCount(writer, topic.partitions.length, flexible)
    for (const partition of topic.partitions) writePartition(writer, partition, result, flexible)
    if (flexible) writer.uint8(0)
  }
  if (flexible) writeEndpoints(writer, result.endpoints)
  return finishFrame(writer)
}

function writePartition(writer: Writer, partition: FetchedPartition, result: FetchResult, flexible: boolean): void {
  const { version } = result
  writer.int32(partition.index)
  writer.int16(partition.error)
  writer.int64(partition.highWatermark)
  writer.int64(partition.lastStableOffset)
  if (version >= 5) writer.int64(partition.logStart)
  // The list of aborted transactions is null for read_uncommitted.
  if (result.readCommitted) writeAborted(writer, partition.aborted, flexible)
  else if (flexible) writer.uvarint(0)
  else writer.int32(-1)
  if (version >= 11) writer.int32(partition.preferredReplica)
  writeCount(writer, partition.bytes, flexible)
  for (const part of partition.parts) writer.append(part)
  if (flexible) writePartitionTags(writer, partition.diverging, result.leaders.get(partition) ?? null)
}

function writeAborted(writer: Writer, aborted: readonly AbortedRange[], flexible: boolean): void {
  writeCount(writer, aborted.length, flexible)
  for (const { producerId, firstOffset } of aborted) {
    writer.int64(producerId)
    writer.int64(firstOffset)
    if (flexible) writer.uint8(0)
  }
}

function writePartitionTags(writer: Writer, diverging: EpochEnd | null, leader: CurrentLeader | null): void {
  writer.uvarint((diverging === null ? 0 : 1) + (leader === null ? 0 : 1))
  if (diverging !== null) {
    writer.uvarint(0)
    const mark = writer.beginSized()
    writer.int32(diverging.epoch)
    writer.int64(diverging.endOffset)
    writer.uint8(0)
    writer.endSized(mark)
  }
  if (leader === null) return
  writer.uvarint(1)
  const mark = writer.beginSized()
  writer.int32(leader.leaderId)
  writer.int32(leader.leaderEpoch)
  writer.uint8(0)
  writer.endSized(mark)
}

function writeEndpoints(writer: Writer, endpoints: readonly ClientEndpoint[]): void {
  if (endpoints.length === 0) {
    writer.uint8(0)
    return
  }
  writer.uvarint(1)
  writer.uvarint(0)
  const mark = writer.beginSized()
  writeCount(writer, endpoints.length, true)
  for (const { nodeId, host, port, rack } of endpoints) {
    writer.int32(nodeId)
    writer.text(host, true)
    writer.int32(port)
    if (rack === null) writer.uvarint(0)
    else writer.text(rack, true)
    writer.uint8(0)
  }
  writer.endSized(mark)
}

function writeCount(writer: Writer, count: number, flexible: boolean): void {
  if (flexible) writer.uvarint(count + 1)
  else writer.int32(count)
}
