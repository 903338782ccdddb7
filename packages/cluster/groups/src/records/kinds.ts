import { array, bool, bytes, int32, int64, int8, nullableArray, nullableStruct } from '@millrace/codec'
import {
  between,
  ignorable,
  message,
  nullableString,
  record,
  since,
  string,
  struct,
  tagged,
  uuid,
} from '@millrace/codec'
import { ZERO_UUID } from '@millrace/base'
import type { Reader, RecordSchema, Schema, Type, TypeOf, Writer } from '@millrace/codec'

const HIGH = 0x1_0000_0000

/**
 * An int64 hash that is only compared for equality. Millrace's hashes have at most 53 bits, so they fit into a number
 * exactly. A hash written by Kafka is rounded when read, and never equals Millrace's hash. The only effect is that the
 * group sees one spurious topic change.
 */
const hash64: Type<number> = Object.freeze({
  kind: 'int64' as const,
  nullableSince: null,
  element: null,
  fields: null,
  bind: () => ({
    minBytes: 8,
    read(reader: Reader): number {
      const high = reader.int32()
      return high * HIGH + reader.uint32()
    },
    write: (writer: Writer, value: number): void => writer.int64(value),
  }),
})

/**
 * The keys and values of `__consumer_offsets`. They use Kafka's format, because tools read this topic directly. A key
 * starts with the record type, and never uses the flexible encoding. A value starts with its version. Types 17 to 23
 * belong to streams groups, which are not supported.
 */
interface Kind<N extends string, K, V> {
  readonly name: N
  readonly key: RecordSchema<K, N>
  readonly value: Schema<V>
  /** The version for writing a value. All versions in the schema can be read. */
  readonly writes: (value: V) => number
}

function kind<const N extends string, K, V>(
  key: RecordSchema<K, N>,
  value: Schema<V>,
  writes: (value: V) => number = () => 0,
): Kind<N, K, V> {
  return { name: key.name, key, value, writes }
}

const groupKeyFields = { groupId: string }
const memberKeyFields = { groupId: string, memberId: string }
const partitionKeyFields = { groupId: string, topic: string, partition: int32 }
const topicPartitions = struct({ topicId: uuid, partitions: array(int32) })

/** The first tag number of Millrace's own tagged fields. Other readers skip these fields. */
const OWN_TAGS = 10_000

/**
 * A committed offset. Version 4 (Kafka 4.1 and later) adds the topic id. The coordinator reads version 4 but does not
 * write it: see `headers.ts`.
 */
const OffsetCommitValue = message({
  name: 'OffsetCommitValue',
  versions: [0, 4],
  flexible: 4,
  fields: {
    offset: int64,
    leaderEpoch: ignorable(since(3, int32, -1)),
    metadata: string,
    commitMs: int64,
    /** The expiry time if the commit specified its own retention time, or else -1. */
    expireMs: between(1, 1, int64, -1),
    topicId: ignorable(tagged(0, 4, uuid, ZERO_UUID)),
    /** Version 4 has no `expireMs` field, so an earlier release stored that time in this tagged field. */
    ownExpireMs: tagged(OWN_TAGS, 4, int64, -1),
  },
})

/** A classic group after its last rebalance, with all members. */
const GroupMetadataValue = message({
  name: 'GroupMetadataValue',
  versions: [0, 4],
  flexible: 4,
  fields: {
    protocolType: string,
    generation: int32,
    protocol: nullableString,
    leader: nullableString,
    stateMs: ignorable(since(2, int64, -1)),
    members: array(
      struct({
        memberId: string,
        groupInstanceId: ignorable(since(3, nullableString, null)),
        clientId: string,
        clientHost: string,
        rebalanceTimeoutMs: ignorable(since(1, int32, -1)),
        sessionTimeoutMs: int32,
        subscription: bytes,
        assignment: bytes,
      }),
    ),
  },
})

const ConsumerGroupValue = message({
  name: 'ConsumerGroupMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: {
    epoch: int32,
    metadataHash: tagged(0, 0, hash64, 0),
    /** When the group lost its last member. Kafka does not store this, and so expires offsets too early. */
    emptyMs: tagged(OWN_TAGS, 0, int64, -1),
  },
})

/** A group's topic metadata as written by Kafka before 4.1. It is read only so that it can be deleted. */
const ConsumerPartitionsValue = message({
  name: 'ConsumerGroupPartitionMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: {
    topics: array(
      struct({
        topicId: uuid,
        topicName: string,
        partitions: int32,
        partitionRacks: array(struct({ partition: int32, racks: array(string) })),
      }),
    ),
  },
})

const ConsumerMemberValue = message({
  name: 'ConsumerGroupMemberMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: {
    instanceId: nullableString,
    rackId: nullableString,
    clientId: string,
    clientHost: string,
    topicNames: array(string),
    topicRegex: nullableString,
    rebalanceTimeoutMs: int32,
    serverAssignor: nullableString,
    /** Set for a classic member of a consumer group. */
    classic: tagged(
      0,
      0,
      nullableStruct({
        sessionTimeoutMs: int32,
        protocols: array(struct({ name: string, metadata: bytes })),
      }),
      null,
    ),
    /**
     * Topics that match the member's regex or classic subscription, but that the member is not authorized to describe.
     * They are not assigned to the member. Kafka does not write this field.
     */
    hiddenTopics: tagged(OWN_TAGS, 0, array(string), []),
  },
})

const TargetMetadataValue = message({
  name: 'ConsumerGroupTargetAssignmentMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: { epoch: int32, assignedMs: tagged(0, 0, int64, 0) },
})

const TargetMemberValue = message({
  name: 'ConsumerGroupTargetAssignmentMemberValue',
  versions: [0, 0],
  flexible: 0,
  fields: { topics: array(topicPartitions) },
})

