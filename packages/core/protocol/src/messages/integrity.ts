// Millrace-specific APIs that Kafka does not have. Brokers advertise them in ApiVersions only to Millrace's client.
import {
  array,
  bool,
  float64,
  int16,
  int32,
  int64,
  message,
  nullableString,
  string,
  struct,
  type TypeOf,
} from '@millrace/codec'
import { api } from '../api.ts'

const VERIFY = { key: 29_060, versions: [0, 0], flexible: 0 } as const
const DESCRIBE = { key: 29_061, versions: [0, 0], flexible: 0 } as const
const ERROR = { errorCode: int16, errorMessage: nullableString }

/** The offsets from `from` to before `below` are compared in this many ranges of equal length. */
export const DIGEST_RANGES = 64

/** Returns the number of offsets that one digest covers. */
export function digestWidth({ from, below }: { readonly from: number; readonly below: number }): number {
  return Math.max(1, Math.ceil((below - from) / DIGEST_RANGES))
}

/**
 * Starts to scrub a broker's replicas, or polls the scrubs with this `id`. A scrub that is not polled is dropped. With
 * an empty `id`, the broker only reports which offsets it can compare.
 */
export const VerifyReplicasRequest = message({
  ...VERIFY,
  name: 'VerifyReplicasRequest',
  fields: { topic: string, id: string, partitions: array(struct({ partition: int32, from: int64, below: int64 })) },
})
export type VerifyReplicasRequest = TypeOf<typeof VerifyReplicasRequest>

/** The response to {@link VerifyReplicasRequest}. */
export const VerifyReplicasResponse = message({
  ...VERIFY,
  name: 'VerifyReplicasResponse',
  fields: {
    ...ERROR,
    partitions: array(
      struct({
        partition: int32,
        /** Why the replica cannot be verified now, or null. */
        unavailable: nullableString,
        /** From this offset on, neither retention nor compaction has changed the replica. */
        unchangedFrom: int64,
        highWatermark: int64,
        isDone: bool,
        checkedBytes: int64,
        totalBytes: int64,
        repairedSegments: int32,
        rebuiltIndexes: int32,
        damage: array(struct({ offset: int64, below: int64, reason: string })),
        /** The digests, once the scrub has read every batch. Otherwise the list is empty. */
        digests: array(int32),
      }),
    ),
  },
})
export type VerifyReplicasResponse = TypeOf<typeof VerifyReplicasResponse>

/** The API of `millrace topic verify`. */
export const VerifyReplicasApi = api(VerifyReplicasRequest, VerifyReplicasResponse)

const SEGMENT = { topic: nullableString, partition: int32, offset: int64, below: int64 }

/** What a broker's scrubber has found. A topic is null if the user may not describe it. */
export const DescribeIntegrityResponse = message({
  ...DESCRIBE,
  name: 'DescribeIntegrityResponse',
  fields: {
    ...ERROR,
    intervalMs: float64,
    oldestCheckAgeMs: float64,
    repairedSegments: int32,
    damagedSegments: int32,
    damaged: array(struct(SEGMENT)),
    repaired: array(struct({ ...SEGMENT, ageMs: float64 })),
  },
})
export type DescribeIntegrityResponse = TypeOf<typeof DescribeIntegrityResponse>

/** Asks a broker what it has scrubbed and repaired. */
export const DescribeIntegrityApi = api(
  message({ ...DESCRIBE, name: 'DescribeIntegrityRequest', fields: {} }),
  DescribeIntegrityResponse,
)
