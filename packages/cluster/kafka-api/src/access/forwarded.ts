// Access rules for requests that are forwarded to the controller. The broker that receives a request authorizes it
// before forwarding it. The request is therefore checked even if the controller runs an older release that does no such
// check.
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import type {
  AlterConfigsRequest,
  AlterConfigsResponse,
  CreatePartitionsRequest,
  CreatePartitionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
} from '@millrace/protocol'
import { Operation, ResourceType } from '@millrace/security'
import { MIRROR_SETTINGS, TOPIC_KEYS } from '@millrace/settings'
import { configsError } from '../apis/32-describe-configs.ts'
import { createPartitionsError, createTopicsError } from '../controller/error-responses.ts'
import { type AccessRule, CLUSTER_DENIED, splitByAccess, TOPIC_DENIED } from './access.ts'

/**
 * Authorizes CreateTopics. CREATE on the cluster allows any topic. A new topic's settings are returned only to a client
 * with DESCRIBE_CONFIGS on it.
 */
export const createTopicsAccess: AccessRule<CreateTopicsRequest, CreateTopicsResponse> = ({ request, permissions }) => {
  const mayCreateAll = permissions.canCluster(Operation.CREATE)
  const byName = splitByAccess(
    request.topics,
    ({ name }) => mayCreateAll || permissions.mayTopic(Operation.CREATE, name),
  )
  const bySettings = splitByAccess(
    byName?.allowed ?? request.topics,
    ({ configs }) => !changesMirrorSettings(configs, new Map()) || permissions.mayCluster(Operation.ALTER),
  )
  const topics = bySettings ?? byName
  const denied = [
    ...createTopicsError({ ...request, topics: byName?.denied ?? [] }, TOPIC_DENIED).topics,
    ...createTopicsError({ ...request, topics: bySettings?.denied ?? [] }, CLUSTER_DENIED).topics,
  ]
  const withoutConfigs = (topic: CreateTopicsResponse['topics'][number]): CreateTopicsResponse['topics'][number] =>
    topic.errorCode !== ErrorCode.NONE || permissions.can(Operation.DESCRIBE_CONFIGS, ResourceType.TOPIC, topic.name)
      ? topic
      : {
          ...topic,
          topicConfigErrorCode: TOPIC_DENIED.errorCode,
          numPartitions: -1,
          replicationFactor: -1,
          configs: [],
        }
  return {
    request: topics === null ? request : { ...request, topics: topics.allowed },
    complete: (response) => ({ ...response, topics: [...response.topics.map(withoutConfigs), ...denied] }),
  }
}

const UNKNOWN_TOPIC = {
  errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION,
  errorMessage: 'the topic does not exist',
}

type NamedTopic = DeleteTopicsRequest['topics'][number]

/**
 * Authorizes DeleteTopics. If a denied topic was requested by ID, the response includes the topic's name only if the
 * client has DESCRIBE permission on the topic.
 */
export const deleteTopicsAccess: AccessRule<DeleteTopicsRequest, DeleteTopicsResponse> = ({
  request,
  permissions,
  deps,
}) => {
  if (permissions.canCluster(Operation.DELETE)) return null
  const { image } = deps.broker
  const resolveName = ({ name, topicId }: NamedTopic): string | null => name ?? image.topics.get(topicId)?.name ?? null
  const mayDelete = (name: string | null): boolean => name !== null && permissions.mayTopic(Operation.DELETE, name)
  // Let a topic with neither name nor id through, because the controller rejects it.
  const isNamed = ({ name, topicId }: NamedTopic): boolean => name !== null || topicId !== ZERO_UUID
  const topics = splitByAccess(request.topics, (topic) => !isNamed(topic) || mayDelete(resolveName(topic)))
  const names = splitByAccess(request.topicNames, mayDelete)
  if (topics === null && names === null) return null
  const deniedTopic = (topic: NamedTopic): DeleteTopicsResponse['responses'][number] => {
    const name = resolveName(topic)
    if (name === null)
      return { ...topic, errorCode: ErrorCode.UNKNOWN_TOPIC_ID, errorMessage: 'there is no topic with this id' }
    const isVisible = permissions.canDescribe(ResourceType.TOPIC, name)
    if (isVisible && image.topicByName(name) === null) return { ...topic, ...UNKNOWN_TOPIC }
    return { name: isVisible ? name : topic.name, topicId: topic.topicId, ...TOPIC_DENIED }
  }
  const denied = [
    ...(topics?.denied ?? []),
    ...(names?.denied ?? []).map((name) => ({ name, topicId: ZERO_UUID })),
  ].map(deniedTopic)
  return {
    request: {
      ...request,
      topics: topics?.allowed ?? request.topics,
      topicNames: names?.allowed ?? request.topicNames,
    },
    complete: (response) => ({ ...response, responses: [...response.responses, ...denied] }),
  }
}

