import { LONG_MAX, type Uuid, ZERO_UUID } from '@millrace/base'
import type { TopicPartition } from '@millrace/history-checker'
import type { FetchRequest } from '@millrace/protocol'

/** The values that a plain consumer sends in the Fetch fields meant for replicas and fetch sessions. */
export const PLAIN_FETCH = {
  clusterId: null,
  replicaId: -1,
  replicaState: { replicaId: -1, replicaEpoch: -1 },
  sessionId: 0,
  sessionEpoch: -1,
  forgottenTopicsData: [],
  rackId: '',
}

type FetchedPartition = FetchRequest['topics'][number]['partitions'][number]
type ConsumerFields = 'partition' | 'fetchOffset' | 'currentLeaderEpoch' | 'partitionMaxBytes'

/** Builds a partition entry for a consumer's Fetch request. */
export function partitionToFetch(fields: Pick<FetchedPartition, ConsumerFields>): FetchedPartition {
  return { ...fields, lastFetchedEpoch: -1, logStartOffset: -1, replicaDirectoryId: ZERO_UUID, highWatermark: LONG_MAX }
}

interface FetchOptions {
  readonly epoch?: number
  readonly maxBytes?: number
  readonly isolationLevel?: number
}

/** A request for one partition without a session. */
export function fetchFrom(
  { topic, partition, topicId = ZERO_UUID }: TopicPartition & { readonly topicId?: Uuid },
  fetchOffset: number,
  { epoch = -1, maxBytes = 1_000_000, isolationLevel = 0 }: FetchOptions = {},
): FetchRequest {
  const asked = partitionToFetch({ partition, fetchOffset, currentLeaderEpoch: epoch, partitionMaxBytes: maxBytes })
  const topics = [{ topic, topicId, partitions: [asked] }]
  return { ...PLAIN_FETCH, maxWaitMs: 20, minBytes: 1, maxBytes, isolationLevel, topics }
}