const heldPartitions = struct({
  topicId: uuid,
  partitions: array(int32),
  /**
   * The member epoch in which each partition was assigned, in the order of `partitions`. Old versions of Kafka do not
   * write it.
   */
  epochs: tagged(0, 0, nullableArray(int32), null),
})

const CurrentAssignmentValue = message({
  name: 'ConsumerGroupCurrentMemberAssignmentValue',
  versions: [0, 0],
  flexible: 0,
  fields: {
    memberEpoch: int32,
    previousEpoch: int32,
    /** 0 stable, 1 revoking partitions, 2 waiting for partitions of other members. */
    state: int8,
    assigned: array(heldPartitions),
    revoking: array(heldPartitions),
  },
})

const RegularExpressionValue = message({
  name: 'ConsumerGroupRegularExpressionValue',
  versions: [0, 0],
  flexible: 0,
  fields: { topics: array(string), version: int64, resolvedMs: int64 },
})

const ShareMemberValue = message({
  name: 'ShareGroupMemberMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: { rackId: nullableString, clientId: string, clientHost: string, topicNames: array(string) },
})

const ShareGroupValue = message({
  name: 'ShareGroupMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: { epoch: int32, metadataHash: hash64 },
})

const ShareAssignmentValue = message({
  name: 'ShareGroupCurrentMemberAssignmentValue',
  versions: [0, 0],
  flexible: 0,
  fields: { memberEpoch: int32, previousEpoch: int32, state: int8, assigned: array(topicPartitions) },
})

const namedPartitions = struct({ topicId: uuid, topicName: string, partitions: array(int32) })

/**
 * The partitions for which a share group has delivery state, and those whose state is being created, reset or deleted.
 */
const ShareTopicsValue = message({
  name: 'ShareGroupStatePartitionMetadataValue',
  versions: [0, 0],
  flexible: 0,
  fields: {
    initializing: array(namedPartitions),
    initialized: array(namedPartitions),
    deleting: array(struct({ topicId: uuid, topicName: string, partitionCount: tagged(OWN_TAGS, 0, int32, 0) })),
    resetting: tagged(
      OWN_TAGS,
      0,
      array(struct({ topicId: uuid, offsets: array(struct({ partition: int32, startOffset: int64 })) })),
      [],
    ),
    isDeletingGroup: tagged(OWN_TAGS + 1, 0, bool, false),
  },
})

function key<const N extends string, const F extends Parameters<typeof struct>[0]>(type: number, name: N, fields: F) {
  return record({ type, name, versions: [0, 0], fields })
}

interface OffsetValue extends TypeOf<typeof OffsetCommitValue> {
  /**
   * The time at which the topic was found to have no subscriber in the group. Absent if a member has subscribed since.
   */
  readonly unreadMs?: number
}

type StoredGroup = TypeOf<typeof GroupMetadataValue>

interface GroupValue extends StoredGroup {
  /**
   * The coordinator requests a rebalance when it finds unassigned partitions, but only once per topic change. This is
   * the hash of the topic metadata at the last such request. It is absent once all partitions are assigned.
   */
  readonly requestedHash?: number
  /** The members. If a member supports several protocols, `protocols` lists their names. */
  readonly members: readonly (StoredGroup['members'][number] & { readonly protocols?: readonly string[] })[]
}

const OFFSET_COMMIT = kind(
  key(1, 'offsetCommit', partitionKeyFields),
  OffsetCommitValue as Schema<OffsetValue>,
  (value) => {
    if (value.topicId !== ZERO_UUID || value.ownExpireMs !== -1) return 4
    return value.expireMs === -1 ? 3 : 1
  },
)

/** All record types that the coordinator reads and writes. */
export const KINDS = [
  OFFSET_COMMIT,
  kind(key(2, 'groupMetadata', groupKeyFields), GroupMetadataValue as Schema<GroupValue>, () => 3),
  kind(key(3, 'consumerGroup', groupKeyFields), ConsumerGroupValue),
  kind(key(4, 'consumerPartitions', groupKeyFields), ConsumerPartitionsValue),
  kind(key(5, 'consumerMember', memberKeyFields), ConsumerMemberValue),
  kind(key(6, 'targetMetadata', groupKeyFields), TargetMetadataValue),
  kind(key(7, 'targetMember', memberKeyFields), TargetMemberValue),
  kind(key(8, 'currentAssignment', memberKeyFields), CurrentAssignmentValue),
  kind(key(10, 'shareMember', memberKeyFields), ShareMemberValue),
  kind(key(11, 'shareGroup', groupKeyFields), ShareGroupValue),
  kind(key(12, 'shareTargetMetadata', groupKeyFields), TargetMetadataValue),
  kind(key(13, 'shareTargetMember', memberKeyFields), TargetMemberValue),
  kind(key(14, 'shareAssignment', memberKeyFields), ShareAssignmentValue),
  kind(key(15, 'shareTopics', groupKeyFields), ShareTopicsValue),
  kind(key(16, 'regularExpression', { groupId: string, regex: string }), RegularExpressionValue),
] as const

export type AnyKind = (typeof KINDS)[number]

type RecordOf<T> =
  T extends Kind<infer N, infer K, infer V> ? { readonly name: N; readonly key: K; readonly value: V | null } : never

/** A record with its type name. A null value is a tombstone. */
export type GroupRecord = RecordOf<AnyKind>
export type GroupRecordName = GroupRecord['name']
export type RecordNamed<N extends GroupRecordName> = Extract<GroupRecord, { readonly name: N }>
/** The value of one record type, without the tombstone. */
export type ValueOf<N extends GroupRecordName> = NonNullable<RecordNamed<N>['value']>