export const createPartitionsAccess: AccessRule<CreatePartitionsRequest, CreatePartitionsResponse> = ({
  request,
  permissions,
}) => {
  const topics = splitByAccess(request.topics, ({ name }) => permissions.mayTopic(Operation.ALTER, name))
  if (topics === null) return null
  const { results: denied } = createPartitionsError({ ...request, topics: topics.denied }, TOPIC_DENIED)
  return {
    request: { ...request, topics: topics.allowed },
    complete: (response) => ({ ...response, results: [...response.results, ...denied] }),
  }
}

interface RequestedSetting {
  readonly name: string
  readonly value: string | null
  /** The operation of an IncrementalAlterConfigs request, where 0 is SET. Absent in other requests. */
  readonly configOperation?: number
}

/**
 * Whether a request changes a topic's mirror settings. That needs ALTER on the cluster, because a client could use
 * these settings to read any topic of the source cluster, or to stop a mirror.
 *
 * Resending a current value is not a change, because tools that clone or edit a topic send back every setting.
 * `present` holds the topic's current settings, or is null if this node does not know the topic yet.
 */
function changesMirrorSettings(
  given: readonly RequestedSetting[],
  present: ReadonlyMap<string, string> | null,
): boolean {
  return given.some(({ name, value, configOperation = 0 }) => {
    if (!MIRROR_SETTINGS.includes(name)) return false
    return present === null || configOperation !== 0 || value !== (present.get(name) ?? TOPIC_KEYS.get(name)?.default)
  })
}

type ConfigResource = 'resourceType' | 'resourceName'

/** The access rule for AlterConfigs and IncrementalAlterConfigs. */
export function alterConfigsAccess<
  Request extends {
    readonly resources: readonly (Pick<AlterConfigsRequest['resources'][number], ConfigResource> & {
      readonly configs: readonly RequestedSetting[]
    })[]
  },
>(): AccessRule<Request, AlterConfigsResponse> {
  return ({ request, permissions, deps }) => {
    const { image } = deps.broker
    const settingsFor = (name: string): ReadonlyMap<string, string> | null =>
      image.topicByName(name) === null ? null : image.configs({ kind: 'topic', name })
    const resources = splitByAccess(
      request.resources,
      (resource) =>
        configsError(resource, Operation.ALTER_CONFIGS, permissions) === null &&
        (!changesMirrorSettings(resource.configs, settingsFor(resource.resourceName)) ||
          permissions.mayCluster(Operation.ALTER)),
    )
    if (resources === null) return null
    const denied = resources.denied.map(({ resourceType, resourceName }) => ({
      ...(configsError({ resourceType, resourceName }, Operation.ALTER_CONFIGS, permissions) ?? CLUSTER_DENIED),
      resourceType,
      resourceName,
    }))
    return {
      request: { ...request, resources: resources.allowed },
      complete: (response) => ({ ...response, responses: [...response.responses, ...denied] }),
    }
  }
}
