// The messages with which a group coordinator gets offsets from the leaders of partitions that it does not host. Each
// connection carries one request and its response, and is then closed by the coordinator.
import { field, proto, repeated, string, type TypeOf, uint32, uint64 } from './proto-message.ts'

export const AskedPartition = proto('AskedPartition', {
  topicId: field(1, string),
  partition: field(2, uint32),
  /** The offsets that groups have committed. */
  offsets: repeated(3, uint64),
})

/**
 * Broker → leader, on its own connection (`Hello.purpose` is `offsets`): requests the start and end offsets of these
 * partitions.
 */
export const OffsetsRequest = proto('OffsetsRequest', { partitions: repeated(1, AskedPartition) })
export type OffsetsRequest = TypeOf<typeof OffsetsRequest>

/** An offset range without records for consumers: only markers, aborted records and gaps. */
export const Skip = proto('Skip', { from: field(1, uint64), to: field(2, uint64) })

export const LogBounds = proto('LogBounds', {
  topicId: field(1, string),
  partition: field(2, uint32),
  logStart: field(3, uint64),
  highWatermark: field(4, uint64),
  skips: repeated(5, Skip),
})

/**
 * Leader → broker: the requested offsets. A partition is omitted if the sender does not lead it, or does not know its
 * high watermark yet.
 */
export const OffsetsResponse = proto('OffsetsResponse', { partitions: repeated(1, LogBounds) })
export type OffsetsResponse = TypeOf<typeof OffsetsResponse>
