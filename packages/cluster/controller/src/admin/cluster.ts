import { ErrorCode } from '@millrace/base'
import { FEATURES } from '@millrace/metadata'
import type {
  DescribeQuorumRequest,
  DescribeQuorumResponse,
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
} from '@millrace/protocol'
import type { QuorumReplica, QuorumStatus } from '../quorum/types.ts'
import type { AdminHandler } from './admin.ts'

/** Removes a broker from the metadata. A running broker registers again. */
export const unregisterBroker: AdminHandler<UnregisterBrokerRequest, UnregisterBrokerResponse> = (
  parts,
  { brokerId },
  reply,
) => {
  parts.proposals.submit({ kind: 'unregisterBroker', brokerId }, (response, index) => {
    if (response === null) return reply(null, index)
    reply({ throttleTimeMs: 0, errorCode: response.error, errorMessage: response.message }, index)
  })
}

type Topics = DescribeQuorumResponse['topics']
type ReplicaState = Topics[number]['partitions'][number]['currentVoters'][number]

const METADATA_TOPIC = '__cluster_metadata'

/** Describes the controllers as Kafka's tools expect: as voters of the only partition of one topic. */
export const describeQuorum: AdminHandler<DescribeQuorumRequest, DescribeQuorumResponse> = (parts, request, reply) => {
  const { status } = parts.quorum
  const topics = request.topics.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }) =>
      topicName === METADATA_TOPIC && partitionIndex === 0 ? described(status) : unknown(partitionIndex),
    ),
  }))
  const nodes = [...status.voters, ...status.learners].flatMap(({ id }) => {
    const address = parts.quorum.addressOf(id)
    return address === null ? [] : [{ nodeId: id, listeners: [{ name: 'CONTROLLER', ...address }] }]
  })
  reply({ errorCode: ErrorCode.NONE, errorMessage: null, topics, nodes }, -1)
}

function described(status: QuorumStatus): Topics[number]['partitions'][number] {
  return {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: null,
    leaderId: status.leader ?? -1,
    leaderEpoch: status.term,
    // The offset after the last committed entry, like the log end offsets.
    highWatermark: status.commitIndex + 1,
    currentVoters: status.voters.map(replicaState),
    observers: status.learners.map(replicaState),
  }
}

function replicaState(replica: QuorumReplica): ReplicaState {
  return {
    replicaId: replica.id,
    replicaDirectoryId: replica.directoryId,
    logEndOffset: replica.logEnd,
    lastFetchTimestamp: replica.lastFetchMs,
    lastCaughtUpTimestamp: replica.lastCaughtUpMs,
  }
}

function unknown(partitionIndex: number): Topics[number]['partitions'][number] {
  return {
    partitionIndex,
    errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
    errorMessage: `only partition 0 of ${METADATA_TOPIC} has a quorum`,
    leaderId: -1,
    leaderEpoch: -1,
    highWatermark: -1,
    currentVoters: [],
    observers: [],
  }
}

type Update = UpdateFeaturesRequest['featureUpdates'][number]

/** Why the updates are rejected. */
interface Problem {
  readonly error: ErrorCode
  readonly message: string
}

/** The first version with one result for all features. */
const SINGLE_RESULT_SINCE = 2
/** 1: upgrade, 2: safe downgrade, 3: unsafe downgrade. */
const UPGRADE_TYPES: ReadonlySet<number> = new Set([1, 2, 3])

/** Updates all features or none. Each feature has only one level, so any other level is rejected, and so are unknown features. */
export const updateFeatures: AdminHandler<UpdateFeaturesRequest, UpdateFeaturesResponse> = (
  _parts,
  { featureUpdates },
  reply,
  version,
) => {
  const problem = problemOf(featureUpdates)
  const done = problem === null && version < SINGLE_RESULT_SINCE ? featureUpdates : []
  const results = done.map(({ feature }) => ({ feature, errorCode: ErrorCode.NONE, errorMessage: null }))
  const { error, message } = problem ?? { error: ErrorCode.NONE, message: null }
  reply({ throttleTimeMs: 0, errorCode: error, errorMessage: message, results }, -1)
}

function problemOf(updates: readonly Update[]): Problem | null {
  if (new Set(updates.map(({ feature }) => feature)).size < updates.length)
    return { error: ErrorCode.INVALID_REQUEST, message: 'the request names a feature twice' }
  for (const update of updates) {
    const problem = updateProblem(update)
    if (problem !== null) return problem
  }
  return null
}

function updateProblem({ feature, maxVersionLevel, upgradeType }: Update): Problem | null {
  const refused = (message: string): Problem => ({
    error: ErrorCode.INVALID_UPDATE_VERSION,
    message: `no feature was changed: ${message}`,
  })
  if (!UPGRADE_TYPES.has(upgradeType)) return refused(`upgrade type ${upgradeType} does not exist`)
  const supported = FEATURES.find(({ name }) => name === feature)
  if (supported === undefined) return refused(`the feature ${JSON.stringify(feature.slice(0, 100))} does not exist`)
  const { min, max } = supported
  if (maxVersionLevel >= min && maxVersionLevel <= max) return null
  return refused(`${feature} supports the levels ${min} to ${max}, not ${maxVersionLevel}`)
}
