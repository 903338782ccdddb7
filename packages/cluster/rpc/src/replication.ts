// Replication between two brokers. The follower opens one connection per leader, which all its partitions use.
import {
  bool,
  bytes,
  enumeration,
  field,
  int32,
  optional,
  proto,
  repeated,
  sint32,
  sint64,
  string,
  type TypeOf,
  uint32,
  uint64,
} from './proto-message.ts'

export const RefusedCode = enumeration('RefusedCode', [
  /** The leader's metadata is behind, or it is not ready yet: the follower retries. */
  'retry',
  /** The follower's leader epoch or broker epoch is stale. */
  'fenced',
  /** This broker is not the leader of the partition: the follower waits for new metadata. */
  'notLeader',
  /** The follower's log cannot be continued, so the follower must discard it and copy the leader's log. */
  'outOfRange',
])

/** Starts a session, with the follower's log end offset and last leader epoch. */
export const Follow = proto('Follow', {
  topicId: field(1, string),
  partition: field(2, uint32),
  leaderEpoch: field(3, int32),
  /** A session number that is new for every Follow. Messages of other sessions are ignored. */
  session: field(4, uint64),
  endOffset: field(5, uint64),
  /** The leader epoch of the last batch; -1 for an empty log. */
  lastEpoch: field(6, sint32),
  logStart: field(7, uint64),
  /** True if the follower wants only to compare logs, and not to receive records. */
  isProbe: field(8, bool),
})
export const Unfollow = proto('Unfollow', { session: field(1, uint64) })
/**
 * Acknowledges that the records below `durableEnd` are on the follower's disk. In page-cache mode, they have been
 * appended but need not be synced.
 */
export const Ack = proto('Ack', { session: field(1, uint64), durableEnd: field(2, uint64), logStart: field(3, uint64) })

/**
 * Follower → leader: all messages of one event loop turn. The messages take effect in the order of the fields below.
 */
export const FollowerFrame = proto('FollowerFrame', {
  unfollow: repeated(1, Unfollow),
  follow: repeated(2, Follow),
  ack: repeated(3, Ack),
})
export type FollowerFrame = TypeOf<typeof FollowerFrame>

export const AcceptedMessage = proto('AcceptedMessage', {
  session: field(1, uint64),
  leaderEpoch: field(2, int32),
  highWatermark: field(3, uint64),
  logStart: field(4, uint64),
  /**
   * The offset below which the leader's log may lack tombstones and transaction markers. Sent only if the follower's
   * log ends below it.
   */
  purgedEnd: optional(5, uint64),
  /**
   * A snapshot of the producer state below the follower's log start. Sent only to an empty follower of a tiered
   * partition.
   */
  producers: optional(6, bytes),
})
/**
 * Tells a follower that its log diverges from the leader's. `epoch` is the highest epoch in the leader's log that does
 * not exceed the follower's last epoch, and `endOffset` is where that epoch ends.
 */
export const DivergingMessage = proto('DivergingMessage', {
  session: field(1, uint64),
  epoch: field(2, sint32),
  endOffset: field(3, sint64),
  /** The leader's first epoch after the follower's last one. */
  nextEpoch: optional(4, sint32),
})
export const RefusedMessage = proto('RefusedMessage', {
  session: field(1, uint64),
  code: field(2, RefusedCode),
  /**
   * With `outOfRange`: the follower has missed tombstones or transaction markers, and must copy the log again from this
   * offset.
   */
  restartAt: optional(3, uint64),
})
/** Announces a new high watermark or log start when there is no Append to carry it. */
export const ProgressMessage = proto('ProgressMessage', {
  session: field(1, uint64),
  highWatermark: field(2, uint64),
  logStart: field(3, uint64),
})
/**
 * Sends record batches to a follower, concatenated in one or more `batches` fields. A batch that is too large for one
 * frame is split across several Appends that carry nothing else. All but the last of those have `more` set.
 */
export const AppendMessage = proto('AppendMessage', {
  session: field(1, uint64),
  /** The offset at which the batches continue the follower's log. */
  baseOffset: field(2, uint64),
  highWatermark: field(3, uint64),
  logStart: field(4, uint64),
  batches: repeated(5, bytes),
  more: field(6, bool),
})

/**
 * Leader → follower: the messages of one event loop turn for all partitions, with up to about 1 MiB of batches. The
 * messages take effect in the order of the fields below.
 */
export const LeaderFrame = proto('LeaderFrame', {
  refused: repeated(1, RefusedMessage),
  diverging: repeated(2, DivergingMessage),
  accepted: repeated(3, AcceptedMessage),
  append: repeated(4, AppendMessage),
  progress: repeated(5, ProgressMessage),
})
export type LeaderFrame = TypeOf<typeof LeaderFrame>
