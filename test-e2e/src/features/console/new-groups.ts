// Creates groups of Apache Kafka's newer types, by sending one member heartbeat for each.
import { randomUUID } from 'node:crypto'
import {
  ConsumerGroupHeartbeatApi,
  encodeRequest,
  FindCoordinatorApi,
  ShareGroupHeartbeatApi,
} from '@millrace/protocol'
import {
  array,
  bool,
  int16,
  int32,
  type Message,
  message,
  nullableArray,
  nullableString,
  nullableStruct,
  string,
  struct,
} from '@millrace/codec'
import { Wire } from '../../harness/cluster/clients/wire.ts'

const CORRELATION_ID = 1_000_000
/** The position of the error code in a flexible response, after the correlation ID, tagged fields and throttle time. */
const ERROR_AT = 9

/** The streams group heartbeat (KIP-1071). Element types are omitted for lists that are always empty or null here. */
const StreamsGroupHeartbeat = message({
  key: 88,
  name: 'StreamsGroupHeartbeatRequest',
  versions: [0, 0],
  flexible: 0,
  fields: {
    groupId: string,
    memberId: string,
    memberEpoch: int32,
    endpointInformationEpoch: int32,
    instanceId: nullableString,
    rackId: nullableString,
    rebalanceTimeoutMs: int32,
    topology: nullableStruct({
      epoch: int32,
      subtopologies: array(
        struct({
          subtopologyId: string,
          sourceTopics: array(string),
          sourceTopicRegex: array(string),
          stateChangelogTopics: array(string),
          repartitionSinkTopics: array(string),
          repartitionSourceTopics: array(string),
          copartitionGroups: array(string),
        }),
      ),
    }),
    activeTasks: nullableArray(string),
    standbyTasks: nullableArray(string),
    warmupTasks: nullableArray(string),
    processId: nullableString,
    userEndpoint: nullableStruct({ host: string, port: int16 }),
    clientTags: nullableArray(string),
    taskOffsets: nullableArray(string),
    taskEndOffsets: nullableArray(string),
    shutdownApplication: bool,
  },
})

/** Makes the groups `NAME-consumer`, `NAME-share` and `NAME-streams`, which read a topic. */
export async function makeNewGroups(bootstrap: string, name: string, topic: string): Promise<void> {
  const member = { memberId: randomUUID(), memberEpoch: 0, rackId: null }
  await joinWith(bootstrap, ConsumerGroupHeartbeatApi.request, {
    ...member,
    groupId: `${name}-consumer`,
    instanceId: null,
    rebalanceTimeoutMs: 60_000,
    subscribedTopicNames: [topic],
    subscribedTopicRegex: null,
    reason: null,
    serverAssignor: null,
    topicPartitions: [],
  })
  await joinWith(bootstrap, ShareGroupHeartbeatApi.request, {
    ...member,
    groupId: `${name}-share`,
    subscribedTopicNames: [topic],
  })
  await joinWith(bootstrap, StreamsGroupHeartbeat, {
    ...member,
    groupId: `${name}-streams`,
    endpointInformationEpoch: 0,
    instanceId: null,
    rebalanceTimeoutMs: 60_000,
    topology: { epoch: 0, subtopologies: [{ ...NO_SUBTOPOLOGY, subtopologyId: '0', sourceTopics: [topic] }] },
    activeTasks: [],
    standbyTasks: [],
    warmupTasks: [],
    processId: randomUUID(),
    userEndpoint: null,
    clientTags: [],
    taskOffsets: null,
    taskEndOffsets: null,
    shutdownApplication: false,
  })
}

const NO_SUBTOPOLOGY = {
  sourceTopicRegex: [],
  stateChangelogTopics: [],
  repartitionSinkTopics: [],
  repartitionSourceTopics: [],
  copartitionGroups: [],
}

/** Sends the first heartbeat of a member to the coordinator of its group. */
async function joinWith<Q extends { readonly groupId: string }>(
  bootstrap: string,
  request: Message<Q>,
  value: Q,
): Promise<void> {
  using wire = await coordinatorOf(bootstrap, value.groupId)
  const { key, name, versions, flexible } = request
  const api = { key: key ?? -1, name, versions, advertised: versions, flexible, request, response: request }
  const answer = wire.rawAnswer(CORRELATION_ID)
  wire.write(Buffer.concat(encodeRequest(api, versions[1], CORRELATION_ID, 'console-check', value)))
  const error = Buffer.from(await answer).readInt16BE(ERROR_AT)
  if (error !== 0) throw new Error(`${name} for group ${value.groupId} returned error ${error}`)
}

async function coordinatorOf(bootstrap: string, group: string): Promise<Wire> {
  const { hostname, port } = new URL(`kafka://${bootstrap}`)
  using first = await Wire.open(Number(port), hostname)
  const request = { key: '', keyType: 0, coordinatorKeys: [group] }
  const [found] = (await first.ask(FindCoordinatorApi, 4, request)).coordinators
  if (found === undefined || found.errorCode !== 0)
    throw new Error(`no coordinator of group ${group}: error ${found?.errorCode}`)
  return await Wire.open(found.port, found.host)
}
