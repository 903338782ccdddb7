// The private APIs with which replicas repair each other.
import { bool, bytes, int32, int64, message, nullableStruct, string, uuid } from '@millrace/codec'
import { api } from '@millrace/protocol'

const READ = { key: 10_030, versions: [0, 0], flexible: 0 } as const
const CHECK = { key: 10_031, versions: [0, 0], flexible: 0 } as const
const LOG = { topicId: uuid, partition: int32 }

/**
 * Reads checked batches from any copy that a broker has of a log. A batch can be larger than a frame, so the response
 * has only the piece that begins at `skipBytes`, of `totalBytes` in all. `needsRepair` tells whether the
 * broker's own replica has damage.
 */
export const ReadForRepairApi = api(
  message({
    ...READ,
    name: 'ReadForRepairRequest',
    fields: { ...LOG, topic: string, incarnation: int32, from: int64, below: int64, maxBytes: int32, skipBytes: int32 },
  }),
  message({
    ...READ,
    name: 'ReadForRepairResponse',
    fields: {
      needsRepair: bool,
      donation: nullableStruct({
        batches: bytes,
        totalBytes: int32,
        cleanedEnd: int64,
        compactedEnd: int64,
        purgedEnd: int64,
        hasMarkers: bool,
      }),
    },
  }),
)

/** Starts or polls a scrub of a replica, before the sender gives up its own copy. */
export const CheckReplicaApi = api(
  message({ ...CHECK, name: 'CheckReplicaRequest', fields: { ...LOG, id: string } }),
  message({ ...CHECK, name: 'CheckReplicaResponse', fields: { isIntact: bool } }),
)
