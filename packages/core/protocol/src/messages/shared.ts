import { array, bool, int32, int64, int8, nullableString, string, struct, tagged } from '@millrace/codec'

/**
 * The value of an authorized-operations field if the client did not request the operations. It cannot be 0, because 0
 * means that no operation is allowed.
 */
export const AUTHORIZED_OPERATIONS_OMITTED = -2_147_483_648

/** The current leader of a partition (KIP-951), which saves clients a metadata request. */
export const leaderIdAndEpoch = struct({ leaderId: int32, leaderEpoch: int32 })
/** The value for "no new leader". Use this exact object, because it encodes faster than an equal copy. */
export const NO_LEADER = { leaderId: -1, leaderEpoch: -1 } as const

/** The address of a leader that a response names (KIP-951). */
export const nodeEndpoint = struct({ nodeId: int32, host: string, port: int32, rack: nullableString })
/** The addresses of the leaders named in a response, as a tagged field. */
export const nodeEndpoints = (since: number) => tagged(0, since, array(nodeEndpoint), [])

/** The acknowledgement of a range of offsets, both ends included. */
export const acknowledgementBatch = struct({
  firstOffset: int64,
  lastOffset: int64,
  /**
   * The acknowledgement types: either a single type for the whole offset range, or one type per offset. The types are
   * gap (0), accept (1), release (2), reject (3) and renew (4).
   */
  acknowledgeTypes: array(int8),
  /**
   * A Millrace extension: the releases in this range do not use up a delivery. Other brokers skip the unknown tag, and
   * count them.
   */
  isUncounted: tagged(19_794, 2, bool, false),
})
