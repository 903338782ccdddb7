import { bool, int32, int64, nullableString, record, string, uuid } from '@millrace/codec'

/** The cluster uses remote storage at this location. It precedes the other records of tiered storage. */
const TierOwnerRecord = record({
  type: 17,
  name: 'tierOwner',
  versions: [0, 0],
  flexible: 0,
  fields: { owner: uuid, location: string, claim: nullableString },
})

/** The whole head of a partition. */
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

/** The head of every partition of the topic gets the next version and no manifest. It is one record, so it is atomic with the setting. */
const DropTierRecord = record({
  type: 19,
  name: 'dropTier',
  versions: [0, 0],
  flexible: 0,
  fields: { topicId: uuid },
})

/** A deleted topic has objects in remote storage, or no longer has any. */
const DeletedTieredTopicRecord = record({
  type: 20,
  name: 'deletedTieredTopic',
  versions: [0, 0],
  flexible: 0,
  fields: { topicId: uuid, name: string, purged: bool },
})

/** The metadata records of tiered storage. */
export const TIER_RECORDS = [TierOwnerRecord, TierHeadRecord, DropTierRecord, DeletedTieredTopicRecord] as const
