import { ErrorCode, LONG_MAX, timerMs, ZERO_UUID } from '@millrace/base'
import { FetchApi, type FetchRequest, type FetchResponse } from '@millrace/protocol'
import type { Cluster } from '../cluster/cluster.ts'
import type { ConnectionPool } from '../cluster/connection-pool.ts'
import { upTo } from '../cluster/connection.ts'
import { askLeader } from '../cluster/moved-work.ts'
import { KafkaError } from '../errors.ts'
import type { FetchPosition } from './fetch-position.ts'

export interface FetchRules {
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxPartitionBytes: number
  readonly prefetchBytes: number
  readonly committedOnly: boolean
  readonly onOutOfRange: 'earliest' | 'latest' | 'fail'
  readonly giveUpAfterMs: number
  /**
   * Whether to fail if a topic is unknown for longer than the retry timeout. Otherwise the topic
   * may be created again, or be removed from the assignment.
   */
  readonly failsWithoutTopic: boolean
  /** Topics of which all partitions are read, including those that are added later. */
  readonly wholeTopics: ReadonlySet<string>
}

/** Later versions name topics by id, so that the offset of a deleted topic is not looked for in a new one of its name. Clusters upgraded from old ones may lack ids. */
const FetchByNameApi = upTo(12, FetchApi)

/** The offset from which a partition is read. */
export type FetchPlace = Pick<FetchPosition, 'topic' | 'topicId' | 'partition' | 'next'>

/** What a leader is asked for in one request. */
export interface FetchQuestion {
  readonly leader: number
  /** The broker fills its answer in this order. */
  readonly positions: readonly FetchPlace[]
  readonly maxBytes: number
}

type QuestionRules = Pick<FetchRules, 'maxWaitMs' | 'minBytes' | 'maxPartitionBytes' | 'committedOnly'>

/** Fetches records from a leader. Rejects with `KafkaError` if the whole request has an error, and with `ConnectionError` when a silent leader is replaced. */
export async function fetchRecords(
  { cluster, pool }: { readonly cluster: Cluster; readonly pool: ConnectionPool },
  { leader, positions, maxBytes }: FetchQuestion,
  rules: QuestionRules,
): Promise<FetchResponse> {
  const { maxWaitMs } = rules
  const answer = await askLeader(cluster, { pool, leader, partitions: positions, holdsMs: maxWaitMs }, (connection) => {
    const request = fetchRequest(cluster, { positions, maxBytes }, rules)
    const api = positions.every(({ topicId }) => topicId !== ZERO_UUID) ? FetchApi : FetchByNameApi
    return connection.send(api, request, maxWaitMs + cluster.options.requestTimeoutMs)
  })
  if (answer.errorCode !== ErrorCode.NONE)
    throw new KafkaError(answer.errorCode as ErrorCode, `fetch from broker ${leader}`)
  return answer
}

function fetchRequest(
  cluster: Cluster,
  { positions, maxBytes }: Omit<FetchQuestion, 'leader'>,
  rules: QuestionRules,
): FetchRequest {
  const byTopic = Map.groupBy(positions, ({ topic }) => topic)
  return {
    clusterId: null,
    replicaId: -1,
    replicaState: { replicaId: -1, replicaEpoch: -1 },
    maxWaitMs: timerMs(rules.maxWaitMs),
    minBytes: rules.minBytes,
    maxBytes,
    isolationLevel: rules.committedOnly ? 1 : 0,
    sessionId: 0,
    sessionEpoch: -1,
    forgottenTopicsData: [],
    rackId: '',
    topics: [...byTopic].map(([topic, ofTopic]) => ({
      topic,
      topicId: ofTopic[0]?.topicId ?? ZERO_UUID,
      partitions: ofTopic.map(({ partition, next }) => ({
        partition,
        // Prevents an answer from an old leader that does not know of its successor yet: its log may end before this position.
        currentLeaderEpoch: cluster.known(topic)?.partitions[partition]?.leaderEpoch ?? -1,
        fetchOffset: next,
        lastFetchedEpoch: -1,
        logStartOffset: -1,
        partitionMaxBytes: Math.min(Math.ceil(rules.maxPartitionBytes), maxBytes),
        replicaDirectoryId: ZERO_UUID,
        highWatermark: LONG_MAX,
      })),
    })),
  }
}
