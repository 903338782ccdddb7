import { LONG_MAX, timerMs, ZERO_UUID } from '@millrace/base'
import { FetchApi, type FetchRequest, type FetchResponse } from '@millrace/protocol'
import { withMaxVersion } from '../cluster/api-versions.ts'
import { checkResponse } from '../cluster/check-response.ts'
import type { Cluster } from '../cluster/cluster.ts'
import type { IdentifiedPartition } from '../cluster/committed-offsets.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import { sendToLeader } from '../cluster/leader-watch.ts'

/** One value for all topics, or a function that returns the value for a topic. */
export type PerTopic<T extends string | boolean> = T | ((topic: string) => T)

export function forTopic<T extends string | boolean>(setting: PerTopic<T>, topic: string): T {
  return typeof setting === 'function' ? setting(topic) : setting
}

/**
 * Reports that a fetch request was sent or answered. In a response, `partitions` counts the partitions with records.
 */
export type FetchEvent =
  | { readonly type: 'request'; readonly broker: number }
  | { readonly type: 'response'; readonly broker: number; readonly durationMs: number; readonly partitions: number }

export interface FetchSettings {
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxPartitionBytes: number
  readonly maxBatchRecords?: number | undefined
  readonly prefetchBytes: number
  readonly committedOnly: boolean
  /** Null, the default of groups, fails if unread records were deleted, and otherwise acts as `earliest`. */
  readonly onOutOfRange: PerTopic<'earliest' | 'latest' | 'nearest' | 'fail'> | null
  /** Observes fetch requests and responses. It must not throw. */
  readonly onFetch?: ((event: FetchEvent) => void) | undefined
  /** The consumer's rack. Defaults to the client's rack. */
  readonly rack?: string | undefined
  readonly giveUpAfterMs: number
  /** The topics that are read in full, including partitions that are added later. */
  readonly wholeTopics: ReadonlySet<string>
}

/**
 * The Fetch API up to version 12, the last version that identifies topics by name. It is needed for upgraded clusters
 * whose topics have no IDs. Topics that have IDs are fetched with later versions, because the ID keeps a consumer from
 * reading a recreated topic at its old position.
 */
const FetchByNameApi = withMaxVersion(12, FetchApi)
/** The first Fetch version in which the broker uses the last fetched epoch to detect log divergence. */
const DETECTS_DIVERGENCE = 12
/**
 * While throttled fetches return no data, the fetch size is halved at this interval. Apache Kafka sends no data at all
 * if the response would exceed the quota that is left in its ten-second window, so a smaller fetch may succeed.
 */
const HALVED_AFTER_MS = 5_000
const MIN_BYTES = 16 * 1024

/** Returns the size of the next fetch, after a quota has kept the responses empty for `withheldMs`. */
export function throttledFetchBytes(bytes: number, withheldMs: number): number {
  return Math.min(bytes, Math.max(MIN_BYTES, Math.floor(bytes / 2 ** Math.floor(withheldMs / HALVED_AFTER_MS))))
}

/** The offset from which a partition is read. */
export interface FetchPosition extends IdentifiedPartition {
  readonly next: number
  /**
   * The leader epoch of the last batch that was fetched. The broker responds with `divergingEpoch` if that batch has
   * been truncated from its log.
   */
  readonly epoch?: number
  /** Whether the request goes to a follower of the partition. */
  readonly fromFollower?: boolean
}

/** The content of one Fetch request. */
export interface FetchQuery {
  readonly broker: number
  /** The consumer's rack. If it is set, the leader may redirect to a follower instead of returning records. */
  readonly rack?: string
  /** The partitions and offsets to fetch, in the order in which the broker fills its response. */
  readonly positions: readonly FetchPosition[]
  readonly maxBytes: number
}

type QueryOptions = Pick<FetchSettings, 'maxWaitMs' | 'minBytes' | 'maxPartitionBytes' | 'committedOnly'>

/**
 * Fetches records from a broker. Rejects with `KafkaError` if the whole request has an error, and with
 * `ConnectionError` when an unresponsive leader is replaced.
 */
export async function fetchRecords(
  { cluster, pool }: { readonly cluster: Cluster; readonly pool: ConnectionPool },
  { broker, ...query }: FetchQuery,
  options: QueryOptions,
): Promise<FetchResponse> {
  const { maxWaitMs } = options
  const { positions } = query
  const response = await sendToLeader(
    cluster,
    { pool, leader: broker, partitions: positions, holdsMs: maxWaitMs },
    (connection) => {
      const request = (version: number): FetchRequest => fetchRequest(cluster, { ...query, version }, options)
      const api = positions.every(({ topicId }) => topicId !== ZERO_UUID) ? FetchApi : FetchByNameApi
      return connection.send(api, request, maxWaitMs + cluster.options.requestTimeoutMs)
    },
  )
  checkResponse(response, `fetch from broker ${broker}`)
  return response
}

function fetchRequest(
  cluster: Cluster,
  { positions, maxBytes, rack = '', version }: Omit<FetchQuery, 'broker'> & { readonly version: number },
  options: QueryOptions,
): FetchRequest {
  // To preserve the order of the partitions, a topic may be listed more than once, as in Kafka's Java client.
  const runs: [FetchPosition, ...FetchPosition[]][] = []
  for (const position of positions) {
    const last = runs.at(-1)
    if (last?.[0].topic === position.topic && last[0].topicId === position.topicId) last.push(position)
    else runs.push([position])
  }
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: timerMs(options.maxWaitMs),
    minBytes: options.minBytes,
    maxBytes,
    isolationLevel: options.committedOnly ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: [],
    rackId: rack,
    topics: runs.map((run) => ({
      topic: run[0].topic,
      topicId: run[0].topicId,
      partitions: run.map(({ topic, partition, next, epoch = -1 }) => ({
        partition,
        // Send the leader epoch, so that a deposed leader that does not yet know about its successor rejects the fetch.
        // That broker's log may end before the fetch offset.
        currentLeaderEpoch: cluster.cachedTopic(topic)?.partitions[partition]?.leaderEpoch ?? -1,
        fetchOffset: next,
        lastFetchedEpoch: version >= DETECTS_DIVERGENCE ? epoch : -1,
        logStartOffset: -1,
        partitionMaxBytes: Math.min(Math.ceil(options.maxPartitionBytes), maxBytes),
        replicaDirectoryId: ZERO_UUID,
        highWatermark: LONG_MAX,
      })),
    })),
  }
}
