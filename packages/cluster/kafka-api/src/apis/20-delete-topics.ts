import { deletedWith, ErrorCode, ownerOf, ZERO_UUID } from '@millrace/base'
import { decode } from '@millrace/codec'
import type { ClusterImage, TopicImage } from '@millrace/metadata'
import { DeleteTopicsApi, type DeleteTopicsRequest, type DeleteTopicsResponse } from '@millrace/protocol'
import type { AccessRule } from '../access/access.ts'
import { deleteTopicsAccess as forwardedAccess } from '../access/forwarded.ts'
import { HiddenTopics } from '../access/hidden-topics.ts'
import type { Exchange } from '../connections/exchange.ts'
import { deleteTopicsError } from '../controller/error-responses.ts'
import {
  forwardedRequest,
  forwardingError,
  forwardToController,
  hasTooManyItems,
  requestTimeoutMs,
} from '../controller/forwarding.ts'
import type { DeletionOutcome, Handler, HandlerDeps, Restores } from '../handler-deps.ts'

type Entry = DeleteTopicsRequest['topics'][number]
type Result = DeleteTopicsResponse['responses'][number]

/** The first version that has the error TOPIC_DELETION_DISABLED. */
const DELETION_DISABLED_SINCE = 3
const STILL_RUNNING: DeletionOutcome = {
  errorCode: ErrorCode.REQUEST_TIMED_OUT,
  errorMessage:
    'the topic is deleted once its final restore point is complete; if "millrace doctor" shows that backups fail, correct that or use "millrace topic delete --skip-backup"',
}

const forward = forwardToController(deleteTopicsError)

/**
 * Deletes topics. A topic that backups cover gets a final restore point first, so that an undelete loses nothing, and
 * is kept if that fails. All other topics are left to the controller.
 *
 * The broker first refreshes its metadata, because it would not back up a topic that it does not know yet.
 */
export const deleteTopics: Handler<DeleteTopicsRequest, DeleteTopicsResponse> = (exchange, request, deps) => {
  const restores = deps.restores()
  if (restores === null || hasTooManyItems(request)) return forward(exchange, request, deps)
  // Keep the request without its frame, which is released if the client disconnects.
  exchange.narrow(request, (response) => response)
  deps.metadataRefresh.refresh(() =>
    exchange.connection.guard(() => {
      const covered = coveredTopics(deps.broker.image, request, restores)
      if (covered.size === 0) return forward(exchange, request, deps)
      new BackedUpDeletion(exchange, covered, deps).start(request, restores)
    }),
  )
}

/** Authorizes DeleteTopics. The reason why a restore point failed may name other topics, so it is filtered. */
export const deleteTopicsAccess: AccessRule<DeleteTopicsRequest, DeleteTopicsResponse> = (call) => {
  const verdict = forwardedAccess(call)
  if (call.deps.restores() === null || (verdict !== null && 'response' in verdict)) return verdict
  const hide = (result: Result): Result => ({
    ...result,
    errorMessage: result.errorMessage && new HiddenTopics(call, result.name ?? '').fromText(result.errorMessage),
  })
  return {
    ...verdict,
    complete: (response) => {
      const filtered = { ...response, responses: response.responses.map(hide) }
      return verdict?.complete?.(filtered) ?? filtered
    },
  }
}

/**
 * Returns the topics that need a final restore point, by the entry that names each. Invalid entries and topics that are
 * named twice are left out, because the controller rejects them.
 */
function coveredTopics(
  image: ClusterImage,
  { topics, topicNames }: DeleteTopicsRequest,
  restores: Restores,
): ReadonlyMap<Entry, TopicImage> {
  const find = ({ name, topicId }: Entry): TopicImage | null => {
    if (name === null) return image.topics.get(topicId) ?? null
    return topicId === ZERO_UUID ? image.topicByName(name) : null
  }
  const entries = [...topics, ...topicNames.map((name) => ({ name, topicId: ZERO_UUID }))]
  const covered = new Map<Entry, TopicImage>()
  for (const [topic, same] of Map.groupBy(entries, find))
    if (topic !== null && same.length === 1 && restores.needsFinalPoint(topic.name))
      covered.set(same[0] as Entry, topic)
  return covered
}

