import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  CreatePartitionsApi,
  CreateTopicsApi,
  MetadataApi,
  type MetadataRequest,
  type MetadataResponse,
} from '@millrace/protocol'
import { checkTopicResponse } from '../cluster/check-response.ts'
import { PROMPT_MS } from '../cluster/connection.ts'
import { toMetadata, type TopicMetadata } from '../cluster/metadata-cache.ts'
import { ConnectionError, KafkaError } from '../errors.ts'
import { withDeadline, withRetries } from '../retry.ts'
import type { AdminCall, CallOptions } from './calls.ts'
import { toChangeOutcome, type Outcome, captureOutcome } from './outcomes.ts'
import { convertUnits } from './units.ts'

/** A topic to be created. */
export interface NewTopic {
  readonly name: string
  /**
   * The number of partitions, which limits how many members of a consumer group can read at once. It can be raised
   * later, but not lowered. Default: `num.partitions` of the broker.
   */
  readonly partitions?: number
  /** The number of brokers that store each partition. Default: `default.replication.factor` of the broker. */
  readonly replicationFactor?: number
  /**
   * The IDs of the brokers that host each partition, preferred leader first. Use this instead of `partitions` and
   * `replicationFactor`.
   */
  readonly assignments?: readonly (readonly number[])[]
  /** Settings of the topic, such as `{ 'cleanup.policy': 'compact' }`. Omitted settings use the broker's defaults. */
  readonly configs?: Readonly<Record<string, string>>
}

/** Options of the calls that change the cluster and support a dry run. */
export interface ChangeOptions extends CallOptions {
  /** Validates the request on the cluster without changing anything. Default false. */
  readonly validateOnly?: boolean
}

/** Options of `createPartitions`. */
export interface NewPartitionsOptions extends ChangeOptions {
  /** The replicas of each new partition, preferred leader first. Default: the controller chooses them. */
  readonly assignments?: readonly (readonly number[])[]
}

/** A topic, by its name or its id. */
export type TopicRef = string | { readonly topicId: string }

/** How long a creation waits until all brokers have the metadata of the new topics. */
const PROPAGATION_TIMEOUT_MS = 5_000

export async function createTopics(
  call: AdminCall,
  topics: readonly NewTopic[],
  validateOnly = false,
): Promise<readonly Outcome<void>[]> {
  const attempt = async (open: readonly NewTopic[]): Promise<readonly Outcome<void>[]> => {
    const request = { topics: open.map(toCreatableTopic), timeoutMs: call.requestTimeoutMs, validateOnly }
    const response = await call.sendToController(CreateTopicsApi, request)
    const responses = new Map(response.topics.map((topic) => [topic.name, topic]))
    return open.map(({ name }) => toChangeOutcome(responses.get(name), `topic ${name}`))
  }
  const isDone = async ({ code }: KafkaError, topic: NewTopic): Promise<boolean> =>
    !validateOnly && code === ErrorCode.TOPIC_ALREADY_EXISTS && !(await hasOtherPartitions(call, topic))
  const converted = topics.map((newTopic): NewTopic => ({
    ...newTopic,
    configs: convertUnits(newTopic.configs ?? {}, `topic ${newTopic.name}`),
  }))
  const outcomes = await call.runMutations('creation of topics', converted, attempt, isDone)
  const created = topics.filter((_, at) => !(outcomes[at] instanceof Error))
  if (!validateOnly) await waitForPropagation(call, new Map(created.map(({ name }) => [name, 1])))
  return outcomes
}

/**
 * Whether the existing topic has a different partition count than was requested. If so, the topic cannot have been
 * created by an earlier attempt of this request.
 */
async function hasOtherPartitions(
  { cluster }: AdminCall,
  { name, partitions, assignments }: NewTopic,
): Promise<boolean> {
  const wanted = assignments?.length || (partitions ?? -1)
  if (wanted < 0) return false
  const existing = await cluster.refresh([name]).then(
    () => cluster.cachedTopic(name),
    () => null,
  )
  return existing !== null && existing.partitions.length !== wanted
}

function toCreatableTopic({ name, partitions, replicationFactor, assignments, configs }: NewTopic) {
  return {
    name,
    numPartitions: partitions ?? -1,
    replicationFactor: replicationFactor ?? -1,
    assignments: (assignments ?? []).map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
    configs: Object.entries(configs ?? {}).map(([key, value]) => ({ name: key, value })),
  }
}

/** Options of `admin.listTopics`. */
export interface TopicListOptions extends CallOptions {
  /** Also reports what this client may do with each topic. Default: false. */
  readonly authorizedOperations?: boolean
  /** The broker to ask, since brokers learn of changes at different times. Default: any broker. */
  readonly broker?: number
}

/** The first Metadata version that can look up topics by ID alone. */
const DESCRIBES_BY_ID = 12
/** The first Metadata version that reports authorized operations. */
export const REPORTS_OPERATIONS = 8

