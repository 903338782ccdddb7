import { bool, int32, int64, nullableString, record, string, uuid } from '@millrace/codec'

/** Sets the location of the cluster's remote storage. It precedes all other tiered storage records. */
const TierOwnerRecord = record({
  type: 17,
  name: 'tierOwner',
  versions: [0, 0],
  flexible: 0,
  fields: { owner: uuid, location: string, claim: nullableString },
})

/** The complete committed state of a partition's remote tier. */
const TierHeadRecord = record({
  type: 18,
  name: 'tierHead',
  versions: [0, 0],
  flexible: 0,
  fields: {
    topicId: uuid,
    partition: int32,
    version: int64,
    startOffset: int64,
    manifest: nullableString,
    endOffset: int64,
    lastEpoch: int32,
    bytes: int64,
    segments: int32,
  },
})

/**
 * Drops the manifests of all of a topic's partitions, and increments their tier head versions. One record covers the
 * whole topic, so that it can be written atomically with the config change that disables tiering.
 */
const DropTierRecord = record({
  type: 19,
  name: 'dropTier',
  versions: [0, 0],
  flexible: 0,
  fields: { topicId: uuid },
})

/** Records whether a deleted topic still has objects in remote storage. */
const DeletedTieredTopicRecord = record({
  type: 20,
  name: 'deletedTieredTopic',
  versions: [0, 0],
  flexible: 0,
  fields: { topicId: uuid, name: string, purged: bool },
})

/** The metadata records of tiered storage. */
export const TIER_RECORDS = [TierOwnerRecord, TierHeadRecord, DropTierRecord, DeletedTieredTopicRecord] as const
