import { partitionName } from '@millrace/base'

/**
 * What the producer of a transaction knows about its outcome. `open`: it has not sent a commit, so no reader may ever see the records. `unknown`: it has sent one
 * and got no response, so readers see all of them or none.
 */
export type TransactionOutcome = 'open' | 'unknown' | 'committed' | 'aborted'

/** A value that was sent in a transaction. */
export interface TransactionalWrite extends TopicPartition {
  readonly value: string
  /** -1 until it is acknowledged. */
  offset: number
}

export interface LedgerTransaction {
  readonly transactionalId: string
  /** The client, and how many transactions it had before. */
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

/** The topic and the partition, as in `orders-3`. The topic alone if the partition is negative, which stands for the whole topic. */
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
 * `commit` is one partition of an OffsetCommit, and `committed` one of an OffsetFetch. A `claim` is not a request: it marks the time from which a member of a
 * group considers a partition its own; from then on it reads from another position. `expelled` means that a coordinator has removed
 * a member although it had accepted a heartbeat within the session timeout. A `transaction` lasts from its begin to its end, for a whole topic. It is there
 * for display, and checked with the ledger.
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
 * An operation of a client. Sends are added to the history when they start, polls and lookups when they have a response. All times come from one monotonic
 * clock. Clients that hide their requests omit what they do not know: it is not checked then.
 */
export interface Operation {
  readonly client: string
  readonly kind: OperationKind
  readonly invokedUs: number
  /** Infinity until it has completed. */
  endedUs: number
  /** `info`: it is unknown whether the request was executed. */
  outcome: 'ok' | 'fail' | 'info'
  readonly topic: string
  /** -1 if the operation is for a whole topic. */
  readonly partition: number
  /** The values that were sent or read, with their offsets; -1 if the offset is unknown. */
  readonly values: { readonly value: string; offset: number }[]
  readonly acks?: 0 | 1 | -1
  /** The fetch offset of a poll, the timestamp or position of a lookup, or the offset of a `delete-records` (-1 for the high watermark). */
  readonly from?: number
  error?: number
  /**
   * Sends: how often the batch may have been appended. Above 1 only after retries without idempotence. Commits: how often the request may have been sent.
   * A client that may have retried it silently has `Infinity`.
   */
  copies?: number
  /**
   * Sends: the connection, because requests of one connection are appended in order. -1 for a retried send, which has lost its order. Without it the values
   * may be in several batches.
   */
  connection?: number
  /** Sends and polls in a transaction. Its outcome may be set later. The log of a partition with such sends has gaps. */
  readonly transaction?: Pick<LedgerTransaction, 'name' | 'outcome'>
  /** Polls: the client reads only what was committed (`read_committed`). */
  readonly committedOnly?: boolean
  /** Sends of an idempotent producer: the sequence number of the batch. */
  numbered?: ProducerSequence
  /** Sends: the timestamp of the records. */
  readonly timestampMs?: number
  /** Polls and lookups: the current leader epoch in the request; -1 for none. */
  readonly epoch?: number
  /** Polls: from the response; -1 if the version does not have it. */
  readonly highWatermark?: number
  readonly logStart?: number
  /** Polls: the client has changed its position, so the poll does not start where the last one ended. */
  readonly moved?: boolean
  /** Polls: by a new client that reads everything at the end. */
  readonly final?: boolean
  /** Lookups: `earliest`, `latest`, `timestamp` or `epoch-end`. Admin requests: `delete-records`, `retention` and others. */
  readonly asked?: string
  /** Changes of `min.insync.replicas`: the new value. */
  readonly minInSync?: number
  /** The offset that a lookup returned, or the committed offset; -1 for none. The offset of a `commit` is in `from`. */
  readonly answer?: number
  /** The group, and its generation or the member epoch. */
  readonly group?: string
  readonly generation?: number
  /** Claims: the member. A static member keeps this name after a restart. */
  readonly owner?: string
  /** The id of the topic in the request. Without it the client has named the topic. */
  readonly topicId?: string
  /** Creations of topics: a setting that no other request has, so that it shows which one has created a topic. */
  readonly mark?: string
  /** Sends and commits in a transaction: when the EndTxn response arrived. An offset is in effect from then on. */
  settledUs?: number
}
