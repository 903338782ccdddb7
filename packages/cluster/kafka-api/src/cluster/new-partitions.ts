import { ErrorCode, exponentialBackoff, topicNameProblem, type Uuid } from '@millrace/base'
import { CREATION_WAIT_US } from '@millrace/broker'
import type { TopicImage } from '@millrace/metadata'
import type { Exchange } from '../connections/exchange.ts'
import type { Handler, HandlerDeps } from '../handler-deps.ts'

const POLL_US = { first: 1_000, max: 32_000 }

/** The partitions of one topic that a request names. */
export interface RequestedTopic {
  /** The topic name, or an empty string if the request identifies the topic by ID. */
  readonly name: string
  readonly topicId?: Uuid
  readonly partitions: readonly number[]
}

/**
 * Wraps a handler so that requests for a newly created partition wait instead of failing, because some clients do not
 * retry. The request waits until this broker has the new metadata and has created the log. Later requests on the
 * connection wait behind it. After a timeout, the handler responds with the usual retriable error.
 */
export function awaitingNewPartitions<Request extends { readonly timeoutMs: number }, Response>(
  listTopics: (request: Request) => readonly RequestedTopic[],
  handle: Handler<Request, Response>,
): Handler<Request, Response> {
  return (exchange, request, deps) => {
    const topics = listTopics(request)
    const hasUnknown = topics.some((topic) => isUnknown(topic, exchange, deps))
    const isCreating = (): boolean => topics.some((topic) => isBeingCreated(topic, exchange, deps))
    if (!hasUnknown && !isCreating()) return handle(exchange, request, deps)

    const { clock, timers } = deps.broker.world
    const timeoutUs = request.timeoutMs > 0 ? request.timeoutMs * 1000 : Infinity
    const deadlineUs = clock.monotonicUs() + Math.min(timeoutUs, CREATION_WAIT_US)
    const release = exchange.hold()
    // Keep the request alive if its client disconnects, which a producer with acks=0 may do right after sending.
    exchange.isWorking = true
    const poll = (polls: number): void => {
      if (exchange.finished) return
      if (isCreating() && clock.monotonicUs() < deadlineUs)
        return void timers.after(exponentialBackoff(POLL_US, polls), () => poll(polls + 1))
      exchange.isWorking = false
      release()
      exchange.connection.guard(() => handle(exchange, request, deps))
    }
    if (hasUnknown) deps.metadataRefresh.refresh(() => poll(0))
    else poll(0)
  }
}

/** Whether the request names a partition that this broker does not know, but might find in newer metadata. */
function isUnknown(requested: RequestedTopic, exchange: Exchange, deps: HandlerDeps): boolean {
  const topic = findTopic(requested, deps)
  if (requested.partitions.every((partition) => partition < (topic?.partitions.length ?? 0))) return false
  const name = topic?.name ?? requested.name
  return name === '' || (topicNameProblem(name) === null && isAuthorized(name, exchange))
}

function isBeingCreated(requested: RequestedTopic, exchange: Exchange, deps: HandlerDeps): boolean {
  const topic = findTopic(requested, deps)
  if (topic === null) return false
  const { replicas } = deps.broker
  return (
    requested.partitions.some((index) => replicas.isCreatingLeader(topic.id, index)) &&
    isAuthorized(topic.name, exchange)
  )
}

function findTopic({ name, topicId }: RequestedTopic, { broker: { image } }: HandlerDeps): TopicImage | null {
  return name === '' && topicId !== undefined ? (image.topics.get(topicId) ?? null) : image.topicByName(name)
}

/**
 * Whether the client may use the topic. A request never waits for a denied topic, because the delay would reveal
 * whether the topic exists.
 */
function isAuthorized(topic: string, exchange: Exchange): boolean {
  return (exchange.topicError?.(topic) ?? ErrorCode.NONE) === ErrorCode.NONE
}

/** Lists the topics and partitions of a request whose partitions have a `partitionIndex`. */
export function indexedPartitions(request: {
  readonly topics: readonly {
    readonly name: string
    readonly partitions: readonly { readonly partitionIndex: number }[]
  }[]
}): readonly RequestedTopic[] {
  return request.topics.map(({ name, partitions }) => ({
    name,
    partitions: partitions.map((partition) => partition.partitionIndex),
  }))
}