export function describeTopics(
  call: AdminCall,
  topics: readonly TopicRef[],
): Promise<readonly Outcome<TopicMetadata>[]> {
  return call.runBatch('description of topics', topics, async (open) => {
    const request = (version: number): MetadataRequest => {
      if (version < DESCRIBES_BY_ID && !open.every(isName)) throw idsUnsupported('Metadata')
      return metadataRequest(open)
    }
    const response = await call.sendToAny(MetadataApi, request, Math.min(PROMPT_MS, call.requestTimeoutMs))
    return open.map((ref) => {
      const topic = response.topics.find(matchesTopic(ref))
      return captureOutcome(() => {
        checkTopicResponse(topic, formatTopicRef(ref))
        return toMetadata(topic as NonNullable<typeof topic>, call.cluster.world.now())
      })
    })
  })
}

/** The bit field of the operations on a topic for which the client is authorized. */
export function topicOperations(call: AdminCall, name: string): Promise<readonly Outcome<number>[]> {
  return call.runBatch('description of topics', [name], async () => {
    const request = (version: number): MetadataRequest => ({
      ...metadataRequest([name]),
      includeTopicAuthorizedOperations: version >= REPORTS_OPERATIONS,
    })
    const [topic] = (await call.sendToAny(MetadataApi, request, Math.min(PROMPT_MS, call.requestTimeoutMs))).topics
    return [
      captureOutcome(() => {
        checkTopicResponse(topic, formatTopicRef(name))
        return (topic as NonNullable<typeof topic>).topicAuthorizedOperations
      }),
    ]
  })
}

export async function createPartitions(
  call: AdminCall,
  name: string,
  { total, assignments, validateOnly = false }: NewPartitionsOptions & { readonly total: number },
): Promise<readonly Outcome<void>[]> {
  const added = assignments?.map((brokerIds) => ({ brokerIds })) ?? null
  const request = {
    topics: [{ name, count: total, assignments: added }],
    timeoutMs: call.requestTimeoutMs,
    validateOnly,
  }
  const attempt = async (): Promise<readonly Outcome<void>[]> => {
    const { results } = await call.sendToController(CreatePartitionsApi, request)
    return [toChangeOutcome(results[0], `topic ${name}`, checkTopicResponse)]
  }
  const outcomes = await call.runMutations(`partitions of topic ${name}`, [name], attempt, async ({ code }) => {
    if (validateOnly || code !== ErrorCode.INVALID_PARTITIONS) return false
    return (await call.cluster.topicWith(total - 1, name, call.retryPolicy.signal)).partitions.length === total
  })
  if (!validateOnly && !(outcomes[0] instanceof Error)) await waitForPropagation(call, new Map([[name, total]]))
  return outcomes
}

export function metadataRequest(topics: readonly TopicRef[]): MetadataRequest {
  return {
    topics: topics.map(reference),
    allowAutoTopicCreation: false,
    includeClusterAuthorizedOperations: false,
    includeTopicAuthorizedOperations: false,
  }
}

export function isName(ref: TopicRef): ref is string {
  return typeof ref === 'string'
}

export function reference(ref: TopicRef): { readonly name: string | null; readonly topicId: string } {
  return typeof ref === 'string' ? { name: ref, topicId: ZERO_UUID } : { name: null, topicId: ref.topicId }
}

export function matchesTopic(
  ref: TopicRef,
): (topic: { readonly name: string | null; readonly topicId: string }) => boolean {
  return typeof ref === 'string' ? ({ name }) => name === ref : ({ topicId }) => topicId === ref.topicId
}

export function formatTopicRef(ref: TopicRef): string {
  return typeof ref === 'string' ? `topic ${ref}` : `topic with id ${ref.topicId}`
}

export function idsUnsupported(api: string): KafkaError {
  return new KafkaError(ErrorCode.UNSUPPORTED_VERSION, api, 'this broker does not support topic ids')
}

/** Fetches the metadata of these topics from one broker. */
export async function topicsAt(
  call: AdminCall,
  broker: number,
  names: readonly string[],
): Promise<MetadataResponse['topics']> {
  const timeoutMs = Math.min(PROMPT_MS, call.requestTimeoutMs)
  const { topics } = await call.sendToBroker(broker, MetadataApi, metadataRequest(names), timeoutMs)
  return topics
}

/**
 * Waits until all reachable brokers report the expected partition counts. A timeout is not an error, because the topics
 * or partitions have already been created.
 */
async function waitForPropagation(call: AdminCall, wanted: ReadonlyMap<string, number>): Promise<void> {
  if (wanted.size === 0) return
  const { cluster } = call
  const names = [...wanted.keys()]
  const isKnown = ({ errorCode, name, partitions }: MetadataResponse['topics'][number]): boolean =>
    errorCode === ErrorCode.NONE &&
    partitions.length >= (wanted.get(name ?? '') ?? 1) &&
    partitions.every(({ leaderId }) => leaderId >= 0)
  await withRetries('new topics', { ...call.retryPolicy, timeoutMs: PROPAGATION_TIMEOUT_MS }, async () => {
    await cluster.refreshBrokers()
    // Set a deadline, because a metadata request may be queued behind a slow request.
    const limit = {
      ...call.retryPolicy,
      deadline: cluster.world.now() + PROPAGATION_TIMEOUT_MS,
      problem: 'no response',
    }
    const responses = await Promise.all(
      cluster.brokerIds.map((id) => withDeadline(topicsAt(call, id, names), limit).catch(() => [])),
    )
    if (!responses.flat().every(isKnown)) throw new ConnectionError('not every broker knows the new topics yet')
    await cluster.refresh(names)
  }).catch(() => undefined)
}
