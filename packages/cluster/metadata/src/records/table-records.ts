// The small key-value tables in which the cluster keeps its own state. Each table has a record type that sets or
// removes one row. The comment on each record type says what the key is. If it names no key, the table has a single row
// with an empty key.
import { array, bool, float64, int32, int64, nullableString, nullableStruct, record } from '@millrace/codec'
import { type FieldMap, type RecordSchema, string, struct, type StructOf, type TypeOf, uuid } from '@millrace/codec'

/** The value of a table's record. A null row removes the key. */
export interface RowChange<Row> {
  readonly key: string
  readonly row: Row | null
}

function table<const N extends string, const F extends FieldMap>(
  type: number,
  name: N,
  fields: F,
): RecordSchema<RowChange<StructOf<F>>, N> {
  return record({ type, name, versions: [0, 0], flexible: 0, fields: { key: string, row: nullableStruct(fields) } })
}

const move = { topicId: uuid, partition: int32, from: array(int32), to: array(int32) }

/** The record type of each table, in the order in which snapshots store the tables. */
export const TABLE_RECORDS = [
  table(23, 'backupDefault', { coversAllTopics: bool }),
  table(24, 'loginSecret', { secret: string }),
  // The key is the name of the user.
  table(25, 'removedUser', {}),
  // The key is `BROKER:PATH`.
  table(26, 'logDir', { directoryId: string, path: string, freeBytes: float64, isCordonedInFile: bool }),
  table(27, 'balancerStatus', { state: string, reason: nullableString }),
  table(28, 'balancerRate', { bytesPerSecond: float64 }),
  // The key is the ID of the broker.
  table(29, 'balancerLostBroker', { brokerId: int32 }),
  // The key is `TOPIC_ID/PARTITION`.
  table(30, 'balancerMove', { ...move, sinceMs: float64 }),
  // The key is a sequence number.
  table(31, 'balancerAudit', {
    atMs: float64,
    controller: int32,
    writer: struct({ id: int32, epoch: int64 }),
    changes: array(struct({ ...move, topic: string, reason: string })),
  }),
  // The key is the ID of the broker.
  table(32, 'tierLocation', { location: string }),
  table(33, 'tierGeneration', { generation: int64 }),
  // The key is `TOPIC_ID/PARTITION`.
  table(34, 'tierHolds', { holds: array(struct({ belowEpoch: int64, aboveVersion: int64 })) }),
  table(35, 'restoreAttempt', { attempt: string }),
  table(36, 'restoreSource', { point: string, isLoaded: bool }),
  // The key is the ID of the new topic.
  table(37, 'restoreTopicSource', { point: string, topic: string }),
  // The key is the ID of the topic. `point` names the restore point taken for the deletion, and is null until the topic
  // is deleted.
  table(38, 'topicDeletion', { attempt: string, brokerId: int32, point: nullableString }),
  // The key is the ID of the topic.
  table(39, 'undeletedTopic', { incarnation: int32 }),
  // The key is the name of a deleted topic that restore points may still have. With the key `restored/TOPIC_ID`, or
  // `restored/` for the cluster, the row has the time of a restore. `resumed/TOPIC_ID` has the time of the restore
  // since which the topic's `retention.ms` has been changed.
  table(45, 'recoverableTopic', { deletedMs: float64 }),
  // The key is a random ID. `index` is that of an entry at the start of the term.
  table(42, 'controllerTerm', { term: int64, index: int64 }),
  // The key is the ID of the erasure. `ErasureRule` in the storage package explains the fields. Since level 12.
  table(49, 'erasure', {
    topicId: uuid,
    topic: string,
    requestedMs: float64,
    secret: uuid,
    hashes: array(struct({ prefixLength: int32, values: array(uuid) })),
    keyHeader: nullableString,
    headers: array(struct({ key: string, value: string })),
    keySuffixBytes: int32,
    keepsTombstones: bool,
    before: array(int64),
    ends: array(struct({ epoch: int32, endOffset: int64 })),
  }),
  // The key is the ID of the erasure. `brokers` and the partitions in `tiers` are clean, and so is the restore point
  // `point`. `finishedMs` is -1 until the stage `done`. Since level 12.
  table(50, 'erasureProgress', {
    stage: string,
    brokers: array(struct({ id: int32, epoch: int64 })),
    tiers: array(int32),
    point: nullableString,
    finishedMs: float64,
  }),
] as const

type TableSchema = (typeof TABLE_RECORDS)[number]
/** The name of a table, and of its record. */
export type TableName = TableSchema['name']
/** The type of the rows of each table. */
export type TableRows = { [S in TableSchema as S['name']]: NonNullable<TypeOf<S>['row']> }

export const TABLE_NAMES: readonly TableName[] = TABLE_RECORDS.map(({ name }) => name)
/** The key in a table with a single row. */
export const ONLY_ROW = ''
