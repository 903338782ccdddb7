import { ErrorCode, SHARE_STATE_TOPIC, ZERO_UUID } from '@millrace/base'
import { brokerConfigValue, layered, listedTopicKeys, topicConfigValue } from '@millrace/settings'
import type { Properties } from '@millrace/settings'
import type { NewTopic, NewTopicResult, Outcome } from '@millrace/metadata'
import type {
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
} from '@millrace/protocol'
import type { AdminHandler, AdminParts } from './admin.ts'
import { OVER_QUOTA } from './mutation-quota.ts'
import { shareUpgradeProblem } from './outdated-nodes.ts'

/** The first versions whose clients understand THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_QUOTA_SINCE = { createTopics: 6, deleteTopics: 5, createPartitions: 3 }

type RequestedTopic = CreateTopicsRequest['topics'][number]

export const createTopics: AdminHandler<CreateTopicsRequest, CreateTopicsResponse> = (
  parts,
  { topics: requested, validateOnly },
  reply,
  version,
) => {
  const { mutationQuota } = parts
  const usual = Number(brokerConfigValue(parts.properties, 'num.partitions'))
  const tooEarly = requested.some(({ name }) => name === SHARE_STATE_TOPIC) ? shareUpgradeProblem(parts) : null
  const possible = requested.filter(({ name }) => tooEarly === null || name !== SHARE_STATE_TOPIC)
  const { allowed, refused, settle } = mutationQuota.share(possible, {
    partitionsOf: ({ assignments, numPartitions }) =>
      assignments.length > 0 ? assignments.length : numPartitions > 0 ? numPartitions : usual,
    isStrict: version >= STRICT_QUOTA_SINCE.createTopics,
  })
  parts.proposals.submit({ kind: 'createTopics', topics: allowed.map(newTopic), validateOnly }, (results, index) => {
    if (results === null) return reply(null, index)
    settle(results)
    const withSettings = results.length <= MAX_WITH_SETTINGS
    const failed = refused.map(({ name }) => notCreated(name, OVER_QUOTA))
    if (tooEarly !== null) failed.push(notCreated(SHARE_STATE_TOPIC, tooEarly))
    const topics = [...results, ...failed].map((result) => created(parts, result, withSettings))
    reply({ throttleTimeMs: mutationQuota.throttleTimeMs, topics }, index)
  })
}

function newTopic({ name, numPartitions, replicationFactor, assignments, configs }: RequestedTopic): NewTopic {
  return {
    name,
    partitions: numPartitions,
    replicationFactor,
    assignments: assignments.map(({ partitionIndex, brokerIds }) => ({
      partition: partitionIndex,
      replicas: brokerIds,
    })),
    configs,
  }
}

function notCreated(name: string, problem: Outcome): NewTopicResult {
  return { ...problem, name, topicId: ZERO_UUID, partitions: -1, replicationFactor: -1, configs: new Map() }
}

/** The response has the settings of each topic only up to this number of topics, because with thousands of topics they would not fit. */
const MAX_WITH_SETTINGS = 500

function created(
  parts: AdminParts,
  result: NewTopicResult,
  withSettings: boolean,
): CreateTopicsResponse['topics'][number] {
  return {
    name: result.name,
    topicId: result.topicId,
    errorCode: result.error,
    errorMessage: result.message,
    topicConfigErrorCode: ErrorCode.NONE,
    numPartitions: result.partitions,
    replicationFactor: result.replicationFactor,
    configs: withSettings && result.error === ErrorCode.NONE ? settingsOf(parts, result.configs) : null,
  }
}

/** Kafka's numbers for the source of a setting. */
const SOURCE = { topic: 1, clusterWide: 3, file: 4, fallback: 5 } as const

function settingsOf(
  { image, properties }: AdminParts,
  own: Properties,
): CreateTopicsResponse['topics'][number]['configs'] {
  const clusterWide = image.configs({ kind: 'broker', name: '' })
  const all = layered(clusterWide, properties)
  return [...listedTopicKeys(own).values()].map((key) => {
    const { value, source } = topicConfigValue(key, own, all)
    const set = key.brokerKeys.some(({ name }) => clusterWide.has(name)) ? SOURCE.clusterWide : SOURCE.file
    return {
      name: key.name,
      value,
      readOnly: false,
      configSource: source === 'topic' ? SOURCE.topic : source === 'broker' ? set : SOURCE.fallback,
      isSensitive: false,
    }
  })
}

export const deleteTopics: AdminHandler<DeleteTopicsRequest, DeleteTopicsResponse> = (
  { image, mutationQuota, proposals },
  request,
  reply,
  version,
) => {
  const byName = request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }))
  const { allowed, refused, settle } = mutationQuota.share([...request.topics, ...byName], {
    partitionsOf: ({ name, topicId }) =>
      (name === null ? image.topics.get(topicId) : image.topicByName(name))?.partitions.length ?? 0,
    isStrict: version >= STRICT_QUOTA_SINCE.deleteTopics,
  })
  proposals.submit({ kind: 'deleteTopics', topics: allowed }, (results, index) => {
    if (results === null) return reply(null, index)
    settle(results)
    const all = [...results, ...refused.map((topic) => ({ ...topic, ...OVER_QUOTA }))]
    const responses = all.map(({ name, topicId, error, message }) => ({
      name,
      topicId,
      errorCode: error,
      errorMessage: message,
    }))
    reply({ throttleTimeMs: mutationQuota.throttleTimeMs, responses }, index)
  })
}

export const createPartitions: AdminHandler<CreatePartitionsRequest, CreatePartitionsResponse> = (
  { image, mutationQuota, proposals },
  { topics: requested, validateOnly },
  reply,
  version,
) => {
  const { allowed, refused, settle } = mutationQuota.share(requested, {
    partitionsOf: ({ name, count }) => Math.max(0, count - (image.topicByName(name)?.partitions.length ?? count)),
    isStrict: version >= STRICT_QUOTA_SINCE.createPartitions,
  })
  const topics = allowed.map(({ name, count, assignments }) => ({
    topic: name,
    count,
    assignments: assignments?.map(({ brokerIds }) => brokerIds) ?? null,
  }))
  proposals.submit({ kind: 'createPartitions', topics, validateOnly }, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    settle(outcomes)
    const results = [...outcomes, ...refused.map(({ name }) => ({ topic: name, ...OVER_QUOTA }))]
    const topicResults = results.map(({ topic, error, message }) => ({
      name: topic,
      errorCode: error,
      errorMessage: message,
    }))
    reply({ throttleTimeMs: mutationQuota.throttleTimeMs, results: topicResults }, index)
  })
}
