import { ErrorCode, type Timer, type Timers } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import type { BrokerFrame, ControllerFrame } from '@millrace/rpc'
import type { ForwardRequest } from '../types.ts'
import { DelayedDeletion } from './delayed-deletion.ts'
import { MetadataRefresh } from './metadata-refresh.ts'
import { NamedTopics } from './named-topics.ts'

type Reply = Extract<ControllerFrame, { kind: 'forwardReply' }>
type Done = (error: ErrorCode, body: Uint8Array | null) => void

interface Pending {
  readonly requestId: number
  readonly request: ForwardRequest
  readonly done: Done
  readonly timer: Timer
  /**
   * For DeleteTopics, a copy of the request that uses topic IDs. If the request has been delayed (`isLate`), this copy
   * is sent instead. Null means that the original is always sent.
   */
  readonly late: DelayedDeletion | null
  readonly topics: NamedTopics
  isLate: boolean
  /** Whether the request was sent on the current session. */
  sent: boolean
  /**
   * The controller's response and its index in the metadata log. We hold back the response until this broker has
   * applied that index.
   */
  decided: { readonly index: number; readonly body: Uint8Array } | null
}

export interface RequestForwarderDeps {
  readonly timers: Timers
  readonly brokerId: number
  readonly image: Pick<ClusterImage, 'topicByName'>
  /** The index of the last metadata entry that this broker has processed. */
  readonly followed: { readonly index: number }
  /** Sends a frame to the controller. Returns false if there is no active session. */
  sendFrame(frame: BrokerFrame): boolean
}

/** How many forwarded requests may wait. Further ones fail with NOT_CONTROLLER. */
const MAX_PENDING = 10_000
/** The largest request that fits into one inter-node frame. Real admin requests are much smaller. */
const MAX_BYTES = 8 << 20
const REFRESH_RETRY_US = 100_000

/**
 * Forwards admin requests to the active controller. A request that was not sent, or definitely not executed, waits for
 * the next controller until it times out. A request that may have been executed is never resent, and fails with
 * REQUEST_TIMED_OUT.
 *
 * A delayed request must not change a topic that was recreated under the same name. Deletions are therefore sent with
 * topic IDs. Other requests only have names, so they wait for fresh metadata and are rejected if a topic was recreated.
 */
export class RequestForwarder {
  private readonly deps: RequestForwarderDeps
  private readonly metadata: MetadataRefresh
  private readonly pending = new Map<number, Pending>()
  private nextId = 1

  constructor(deps: RequestForwarderDeps) {
    this.deps = deps
    this.metadata = new MetadataRefresh({ controller: this, config: { nodeId: deps.brokerId } })
  }

  forward(request: ForwardRequest, done: Done): void {
    const { timers, image } = this.deps
    if (request.body.length > MAX_BYTES) return void timers.after(0, () => done(ErrorCode.INVALID_REQUEST, null))
    if (this.pending.size >= MAX_PENDING) return void timers.after(0, () => done(ErrorCode.NOT_CONTROLLER, null))
    const requestId = this.nextId++
    const timer = timers.after(Math.max(0, request.timeoutMs) * 1000, () => this.timedOut(requestId))
    const late = DelayedDeletion.of(request, image)
    const topics = new NamedTopics(request, image)
    const state = { isLate: false, sent: false, decided: null }
    const pending: Pending = { requestId, request, done, timer, late, topics, ...state }
    this.pending.set(requestId, pending)
    this.send(pending)
  }

  /** Sends the waiting requests. Called when a controller session becomes active. */
  sessionOpened(): void {
    let areNamed = false
    for (const pending of this.pending.values()) {
      if (pending.sent) continue
      pending.isLate = true
      if (pending.topics.isEmpty) this.send(pending)
      else areNamed = true
    }
    if (areNamed) this.sendNamed()
  }

  /**
   * Refreshes the metadata, then sends the delayed requests whose topics have not been recreated. Retries until the
   * requests time out.
   */
  private sendNamed(): void {
    this.metadata.refresh((isCurrent) => {
      const late = [...this.pending.values()].filter(({ sent, isLate, topics }) => !sent && isLate && !topics.isEmpty)
      if (late.length === 0) return
      if (!isCurrent) {
        this.deps.timers.after(REFRESH_RETRY_US, () => this.sendNamed())
        return
      }
      for (const pending of late)
        if (!pending.topics.areReplaced(this.deps.image)) this.send(pending)
        else this.finish(pending, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, null)
    })
  }

  sessionLost(): void {
    for (const pending of this.pending.values())
      if (pending.sent && pending.decided === null) this.finish(pending, ErrorCode.REQUEST_TIMED_OUT, null)
  }

  reply(reply: Reply): void {
    const pending = this.pending.get(reply.requestId)
    if (pending === undefined || pending.decided !== null) return
    if (reply.error === ErrorCode.NOT_CONTROLLER) {
      pending.sent = false
      return
    }
    if (reply.error !== ErrorCode.NONE) return this.finish(pending, reply.error as ErrorCode, null)
    const { late, isLate } = pending
    pending.decided = {
      index: reply.index,
      body: isLate && late !== null ? late.originalResponse(reply.body) : reply.body,
    }
    this.applied()
  }

  /** Completes the requests whose changes this broker has now applied. */
  applied(): void {
    for (const pending of this.pending.values())
      if (pending.decided !== null && pending.decided.index <= this.deps.followed.index)
        this.finish(pending, ErrorCode.NONE, pending.decided.body)
  }

  /** Called at broker shutdown, after the controller session has ended. */
  end(): void {
    const all = [...this.pending.values()]
    for (const pending of all)
      if (pending.decided === null) this.finish(pending, ErrorCode.NOT_CONTROLLER, null)
      else this.finish(pending, ErrorCode.NONE, pending.decided.body)
  }

  private send(pending: Pending): void {
    const { requestId, request, late, isLate } = pending
    const { apiKey, apiVersion, clientId, principal = '', body } = (isLate ? late : null)?.request ?? request
    pending.sent = this.deps.sendFrame({
      kind: 'forward',
      requestId,
      apiKey,
      apiVersion,
      clientId,
      principal,
      body,
    })
  }

  private timedOut(requestId: number): void {
    const pending = this.pending.get(requestId)
    if (pending === undefined) return
    const maybeDecided = pending.sent || pending.decided !== null
    this.finish(pending, maybeDecided ? ErrorCode.REQUEST_TIMED_OUT : ErrorCode.NOT_CONTROLLER, null)
  }

  private finish(pending: Pending, error: ErrorCode, body: Uint8Array | null): void {
    this.pending.delete(pending.requestId)
    pending.timer.cancel()
    pending.done(error, body)
  }
}
