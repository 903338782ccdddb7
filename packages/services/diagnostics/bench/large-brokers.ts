// Three brokers that answer as those of a large cluster do. They run on a thread of their own, so that only the watch keeps the event loop of the benchmark busy.
import { createServer, type Socket } from 'node:net'
import { parentPort } from 'node:worker_threads'
import {
  APIS,
  ApiVersionsApi,
  ConsumerGroupDescribeApi,
  type ConsumerGroupDescribeRequest,
  decodeRequest,
  DescribeClusterApi,
  DescribeConfigsApi,
  type DescribeConfigsRequest,
  DescribeLogDirsApi,
  type DescribeLogDirsRequest,
  DescribeQuorumApi,
  DescribeTopicPartitionsApi,
  type DescribeTopicPartitionsRequest,
  encodeResponse,
  ListGroupsApi,
  ListOffsetsApi,
  type ListOffsetsRequest,
  MetadataApi,
  type MetadataRequest,
  OffsetFetchApi,
  type OffsetFetchRequest,
} from '@millrace/protocol'

const TOPICS = 10_000
const PARTITIONS = 4
const GROUPS = 2_000
/** Each group reads so many topics. */
const READ = 5
const SETTINGS = 35
const BROKERS = [1, 2, 3]
const NOT_ASKED = -2147483648

const ports: number[] = []
const begunMs = Date.now()
const topics = Array.from({ length: TOPICS }, (_, at) => `seller.${10_000 + at}.stock`)
const topicIndexes = new Map(topics.map((name, at) => [name, at]))
const idOf = (at: number): string => Buffer.from(`topic-${String(at).padStart(10, '0')}`).toString('base64url')
const leaderOf = (topic: number, partition: number): number => BROKERS[(topic + partition) % 3] as number
/** Every tenth topic is written to, a hundred records a second. */
const endOf = (topic: number): number => 1_000 + (topic % 10 === 0 ? Math.floor((Date.now() - begunMs) / 10) : 0)
const numbers = Array.from({ length: PARTITIONS }, (_, at) => at)
const none = { throttleTimeMs: 0, errorCode: 0, errorMessage: null }

function partitionsOf(topic: number) {
  return numbers.map((partitionIndex) => ({
    errorCode: 0,
    partitionIndex,
    leaderId: leaderOf(topic, partitionIndex),
    leaderEpoch: 0,
    replicaNodes: BROKERS,
    isrNodes: BROKERS,
    eligibleLeaderReplicas: null,
    lastKnownElr: null,
    offlineReplicas: [],
  }))
}

function described(name: string) {
  const at = topicIndexes.get(name) ?? 0
  const topic = { errorCode: 0, name, topicId: idOf(at), isInternal: false, topicAuthorizedOperations: NOT_ASKED }
  return { ...topic, partitions: partitionsOf(at) }
}

function topicPage({ cursor, responsePartitionLimit: limit }: DescribeTopicPartitionsRequest) {
  const from = cursor === null ? 0 : (topicIndexes.get(cursor.topicName) ?? 0)
  const until = from + limit / PARTITIONS
  const next = topics[until]
  const nextCursor = next === undefined ? null : { topicName: next, partitionIndex: 0 }
  return { throttleTimeMs: 0, topics: topics.slice(from, until).map(described), nextCursor }
}

function logDirs({ topics: asked }: DescribeLogDirsRequest) {
  const sizes = (asked ?? []).map(({ topic, partitions }) => ({
    name: topic,
    partitions: partitions.map((partitionIndex) => ({
      partitionIndex,
      partitionSize: 100 * endOf(topicIndexes.get(topic) ?? 0),
      offsetLag: 0,
      isFutureKey: false,
      remote: null,
    })),
  }))
  const directory = { errorCode: 0, logDir: '/data', totalBytes: 1e12, usableBytes: 6e11, isCordoned: false }
  return { throttleTimeMs: 0, errorCode: 0, results: [{ ...directory, topics: sizes }] }
}

const settings = Array.from({ length: SETTINGS }, (_, at) => ({
  name: at === 0 ? 'min.insync.replicas' : `some.setting.${at}`,
  value: String(at + 1),
  readOnly: false,
  configSource: at % 10 === 1 ? 1 : 5,
  isSensitive: false,
  synonyms: [],
  configType: 0,
  documentation: null,
}))

const groupName = (at: number): string => `group-${String(at).padStart(4, '0')}`

function offsetsOf({ groups }: OffsetFetchRequest) {
  const answers = groups.map(({ groupId }) => {
    const first = Number(groupId.slice(-4)) * READ
    const read = topics.slice(first, first + READ).map((name) => ({
      name,
      partitions: numbers.map((partitionIndex) => ({
        partitionIndex,
        committedOffset: endOf(topicIndexes.get(name) ?? 0) - (first % 3 === 0 ? 100 : 0),
        committedLeaderEpoch: -1,
        metadata: null,
        errorCode: 0,
      })),
    }))
    return { groupId, topics: read, errorCode: 0 }
  })
  return { throttleTimeMs: 0, topics: [], errorCode: 0, groups: answers }
}

