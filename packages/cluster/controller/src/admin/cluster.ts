import { ErrorCode } from '@millrace/base'
import { METADATA_TOPIC, type Outcome } from '@millrace/metadata'
import type {
  DescribeQuorumRequest,
  DescribeQuorumResponse,
  UnregisterBrokerRequest,
  UnregisterBrokerResponse,
  UpdateFeaturesRequest,
  UpdateFeaturesResponse,
} from '@millrace/protocol'
import type { QuorumReplica, QuorumStatus } from '../quorum/types.ts'
import type { AdminHandler } from './handler.ts'

/** Removes a broker from the metadata. If it is still running, it will register again. */
export const unregisterBroker: AdminHandler<UnregisterBrokerRequest, UnregisterBrokerResponse> = (
  deps,
  { brokerId },
  reply,
) => {
  deps.proposals.submit({ kind: 'unregisterBroker', brokerId }, (response, index) => {
    if (response === null) return reply(null, index)
    reply({ throttleTimeMs: 0, errorCode: response.error, errorMessage: response.message }, index)
  })
}

type Topics = DescribeQuorumResponse['topics']
type ReplicaState = Topics[number]['partitions'][number]['currentVoters'][number]

/** Describes the nodes as Kafka's tools expect: as voters and observers of the only partition of one topic. */
export const describeQuorum: AdminHandler<DescribeQuorumRequest, DescribeQuorumResponse> = (deps, request, reply) => {
  const { status } = deps.quorum
  // A controller that died while it was regaining its vote is neither a voter nor a learner, but is still listed.
  const ids = new Set([...status.voters, ...status.learners, ...deps.quorum.controllers].map(({ id }) => id))
  const brokers = deps.brokerProgress().filter(({ id }) => !ids.has(id))
  const topics = request.topics.map(({ topicName, partitions }) => ({
    topicName,
    partitions: partitions.map(({ partitionIndex }) =>
      topicName === METADATA_TOPIC && partitionIndex === 0
        ? describePartition(status, brokers)
        : unknown(partitionIndex),
    ),
  }))
  const nodes = [...ids].flatMap((id) => {
    const address = deps.quorum.addressOf(id)
    return address === null ? [] : [{ nodeId: id, listeners: [{ name: 'CONTROLLER', ...address }] }]
  })
  reply({ errorCode: ErrorCode.NONE, errorMessage: '', topics, nodes }, -1)
}

function describePartition(
  status: QuorumStatus,
  brokers: readonly QuorumReplica[],
): Topics[number]['partitions'][number] {
  return {
    partitionIndex: 0,
    errorCode: ErrorCode.NONE,
    errorMessage: '',
    leaderId: status.leader ?? -1,
    leaderEpoch: status.term,
    // Add one, because Kafka's high watermark is the offset after the last committed entry.
    highWatermark: status.commitIndex + 1,
    currentVoters: status.voters.map((voter) =>
      replicaState(voter.id === status.leader && status.diskStalled ? { ...voter, lastCaughtUpMs: -1 } : voter),
    ),
    observers: [...status.learners, ...brokers].map(replicaState),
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

/** The first UpdateFeatures version that returns a single result for all features. */
const SINGLE_RESULT_SINCE = 2
const SAFE_DOWNGRADE = 2

/** Updates all features or none. Raising `millrace.version` finalizes an upgrade. */
export const updateFeatures: AdminHandler<UpdateFeaturesRequest, UpdateFeaturesResponse> = (
  deps,
  { featureUpdates, validateOnly },
  reply,
  version,
) => {
  const updates = featureUpdates.map(({ feature, maxVersionLevel, allowDowngrade, upgradeType }) => ({
    name: feature,
    level: maxVersionLevel,
    upgradeType: allowDowngrade ? SAFE_DOWNGRADE : upgradeType,
  }))
  const request = { updates, controllerLevels: deps.quorum.controllerLevels, validateOnly }
  const { image, log } = deps
  const before = image.finalizedLevel
  const decided = (): void => {
    if (image.finalizedLevel !== before) log.info({ metadataLevel: image.finalizedLevel }, 'finalizing the upgrade')
  }
  const respond = (outcome: Outcome | null, index: number): void => {
    if (outcome === null) return reply(null, index)
    const done = outcome.error === ErrorCode.NONE && version < SINGLE_RESULT_SINCE ? featureUpdates : []
    const results = done.map(({ feature }) => ({ feature, errorCode: ErrorCode.NONE, errorMessage: null }))
    reply({ throttleTimeMs: 0, errorCode: outcome.error, errorMessage: outcome.message, results }, index)
  }
  deps.proposals.submit({ kind: 'updateFeatures', ...request }, respond, { decided })
}
