import { ErrorCode, type Uuid } from '@millrace/base'
import type { FetchRequest } from '@millrace/protocol'
import type { Replica } from '@millrace/broker'
import type { HandlerDeps } from '../handler-deps.ts'
import { FetchPartition, type FetchOptions } from './fetch-partition.ts'
import { TOPIC_IDS_SINCE } from './fetch-response.ts'
import type { FetchedTopic } from './fetch-response.ts'
import { type FetchSession, type SessionFetch, SessionPartition } from './fetch-session.ts'

const NO_SESSION = 0
/**
 * The two session epochs that mark a full fetch request. FINAL_EPOCH closes the current session. INITIAL_EPOCH closes
 * it and requests a new session.
 */
const FINAL_EPOCH = -1
const INITIAL_EPOCH = 0

/** The part of a response that depends on sessions. */
export interface FetchContents {
  readonly sessionId: number
  readonly topics: readonly FetchedTopic[]
}

/** Which partitions a fetch reads, and which of them the response contains. */
export interface FetchContext {
  readonly partitions: readonly FetchPartition[]
  /** Returns the contents of the response. Call it once, after all reads have finished. */
  contents(): FetchContents
  /** Returns the empty contents for a throttled client, leaving the session unchanged. */
  throttledContents(): FetchContents
  /** Lets a newer request of the same session interrupt this fetch. */
  started(fetch: SessionFetch): void
  /** Called when the response has been encoded or the client has disconnected. */
  ended(): void
}

export interface FetchContextInit {
  readonly deps: HandlerDeps
  readonly version: number
  readonly request: FetchRequest
  readonly options: FetchOptions
}

/**
 * Finds or creates a request's fetch context, checking in the same order as Kafka. A full request closes the session
 * that it names. An incremental request must name an existing session, carry that session's current epoch, and identify
 * topics in the same way as the session (by id or by name). If a check fails, returns the response's top-level error.
 */
export function newFetchContext(init: FetchContextInit): FetchContext | ErrorCode {
  const { deps, version, request } = init
  const { sessionId, sessionEpoch } = request
  const { fetchSessions } = deps
  if (sessionEpoch === FINAL_EPOCH || sessionEpoch === INITIAL_EPOCH) {
    if (sessionId !== NO_SESSION) fetchSessions.remove(sessionId)
    return sessionEpoch === FINAL_EPOCH ? new SessionlessFetch(init) : new FullFetch(init)
  }
  const session = fetchSessions.get(sessionId)
  if (session === null) return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
  if (session.epoch !== sessionEpoch) return ErrorCode.INVALID_FETCH_SESSION_EPOCH
  if (session.usesTopicIds !== version >= TOPIC_IDS_SINCE) return ErrorCode.FETCH_SESSION_TOPIC_ID_ERROR
  session.currentFetch?.interrupt()
  if (!fetchSessions.hasCapacityFor(session.addedPartitions(request.topics))) {
    fetchSessions.remove(sessionId)
    return ErrorCode.FETCH_SESSION_ID_NOT_FOUND
  }
  session.update(request.topics, request.forgottenTopicsData)
  if (session.size === 0) {
    fetchSessions.remove(sessionId)
    return new SessionlessFetch(init)
  }
  fetchSessions.touch(session)
  session.advanceEpoch()
  return new IncrementalFetch(init, session)
}

/** A fetch without a session. Both the request and the response list all partitions. */
class SessionlessFetch implements FetchContext {
  readonly partitions: FetchPartition[] = []
  protected readonly topics: { name: string; readonly id: Uuid; readonly partitions: FetchPartition[] }[] = []

  constructor({ deps, request, options }: FetchContextInit) {
    for (const { topic: name, topicId: id, partitions } of request.topics) {
      const topic = { name, id, partitions: [] as FetchPartition[] }
      for (const requested of partitions) {
        const partition = new FetchPartition(requested)
        partition.startFetch(findReplica(deps, topic, requested.partition, options), options)
        topic.partitions.push(partition)
        this.partitions.push(partition)
      }
      this.topics.push(topic)
    }
  }

  contents(): FetchContents {
    return { sessionId: NO_SESSION, topics: this.topics }
  }

  throttledContents(): FetchContents {
    return { sessionId: NO_SESSION, topics: [] }
  }

  started(): void {}

  ended(): void {}
}

/** Like {@link SessionlessFetch}, and the response starts a session if there is room for one. */
class FullFetch extends SessionlessFetch {
  private readonly init: FetchContextInit

  constructor(init: FetchContextInit) {
    super(init)
    this.init = init
  }

  override contents(): FetchContents {
    return { sessionId: this.createSession(), topics: this.topics }
  }

  private createSession(): number {
    const { deps, version, request } = this.init
    const { fetchSessions } = deps
    if (this.partitions.length === 0) return NO_SESSION
    const usesTopicIds = version >= TOPIC_IDS_SINCE
    const session = fetchSessions.create({ partitions: this.partitions.length, usesTopicIds })
    if (session === null) return NO_SESSION
    const topics = request.topics.map((requested, at) => ({ ...requested, topic: this.topics[at]?.name ?? '' }))
    session.update(topics, [])
    session.markAllSent(this.partitions)
    fetchSessions.touch(session)
    return session.id
  }
}

/**
 * A fetch within an existing session. It reads all of the session's partitions, but returns only those that have
 * changed since the previous response.
 */
class IncrementalFetch implements FetchContext {
  readonly partitions: readonly SessionPartition[]
  private readonly session: FetchSession

  constructor({ deps, options }: FetchContextInit, session: FetchSession) {
    this.session = session
    this.partitions = session.partitions
    for (const partition of this.partitions)
      partition.startFetch(findReplica(deps, partition.topic, partition.index, options), options)
  }

  started(fetch: SessionFetch): void {
    this.session.currentFetch = fetch
  }

  contents(): FetchContents {
    const topics: { name: string; id: Uuid; partitions: SessionPartition[] }[] = []
    let last: SessionPartition | null = null
    for (const partition of this.partitions) {
      if (!partition.takeChange()) continue
      if (last?.topic === partition.topic) topics.at(-1)?.partitions.push(partition)
      else topics.push({ name: partition.topic.name, id: partition.topic.id, partitions: [partition] })
      last = partition
    }
    return { sessionId: this.session.id, topics }
  }

  throttledContents(): FetchContents {
    return { sessionId: this.session.id, topics: [] }
  }

  ended(): void {
    this.session.endFetch()
  }
}

/**
 * Returns the local replica, or an error if there is none. The error is INCONSISTENT_TOPIC_ID if the topic was deleted
 * and recreated.
 */
function findReplica(
  deps: HandlerDeps,
  topic: { name: string; readonly id: Uuid },
  partition: number,
  { byId, topicError }: FetchOptions,
): Replica | ErrorCode {
  const { replicas, image } = deps.broker
  if (byId && topic.name === '') topic.name = image.topics.get(topic.id)?.name ?? ''
  // An unknown topic id needs no authorization, because its error reveals nothing.
  const denied = byId && topic.name === '' ? ErrorCode.NONE : (topicError?.(topic.name) ?? ErrorCode.NONE)
  if (denied !== ErrorCode.NONE) return denied
  if (!byId) return replicas.find(topic.name, partition)
  const found = replicas.findById(topic.id, partition)
  if (found !== ErrorCode.UNKNOWN_TOPIC_ID) return found
  const recreated = topic.name !== '' && image.topicByName(topic.name) !== null
  return recreated ? ErrorCode.INCONSISTENT_TOPIC_ID : found
}