function membersOf({ groupIds }: ConsumerGroupDescribeRequest) {
  const member = { instanceId: null, rackId: null, memberEpoch: 1, clientId: 'app', clientHost: '/10.0.0.1' }
  const assignment = { topicPartitions: [] }
  const others = { subscribedTopicNames: [], subscribedTopicRegex: null, assignment, targetAssignment: assignment }
  const members = ['a', 'b', 'c'].map((memberId) => ({ memberId, ...member, ...others, memberType: 1 }))
  const state = { groupState: 'Stable', groupEpoch: 1, assignmentEpoch: 1, assignorName: 'uniform', members }
  const groups = groupIds.map((groupId) => ({ ...none, groupId, ...state, authorizedOperations: NOT_ASKED }))
  return { throttleTimeMs: 0, groups }
}

const brokers = () => ports.map((port, at) => ({ id: at + 1, host: '127.0.0.1', port, rack: null }))

type Answer = (request: never, broker: number) => unknown

const ANSWERS: ReadonlyMap<number, Answer> = new Map<number, Answer>([
  [
    ApiVersionsApi.key,
    () => ({
      ...none,
      apiKeys: APIS.map(({ key, advertised }) => ({
        apiKey: key,
        minVersion: advertised[0],
        maxVersion: advertised[1],
      })),
      supportedFeatures: [],
      finalizedFeaturesEpoch: -1,
      finalizedFeatures: [],
      zkMigrationReady: false,
    }),
  ],
  [
    MetadataApi.key,
    ({ topics: asked }: MetadataRequest) => ({
      throttleTimeMs: 0,
      brokers: brokers().map(({ id, ...endpoint }) => ({ nodeId: id, ...endpoint })),
      clusterId: 'large',
      controllerId: 1,
      topics: asked === null ? topics.map(described) : asked.map(({ name }) => described(name ?? '')),
      clusterAuthorizedOperations: NOT_ASKED,
      errorCode: 0,
    }),
  ],
  [
    DescribeClusterApi.key,
    () => ({
      ...none,
      endpointType: 1,
      clusterId: 'large',
      controllerId: 1,
      brokers: brokers().map(({ id, ...endpoint }) => ({ brokerId: id, ...endpoint, isFenced: false })),
      clusterAuthorizedOperations: NOT_ASKED,
    }),
  ],
  [
    DescribeQuorumApi.key,
    () => {
      const partition = { partitionIndex: 0, ...none, leaderId: 1, leaderEpoch: 1, highWatermark: 1 }
      const log = { topicName: '__cluster_metadata', partitions: [{ ...partition, currentVoters: [], observers: [] }] }
      return { errorCode: 0, errorMessage: null, topics: [log], nodes: [] }
    },
  ],
  [DescribeTopicPartitionsApi.key, topicPage],
  [
    ListOffsetsApi.key,
    ({ topics: asked }: ListOffsetsRequest) => ({
      throttleTimeMs: 0,
      topics: asked.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex, timestamp }) => ({
          partitionIndex,
          errorCode: 0,
          timestamp: -1,
          offset: timestamp === -2 ? 0 : endOf(topicIndexes.get(name) ?? 0),
          leaderEpoch: 0,
        })),
      })),
    }),
  ],
  [DescribeLogDirsApi.key, logDirs],
  [
    DescribeConfigsApi.key,
    ({ resources }: DescribeConfigsRequest) => ({
      throttleTimeMs: 0,
      results: resources.map((resource) => ({
        errorCode: 0,
        errorMessage: null,
        resourceType: resource.resourceType,
        resourceName: resource.resourceName,
        configs: settings,
      })),
    }),
  ],
  [
    ListGroupsApi.key,
    (_request: never, broker: number) => {
      const group = { protocolType: 'consumer', groupState: 'Stable', groupType: 'consumer' }
      const all = Array.from({ length: GROUPS }, (_, at) => ({ groupId: groupName(at), ...group }))
      return { throttleTimeMs: 0, errorCode: 0, groups: all.filter((_, at) => BROKERS[at % 3] === broker) }
    },
  ],
  [ConsumerGroupDescribeApi.key, membersOf],
  [OffsetFetchApi.key, offsetsOf],
])

function serve(socket: Socket, broker: number): void {
  let pending = Buffer.alloc(0)
  socket.on('error', () => undefined)
  socket.on('data', (chunk) => {
    pending = Buffer.concat([pending, chunk])
    while (pending.length >= 4 && pending.length >= 4 + pending.readInt32BE(0)) {
      const frame = pending.subarray(4, 4 + pending.readInt32BE(0))
      pending = pending.subarray(4 + frame.length)
      const { header, value } = decodeRequest(frame)
      const answer = ANSWERS.get(header.api.key)
      if (answer === undefined) throw new Error(`the benchmark gives no answer to ${header.api.name}`)
      const parts = encodeResponse(header.api, header.apiVersion, header.correlationId, answer(value as never, broker))
      socket.write(Buffer.concat(parts))
    }
  })
}

for (const id of BROKERS) {
  const server = createServer((socket) => serve(socket, id))
  await new Promise<void>((resolve) => void server.listen(0, '127.0.0.1', resolve))
  ports.push((server.address() as { port: number }).port)
}
// oxlint-disable-next-line unicorn/require-post-message-target-origin -- to a thread, not to a window.
parentPort?.postMessage({ ports })
