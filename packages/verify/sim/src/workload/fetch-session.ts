import { Violation } from '@millrace/history-checker'
import { ErrorCode, type Uuid } from '@millrace/base'
import type { FetchRequest, FetchResponse } from '@millrace/protocol'

type RequestedTopic = FetchRequest['topics'][number]
type RequestedPartition = RequestedTopic['partitions'][number]
type ForgottenTopic = FetchRequest['forgottenTopicsData'][number]
type ResponseTopic = FetchResponse['responses'][number]

/** The first versions of Fetch with sessions and with topic ids. */
export const SESSIONS_SINCE = 7
export const IDS_SINCE = 13
const NO_SESSION = 0
/** Epochs of full fetch requests: 0 starts a new session, -1 ends one. */
const INITIAL = 0
const FINAL = -1

/** What a request does with its session. `repeats` and `skips` deliberately send a wrong session epoch. */
export type Step = 'goes on' | 'ends' | 'repeats' | 'skips'

/** A partition in a session. */
interface SessionPartition {
  readonly topic: string
  readonly topicId: Uuid
  readonly partition: RequestedPartition
  /** The last high watermark received in this session, or -1 initially and after an error. */
  highWatermark: number
}

/**
 * A fetch session with one broker (KIP-227), with one request in flight at a time. Requests list only added, changed or
 * removed partitions, and responses only partitions with updates. After an error or a lost response, a full request
 * starts a new session.
 */
export class ClientFetchSession {
  private id = NO_SESSION
  private epoch = INITIAL
  /** The partitions in the session after the last request, by name. */
  private requested: ReadonlyMap<string, SessionPartition> = new Map()
  private byId = false
  private step: Step = 'goes on'

  /** Creates the request for these partitions. */
  buildRequest(request: FetchRequest, version: number, step: Step = 'goes on'): FetchRequest {
    const before = this.requested
    this.byId = version >= IDS_SINCE
    this.requested = this.indexPartitions(request)
    this.step = this.id === NO_SESSION || this.epoch === INITIAL ? 'goes on' : step
    const sessionId = this.id
    if (this.step === 'ends') return { ...request, sessionId, sessionEpoch: FINAL }
    if (this.epoch === INITIAL) return { ...request, sessionId, sessionEpoch: INITIAL }
    // Do not repeat epoch 0, which would start a new session instead of being rejected.
    const wrong = this.step === 'repeats' && this.epoch > 1 ? this.epoch - 1 : this.epoch + 1
    const sessionEpoch = this.step === 'goes on' ? this.epoch : wrong
    return {
      ...request,
      sessionId,
      sessionEpoch,
      topics: this.changedTopics(request, before),
      ...this.forgotten(before),
    }
  }

  /**
   * Updates the session from a response. Pass null if no response arrived. Throws if the broker has violated the
   * protocol.
   */
  handleResponse(response: FetchResponse | null): 'none' | 'all' | 'news' {
    const { step } = this
    this.step = 'goes on'
    if (response !== null && (step === 'repeats' || step === 'skips')) checkRejected(response)
    if (response === null || response.errorCode !== ErrorCode.NONE) {
      if (response?.errorCode === ErrorCode.FETCH_SESSION_ID_NOT_FOUND) this.id = NO_SESSION
      this.epoch = INITIAL
      return 'none'
    }
    const isWhole = this.epoch === INITIAL || step === 'ends'
    this.checkId(response, step)
    this.note(response.responses)
    this.id = response.sessionId
    this.epoch = this.id === NO_SESSION ? INITIAL : nextEpoch(this.epoch)
    return isWhole ? 'all' : 'news'
  }

  /** The last known high watermark of a partition; -1 if it is unknown. */
  highWatermarkOf(topic: string, partition: number): number {
    return this.requested.get(nameOf(topic, partition))?.highWatermark ?? -1
  }

  private indexPartitions({ topics }: FetchRequest): ReadonlyMap<string, SessionPartition> {
    const requested = new Map<string, SessionPartition>()
    for (const { topic, topicId, partitions } of topics)
      for (const partition of partitions) {
        const name = nameOf(topic, partition.partition)
        const known = this.epoch === INITIAL ? null : (this.requested.get(name) ?? null)
        const isSame = known !== null && (!this.byId || known.topicId === topicId)
        requested.set(name, { topic, topicId, partition, highWatermark: isSame ? known.highWatermark : -1 })
      }
    return requested
  }

  private changedTopics({ topics }: FetchRequest, before: ReadonlyMap<string, SessionPartition>): RequestedTopic[] {
    const hasChanged = ({ topic, topicId }: RequestedTopic, wanted: RequestedPartition): boolean => {
      const known = before.get(nameOf(topic, wanted.partition))
      if (known === undefined || (this.byId && known.topicId !== topicId)) return true
      const { fetchOffset, currentLeaderEpoch } = known.partition
      return fetchOffset !== wanted.fetchOffset || currentLeaderEpoch !== wanted.currentLeaderEpoch
    }
    return topics
      .map((topic) => ({ ...topic, partitions: topic.partitions.filter((wanted) => hasChanged(topic, wanted)) }))
      .filter(({ partitions }) => partitions.length > 0)
  }

  /** Returns the partitions to remove from the session: those no longer read, and those whose topic ID changed. */
  private forgotten(before: ReadonlyMap<string, SessionPartition>): { forgottenTopicsData: ForgottenTopic[] } {
    const forgottenTopicsData: ForgottenTopic[] = []
    for (const [name, { topic, topicId, partition }] of before) {
      const now = this.requested.get(name)
      if (now === undefined || (this.byId && now.topicId !== topicId))
        forgottenTopicsData.push({ topic, topicId, partitions: [partition.partition] })
    }
    return { forgottenTopicsData }
  }

  private checkId({ sessionId }: FetchResponse, step: Step): void {
    if (step === 'ends' && sessionId !== NO_SESSION)
      throw new Violation(
        'fetch-session',
        `the client has ended session ${this.id}, but the response has session ${sessionId}`,
      )
    if (step === 'goes on' && this.epoch !== INITIAL && sessionId !== this.id && sessionId !== NO_SESSION)
      throw new Violation(
        'fetch-session',
        `the request was for session ${this.id}, but the response has session ${sessionId}`,
      )
  }

  private note(responses: readonly ResponseTopic[]): void {
    for (const { topic, topicId, partitions } of responses)
      for (const { partitionIndex, errorCode, highWatermark } of partitions) {
        const requested = this.find(topic, topicId, partitionIndex)
        if (requested === null)
          throw new Violation(
            'fetch-session',
            `the Fetch response contains ${topic || topicId}-${partitionIndex}, which was not requested`,
          )
        requested.highWatermark = errorCode === ErrorCode.NONE ? highWatermark : -1
      }
  }

  private find(topic: string, topicId: Uuid, partition: number): SessionPartition | null {
    if (!this.byId) return this.requested.get(nameOf(topic, partition)) ?? null
    for (const entry of this.requested.values())
      if (entry.topicId === topicId && entry.partition.partition === partition) return entry
    return null
  }
}

/** Checks that the broker rejected a request with a wrong session epoch. */
function checkRejected({ errorCode }: FetchResponse): void {
  if (errorCode !== ErrorCode.INVALID_FETCH_SESSION_EPOCH && errorCode !== ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    throw new Violation('fetch-session', `a request with a wrong session epoch got the error ${errorCode}`)
}

function nextEpoch(epoch: number): number {
  return epoch === 0x7fff_ffff ? 1 : epoch + 1
}

function nameOf(topic: string, partition: number): string {
  return `${topic}-${partition}`
}
