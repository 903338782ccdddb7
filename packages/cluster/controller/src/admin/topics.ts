import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { brokerConfigValue, mergeLayers, listedTopicKeys, topicConfigValue } from '@millrace/settings'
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
import type { AdminHandler, AdminDeps } from './handler.ts'
import { OVER_QUOTA } from './mutation-quota.ts'

/** The first versions whose clients understand THROTTLING_QUOTA_EXCEEDED (KIP-599). */
const STRICT_QUOTA_SINCE = { createTopics: 6, deleteTopics: 5, createPartitions: 3 }

type RequestedTopic = CreateTopicsRequest['topics'][number]

export const createTopics: AdminHandler<CreateTopicsRequest, CreateTopicsResponse> = (
  deps,
  { topics: requested, validateOnly },
  reply,
  version,
) => {
  const { mutationQuota } = deps
  const usual = Number(brokerConfigValue(deps.properties, 'num.partitions'))
  const { allowed, refused, complete } = mutationQuota.admit(requested, {
    countPartitions: ({ assignments, numPartitions }) =>
      assignments.length > 0 ? assignments.length : numPartitions > 0 ? numPartitions : usual,
    isStrict: version >= STRICT_QUOTA_SINCE.createTopics,
  })
  deps.proposals.submit({ kind: 'createTopics', topics: allowed.map(newTopic), validateOnly }, (results, index) => {
    if (results === null) return reply(null, index)
    complete(results)
    const withSettings = results.length <= MAX_WITH_SETTINGS
    const failed = refused.map(({ name }) => notCreated(name, OVER_QUOTA))
    const topics = [...results, ...failed].map((result) => createdResult(deps, result, withSettings))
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

/** A CreateTopics response omits the topic settings if it has more topics than this, because it would be too large. */
const MAX_WITH_SETTINGS = 500

function createdResult(
  deps: AdminDeps,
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
    configs: withSettings && result.error === ErrorCode.NONE ? describeConfigs(deps, result.configs) : null,
  }
}

/** Kafka's numbers for the source of a setting. */
const SOURCE = { topic: 1, clusterWide: 3, file: 4, fallback: 5 } as const

function describeConfigs(
  { image, properties }: AdminDeps,
  own: Properties,
): CreateTopicsResponse['topics'][number]['configs'] {
  const clusterWide = image.configs({ kind: 'broker', name: '' })
  const all = mergeLayers(clusterWide, properties)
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

/** The first version of DeleteTopics that has the error TOPIC_DELETION_DISABLED. */
const DELETION_DISABLED_SINCE = 3

export const deleteTopics: AdminHandler<DeleteTopicsRequest, DeleteTopicsResponse> = (
  { image, mutationQuota, clock, proposals },
  request,
  reply,
  version,
) => {
  const byName = request.topicNames.map((name) => ({ name, topicId: ZERO_UUID }))
  const { allowed, refused, complete } = mutationQuota.admit([...request.topics, ...byName], {
    countPartitions: ({ name, topicId }) =>
      (name === null ? image.topics.get(topicId) : image.topicByName(name))?.partitions.length ?? 0,
    isStrict: version >= STRICT_QUOTA_SINCE.deleteTopics,
  })
  proposals.submit({ kind: 'deleteTopics', topics: allowed, nowMs: clock.wallMs() }, (results, index) => {
    if (results === null) return reply(null, index)
    complete(results)
    const all = [...results, ...refused.map((topic) => ({ ...topic, ...OVER_QUOTA }))]
    const responses = all.map(({ name, topicId, error, message }) => ({
      name,
      topicId,
      errorCode:
        error === ErrorCode.TOPIC_DELETION_DISABLED && version < DELETION_DISABLED_SINCE
          ? ErrorCode.INVALID_REQUEST
          : error,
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
  const { allowed, refused, complete } = mutationQuota.admit(requested, {
    countPartitions: ({ name, count }) => Math.max(0, count - (image.topicByName(name)?.partitions.length ?? count)),
    isStrict: version >= STRICT_QUOTA_SINCE.createPartitions,
  })
  const topics = allowed.map(({ name, count, assignments }) => ({
    topic: name,
    count,
    assignments: assignments?.map(({ brokerIds }) => brokerIds) ?? null,
  }))
  proposals.submit({ kind: 'createPartitions', topics, validateOnly }, (outcomes, index) => {
    if (outcomes === null) return reply(null, index)
    complete(outcomes)
    const results = [...outcomes, ...refused.map(({ name }) => ({ topic: name, ...OVER_QUOTA }))]
    const topicResults = results.map(({ topic, error, message }) => ({
      name: topic,
      errorCode: error,
      errorMessage: message,
    }))
    reply({ throttleTimeMs: mutationQuota.throttleTimeMs, results: topicResults }, index)
  })
}
