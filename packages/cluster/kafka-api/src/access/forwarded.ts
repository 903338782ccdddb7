// Access rules for requests that are forwarded to the controller. The broker that receives a request authorizes it
// before forwarding it.
import { ErrorCode, ZERO_UUID } from '@millrace/base'
import { DEAD_LETTER_TOPIC } from '@millrace/metadata'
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
import { ResourceType as ConfigType } from '../settings/resource-types.ts'
import { type AccessRule, type Call, CLUSTER_DENIED, type Failure, splitByAccess, TOPIC_DENIED } from './access.ts'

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

interface AlteredResource extends Pick<AlterConfigsRequest['resources'][number], 'resourceType' | 'resourceName'> {
  readonly configs: readonly RequestedSetting[]
}

/**
 * Checks a group's new dead letter topic. Brokers write dead letters without checking ACLs, so whoever chooses the
 * topic must be allowed to write to it or to configure it. Kafka has no such rule.
 */
function deadLetterError(
  { resourceType, resourceName: group, configs }: AlteredResource,
  { permissions, deps }: Call<unknown>,
): Failure | null {
  if (resourceType !== ConfigType.GROUP) return null
  const topic = configs
    .find(({ name, configOperation = 0 }) => name === DEAD_LETTER_TOPIC && configOperation === 0)
    ?.value?.trim()
    .slice(0, 249)
  const current = deps.broker.image.configs({ kind: 'group', name: group }).get(DEAD_LETTER_TOPIC)?.trim()
  if (!topic || topic === current) return null
  if (permissions.can(Operation.ALTER_CONFIGS, ResourceType.TOPIC, topic)) return null
  if (permissions.mayTopic(Operation.WRITE, topic)) return null
  return {
    // Clients would attribute an authorization error to the group.
    errorCode: ErrorCode.POLICY_VIOLATION,
    errorMessage: `This user may not direct dead letters to topic ${topic}. Ask for an ACL that allows write on it.`,
  }
}

function alterError(resource: AlteredResource, call: Call<unknown>): Failure | null {
  const { permissions, deps } = call
  const { image } = deps.broker
  const { resourceName: name, configs } = resource
  const error = configsError(resource, Operation.ALTER_CONFIGS, permissions) ?? deadLetterError(resource, call)
  if (error !== null) return error
  const present = image.topicByName(name) === null ? null : image.configs({ kind: 'topic', name })
  return !changesMirrorSettings(configs, present) || permissions.mayCluster(Operation.ALTER) ? null : CLUSTER_DENIED
}

/** The access rule for AlterConfigs and IncrementalAlterConfigs. */
export function alterConfigsAccess<Request extends { readonly resources: readonly AlteredResource[] }>(): AccessRule<
  Request,
  AlterConfigsResponse
> {
  return (call) => {
    const { request } = call
    const errors = request.resources.map((resource) => alterError(resource, call))
    const denied = request.resources.flatMap(({ resourceType, resourceName }, at) => {
      const error = errors[at]
      return error ? [{ ...error, resourceType, resourceName }] : []
    })
    if (denied.length === 0) return null
    return {
      request: { ...request, resources: request.resources.filter((_, at) => errors[at] === null) },
      complete: (response) => ({ ...response, responses: [...response.responses, ...denied] }),
    }
  }
}
