// Millrace-specific APIs that Kafka does not have. Brokers advertise them in ApiVersions only to Millrace's client.
import {
  array,
  bool,
  bytes,
  float64,
  int16,
  int32,
  int64,
  message,
  nullableArray,
  nullableString,
  string,
  struct,
  type TypeOf,
  uuid,
} from '@millrace/codec'
import { api } from '../api.ts'

const ERASE = { key: 29_070, versions: [0, 0], flexible: 0 } as const
const DESCRIBE = { key: 29_071, versions: [0, 0], flexible: 0 } as const
const UPDATE = { key: 29_072, versions: [0, 0], flexible: 0 } as const
const OUTCOME = { errorCode: int16, errorMessage: nullableString }

/** The most keys and prefixes in one erasure. */
export const MAX_ERASED_KEYS = 10_000

/** Records an erasure. The client chooses its random ID, so the request is safe to retry. */
export const EraseRecordsRequest = message({
  ...ERASE,
  name: 'EraseRecordsRequest',
  fields: {
    id: uuid,
    topic: string,
    keys: array(bytes),
    prefixes: array(bytes),
    /** The header that holds the key, or null for the record's own key. */
    keyHeader: nullableString,
    /** Unless this is empty, only records with one of these headers are erased. */
    headers: array(struct({ key: string, value: string })),
    /** The number of bytes at the end of each key that are not compared. */
    keySuffixBytes: int32,
    /** Keeps the keys' tombstones even if the topic is not compacted. */
    keepsTombstones: bool,
    /** Unless this is empty, only records before these offsets are erased. A partition without one keeps all. */
    before: array(int64),
    /** Only checks that the topic allows an erasure. */
    validateOnly: bool,
  },
})
export type EraseRecordsRequest = TypeOf<typeof EraseRecordsRequest>

/** `keepsTombstones` is true for a compacted topic, and if the request says so. */
export const EraseRecordsResponse = message({
  ...ERASE,
  name: 'EraseRecordsResponse',
  fields: { ...OUTCOME, keepsTombstones: bool },
})
export type EraseRecordsResponse = TypeOf<typeof EraseRecordsResponse>

/** The API of `millrace erase`. */
export const EraseRecordsApi = api(EraseRecordsRequest, EraseRecordsResponse)

/** Asks for these erasures, or with null for all that the cluster remembers. */
export const DescribeErasuresRequest = message({
  ...DESCRIBE,
  name: 'DescribeErasuresRequest',
  fields: { ids: nullableArray(uuid) },
})
export type DescribeErasuresRequest = TypeOf<typeof DescribeErasuresRequest>

/** Leaves out unknown erasures. Times are -1 while they are unknown. */
export const DescribeErasuresResponse = message({
  ...DESCRIBE,
  name: 'DescribeErasuresResponse',
  fields: {
    ...OUTCOME,
    erasures: array(
      struct({
        id: uuid,
        topic: string,
        keys: int32,
        prefixes: int32,
        stage: string,
        requestedMs: float64,
        finishedMs: float64,
        backupsExpireMs: float64,
        cleanBrokers: array(int32),
        pendingBrokers: array(int32),
        pendingTiers: int32,
        checkedBytes: int64,
        totalBytes: int64,
        problems: array(struct({ broker: int32, message: string })),
      }),
    ),
  },
})
export type DescribeErasuresResponse = TypeOf<typeof DescribeErasuresResponse>

/** The API of `millrace erase --status`. */
export const DescribeErasuresApi = api(DescribeErasuresRequest, DescribeErasuresResponse)

/** Begins an erasure if `begun` has its metadata record, and otherwise reports progress. See `reportErasures`. */
export const UpdateErasuresRequest = message({
  ...UPDATE,
  name: 'UpdateErasuresRequest',
  fields: {
    brokerId: int32,
    brokerEpoch: int64,
    begun: bytes,
    isFromBucket: bool,
    logs: nullableArray(uuid),
    tiers: array(struct({ id: uuid, partition: int32, leaderEpoch: int32 })),
    saved: array(uuid),
    point: nullableString,
    expired: array(uuid),
  },
})
export type UpdateErasuresRequest = TypeOf<typeof UpdateErasuresRequest>

/** The response to {@link UpdateErasuresRequest}. */
export const UpdateErasuresResponse = message({ ...UPDATE, name: 'UpdateErasuresResponse', fields: OUTCOME })
export type UpdateErasuresResponse = TypeOf<typeof UpdateErasuresResponse>

/** An internal API that brokers call on the controller. Client listeners do not serve it. */
export const UpdateErasuresApi = api(UpdateErasuresRequest, UpdateErasuresResponse)
