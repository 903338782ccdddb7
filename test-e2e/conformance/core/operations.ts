// The operations that tests request from a client. Adapters read each request and write each response as a line of
// JSON.

/** A record in requests and responses. Bytes are base64. */
export interface PlainRecord {
  readonly partition: number
  /** The offset, which is set only in records that were read. */
  readonly offset?: number
  /** The timestamp in milliseconds. Defaults to the client's current time. */
  readonly timestamp?: number
  readonly key: string | null
  readonly value: string | null
  readonly headers: readonly (readonly [name: string, value: string | null])[]
}

export type ReadRecord = PlainRecord & { readonly offset: number; readonly timestamp: number }

export type CodecName = 'none' | 'gzip' | 'snappy' | 'lz4' | 'zstd'
export type GroupProtocol = 'classic' | 'consumer'
/** Offsets by partition. */
export type Offsets = Readonly<Record<string, number>>

export interface ProduceArgs {
  readonly topic: string
  readonly records: readonly PlainRecord[]
  readonly codec?: CodecName
  readonly acks?: 0 | 1 | -1
  readonly idempotent?: boolean
}

export interface FetchArgs {
  readonly topic: string
  /** The first offset in each partition, or -2 for the earliest. */
  readonly from: Offsets
  /** The number of records to read. */
  readonly count: number
  readonly timeoutMs: number
  /** Read only records of committed transactions, and those without a transaction. */
  readonly committedOnly?: boolean
}

export interface JoinArgs {
  /** The name of this member in the test. */
  readonly member: string
  readonly group: string
  readonly topic: string
  readonly protocol: GroupProtocol
}

export interface PollAnswer {
  readonly records: readonly ReadRecord[]
  /** The current partitions of the member, or null if the client does not report them. */
  readonly assigned: readonly number[] | null
}

/** A record that a member of a share group has acquired. The value is base64. */
export interface Job {
  readonly partition: number
  readonly offset: number
  readonly value: string
  readonly deliveryCount: number
}

export type AcknowledgeType = 'accept' | 'release' | 'reject' | 'renew'
export type Acknowledgement = Pick<Job, 'partition' | 'offset'> & { readonly type: AcknowledgeType }

export interface PartitionDescription {
  readonly partition: number
  readonly leader: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

export interface GroupDescription {
  readonly state: string
  readonly members: number
}

/** All operations, with their arguments and results. Adapters do not have to support all of them. */
export interface Operations {
  produce: [ProduceArgs, { readonly offsets: readonly number[] | null }]
  fetch: [FetchArgs, { readonly records: readonly ReadRecord[] }]
  offsetsAt: [{ topic: string; partitions: readonly number[]; timestamp: number }, { readonly offsets: Offsets }]
  join: [JoinArgs, object]
  poll: [{ member: string; timeoutMs: number }, PollAnswer]
  commit: [{ member: string }, object]
  leave: [{ member: string }, object]
  shareJoin: [Omit<JoinArgs, 'protocol'>, object]
  /** Polls a share consumer. All records of the previous poll must have been acknowledged. */
  sharePoll: [{ member: string; timeoutMs: number }, { readonly jobs: readonly Job[] }]
  /** Returns when the brokers have confirmed all acknowledgements, and fails if they refuse one. */
  shareAcknowledge: [{ member: string; acknowledgements: readonly Acknowledgement[] }, object]
  /**
   * Starts a transactional producer. Later operations refer to it by the name in `producer`, because several producers
   * can share a transactional ID.
   */
  openProducer: [{ producer: string; transactionalId: string }, object]
  begin: [{ producer: string }, object]
  /** Writes records with the given producer, and waits for the acknowledgements. */
  write: [{ producer: string; topic: string; records: readonly PlainRecord[] }, object]
  /** Commits the offsets that a group member has polled, as part of the producer's transaction. */
  writeOffsets: [{ producer: string; member: string }, object]
  end: [{ producer: string; commit: boolean }, object]
  createTopic: [
    { topic: string; partitions: number; replication: number; config: Readonly<Record<string, string>> },
    object,
  ]
  listTopics: [object, { readonly topics: readonly string[] }]
  describeTopic: [{ topic: string }, { readonly partitions: readonly PartitionDescription[] }]
  deleteTopic: [{ topic: string }, object]
  createPartitions: [{ topic: string; count: number }, object]
  deleteRecords: [{ topic: string; partition: number; before: number }, object]
  topicConfig: [{ topic: string }, { readonly config: Readonly<Record<string, string | null>> }]
  alterTopicConfig: [{ topic: string; set: Readonly<Record<string, string>> }, object]
  listGroups: [object, { readonly groups: readonly string[] }]
  describeGroup: [{ group: string }, GroupDescription]
  groupOffsets: [{ group: string; topic: string }, { readonly offsets: Offsets }]
  deleteGroup: [{ group: string }, object]
}

export type OperationName = keyof Operations
export type Arguments<O extends OperationName> = Operations[O][0]
export type Answer<O extends OperationName> = Operations[O][1]

/** The Kafka APIs that each operation uses, for error messages. */
export const APIS: Readonly<Record<OperationName, string>> = {
  produce: 'Metadata, Produce',
  fetch: 'ListOffsets, Fetch',
  offsetsAt: 'ListOffsets',
  join: 'FindCoordinator, JoinGroup or ConsumerGroupHeartbeat',
  poll: 'JoinGroup, SyncGroup, Heartbeat, OffsetFetch, Fetch',
  commit: 'OffsetCommit',
  leave: 'LeaveGroup',
  shareJoin: 'FindCoordinator, ShareGroupHeartbeat',
  sharePoll: 'ShareGroupHeartbeat, ShareFetch',
  shareAcknowledge: 'ShareAcknowledge or ShareFetch',
  openProducer: 'FindCoordinator, InitProducerId',
  begin: 'none, or InitProducerId',
  write: 'AddPartitionsToTxn, Produce',
  writeOffsets: 'AddOffsetsToTxn, TxnOffsetCommit',
  end: 'EndTxn',
  createTopic: 'CreateTopics',
  listTopics: 'Metadata',
  describeTopic: 'Metadata or DescribeTopicPartitions',
  deleteTopic: 'DeleteTopics',
  createPartitions: 'CreatePartitions',
  deleteRecords: 'DeleteRecords',
  topicConfig: 'DescribeConfigs',
  alterTopicConfig: 'IncrementalAlterConfigs or AlterConfigs',
  listGroups: 'ListGroups',
  describeGroup: 'DescribeGroups or ConsumerGroupDescribe',
  groupOffsets: 'OffsetFetch',
  deleteGroup: 'DeleteGroups',
}
