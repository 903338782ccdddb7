import { partitionName } from '@millrace/base'

/**
 * What a producer knows about its transaction's outcome. `open`: no commit was sent, so the records must be invisible.
 * `unknown`: the commit got no response, so all records or none may be visible.
 */
export type TransactionOutcome = 'open' | 'unknown' | 'committed' | 'aborted'

/** A value that was sent in a transaction. */
export interface TransactionalWrite extends TopicPartition {
  readonly value: string
  /** The value's offset, or -1 until it is acknowledged. */
  offset: number
}

export interface LedgerTransaction {
  readonly transactionalId: string
  /** A unique name, made of the client's name and a transaction counter. */
  readonly name: string
  readonly invokedUs: number
  outcome: TransactionOutcome
  readonly writes: TransactionalWrite[]
}

/** A partition of a topic. */
export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

/** Returns a name such as `orders-3`. A negative partition means the whole topic, and gives only the topic name. */
export function logName({ topic, partition }: TopicPartition): string {
  return partition < 0 ? topic : partitionName({ topic, partition })
}

/** The producer id, epoch and base sequence of a batch. The result of `init-producer` has sequence 0. */
export interface ProducerSequence {
  readonly producerId: number
  readonly epoch: number
  readonly sequence: number
}

/**
 * The kinds of operations. The less obvious kinds are:
 * - `commit` and `committed`: one partition of an OffsetCommit or OffsetFetch.
 * - `claim`: not a request, but the moment at which a group member takes over a partition and changes its position.
 * - `expelled`: a coordinator removed a member despite a heartbeat within the session timeout.
 * - `transaction`: spans a transaction on a topic, for display only. The ledger is used to check transactions.
 */
export type OperationKind =
  | 'send'
  | 'poll'
  | 'lookup'
  | 'create-topic'
  | 'admin'
  | 'init-producer'
  | 'commit'
  | 'committed'
  | 'claim'
  | 'expelled'
  | 'transaction'

/**
 * A client operation. Sends enter the history when they start, and polls and lookups when they complete. All times come
 * from one monotonic clock. Real clients cannot observe every field, and checks that need a missing field are skipped.
 */
export interface Operation {
  readonly client: string
  readonly kind: OperationKind
  readonly invokedUs: number
  /** When the operation completed, or Infinity while it is in flight. */
  endedUs: number
  /** The result. `info` means that it is unknown whether the request was executed. */
  outcome: 'ok' | 'fail' | 'info'
  readonly topic: string
  /** The partition index, or -1 if the operation applies to a whole topic. */
  readonly partition: number
  /** The values that were sent or read, with their offsets; -1 if the offset is unknown. */
  readonly values: { readonly value: string; offset: number }[]
  readonly acks?: 0 | 1 | -1
  /**
   * The request's offset or timestamp argument. This is the fetch offset for a poll, and the timestamp or position for
   * a lookup. For `delete-records` it is the offset to delete up to, where -1 means the high watermark.
   */
  readonly from?: number
  error?: number
  /**
   * For a send, how many times it may have been appended, which exceeds 1 only after non-idempotent retries. For a
   * commit, how many times it may have been sent. `Infinity` means that the client may have retried without reporting
   * it.
   */
  copies?: number
  /**
   * The ID of the connection that carried a send, used to check the append order. -1 for a retried send, whose order is
   * undefined. Absent if unknown. In that case the client may have split the send into several batches, so its offsets
   * need not be contiguous.
   */
  connection?: number
  /**
   * The transaction of a send or poll. Its outcome may be set later. Transactional sends leave gaps in a partition's
   * offsets.
   */
  readonly transaction?: Pick<LedgerTransaction, 'name' | 'outcome'>
  /** Whether a poll used `read_committed`. */
  readonly committedOnly?: boolean
  /** The producer ID, epoch and sequence number of an idempotent send. */
  numbered?: ProducerSequence
  /** The timestamp of a send's records. */
  readonly timestampMs?: number
  /** The current leader epoch in a poll or lookup request, or -1 for none. */
  readonly epoch?: number
  /** The high watermark in a poll's response, or -1 if the API version lacks it. */
  readonly highWatermark?: number
  readonly logStart?: number
  /** Whether the client changed its position before this poll. */
  readonly moved?: boolean
  /** Whether the poll is part of the final read, in which a new client reads everything. */
  readonly final?: boolean
  /**
   * The type of request. For a lookup, this is `earliest`, `latest`, `timestamp` or `epoch-end`. For an admin request,
   * it is a name such as `delete-records` or `retention`.
   */
  readonly asked?: string
  /** The new value, if the request changes `min.insync.replicas`. */
  readonly minInSync?: number
  /**
   * The offset that a lookup or OffsetFetch returned, or -1 for none. A `commit` operation stores its offset in `from`
   * instead.
   */
  readonly answer?: number
  /** The group, and its generation or the member epoch. */
  readonly group?: string
  readonly generation?: number
  /**
   * For a `claim` operation, the group member that took over the partition. A static member keeps this name after a
   * restart.
   */
  readonly owner?: string
  /** The topic ID in the request. Absent if the request used the topic's name. */
  readonly topicId?: string
  /**
   * A unique config value that tags a CreateTopics request, so that a topic can be traced to the request that created
   * it.
   */
  readonly mark?: string
  /**
   * When the EndTxn response arrived, for a transactional send or commit. A committed offset is in effect from then on.
   */
  settledUs?: number
}