/** Collects the results of a request. At the request's timeout it responds, and the deletions continue. */
class BackedUpDeletion {
  private readonly exchange: Exchange<DeleteTopicsResponse>
  private readonly deps: HandlerDeps
  private readonly waiting: Map<Entry, TopicImage>
  private readonly results: Result[] = []
  /** The controller's response for the other topics, or null until it arrives. */
  private forwarded: DeleteTopicsResponse | null = null
  private isOverdue = false
  private hasResponded = false
  private cancelTimeout = (): void => undefined

  constructor(exchange: Exchange<DeleteTopicsResponse>, covered: ReadonlyMap<Entry, TopicImage>, deps: HandlerDeps) {
    this.exchange = exchange
    this.waiting = new Map(covered)
    this.deps = deps
  }

  start(request: DeleteTopicsRequest, restores: Restores): void {
    const timeoutMs = requestTimeoutMs(request)
    const timer = this.deps.broker.world.timers.after(timeoutMs * 1000, () => {
      this.isOverdue = true
      this.respond()
    })
    this.cancelTimeout = () => timer.cancel()
    const byName = new Map(Array.from(this.waiting.values(), (topic) => [topic.name, topic]))
    this.forwardOthers({
      ...request,
      topics: request.topics.filter((entry) => !this.waiting.has(entry)),
      topicNames: request.topicNames.filter((name) => !byName.has(name)),
    })
    for (const [entry, topic] of this.waiting) {
      // A companion that goes with another topic of the request shares that topic's deletion.
      const owner = byName.get(ownerOf(topic.name) ?? '')
      const deleted = owner !== undefined && deletedWith(owner.name).includes(topic.name) ? owner : topic
      // Applications get half of the client's timeout to finish their work, which leaves time for the restore point.
      restores.deleteTopic(deleted, { graceMs: timeoutMs / 2 }, (outcome) => this.ended(entry, topic, outcome))
    }
  }

  private forwardOthers(rest: DeleteTopicsRequest): void {
    const { exchange } = this
    if (rest.topics.length + rest.topicNames.length === 0) {
      this.forwarded = { throttleTimeMs: 0, responses: [] }
      return
    }
    exchange.narrow(rest, (response) => response)
    this.deps.broker.controller.forward(forwardedRequest(exchange, rest), (error, body) => {
      this.forwarded =
        body !== null && error === ErrorCode.NONE
          ? decode(DeleteTopicsApi.response, exchange.version, body)
          : deleteTopicsError(rest, forwardingError(error))
      this.respond()
    })
  }

  private ended(entry: Entry, { id, name }: TopicImage, outcome: DeletionOutcome): void {
    if (this.hasResponded && outcome.errorCode === ErrorCode.NONE)
      return this.deps.changes?.report(this.exchange, [{ type: 'topic', name, id, action: 'delete' }])
    this.waiting.delete(entry)
    this.results.push({ name, topicId: id, ...outcome, errorCode: this.clientError(entry, outcome.errorCode) })
    this.respond()
  }

  private clientError({ name }: Entry, error: ErrorCode): ErrorCode {
    if (error === ErrorCode.UNKNOWN_TOPIC_ID && name !== null) return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    const isUnknown = error === ErrorCode.TOPIC_DELETION_DISABLED && this.exchange.version < DELETION_DISABLED_SINCE
    return isUnknown ? ErrorCode.INVALID_REQUEST : error
  }

  private respond(): void {
    const { exchange, forwarded, waiting } = this
    if (this.hasResponded || forwarded === null || (waiting.size > 0 && !this.isOverdue)) return
    this.hasResponded = true
    this.cancelTimeout()
    const running = Array.from(waiting.values(), ({ id, name }) => ({ name, topicId: id, ...STILL_RUNNING }))
    const responses = [...this.results, ...running, ...forwarded.responses]
    exchange.throttleTimeMs = forwarded.throttleTimeMs
    exchange.connection.guard(() => exchange.respond({ ...forwarded, responses }))
  }
}
