import { ErrorCode } from '@millrace/base'
import type { GroupRequest, Reply } from '@millrace/groups'
import { whenCoordinatorStarted } from '../connections/coordinator-wait.ts'
import { ResponseSize } from '../connections/response-size.ts'
import { budgetedClient } from '../connections/budgeted-client.ts'
import type { Exchange } from '../connections/exchange.ts'
import { forEachSliced } from '../connections/time-slicing.ts'
import type { HandlerDeps } from '../handler-deps.ts'

/**
 * A request waits if the coordinator of any of its groups is still starting. To limit the cost, only this many of the
 * request's groups are checked.
 */
const MAX_AWAITED_GROUPS = 100

/** A request to one group's coordinator, with the functions that turn its outcome into a client response. */
export interface CoordinatorRequest<R, Result> {
  readonly groupId: string
  /** If true, the request waits a few seconds for the coordinator to finish loading, instead of failing at once. */
  readonly waitsForLoading?: boolean
  /**
   * Set if the request may create a share group. Such a request waits briefly for `__share_group_state` to be created.
   */
  readonly needsShareState?: boolean
  /** The number of bytes from the request that the coordinator retains. */
  readonly retainedBytes?: number
  request(reply: Reply<R>): GroupRequest
  toResponse(response: R): Result
  failed(error: ErrorCode): Result
}

/**
 * Sends a request to one group's coordinator, and responds to the client when the result arrives, which can be much
 * later. The client's request buffer is released meanwhile, so the coordinator request must not refer to it. If the
 * client disconnects, the coordinator request is dropped, unless the audit log (`ChangeObserver`) needs the result.
 */
export function callCoordinator<R, Response>(
  exchange: Exchange<Response>,
  request: CoordinatorRequest<R, Response>,
  deps: HandlerDeps,
): void {
  collectResults(exchange, { requests: [request], done: (results) => exchange.respond(results[0] as Response) }, deps)
}

interface CoordinatorRequests<R, Result, Response> {
  readonly requests: readonly CoordinatorRequest<R, Result>[]
  respond(results: readonly Result[]): Response
  /**
   * Set if the requests modify groups. The response size limit is then lifted, because every outcome must be reported
   * and the response is about as small as the request. Defaults to false.
   */
  readonly areChanges?: boolean
}

/**
 * Sends requests for several distinct groups, and calls `respond` with all results in request order. Groups that exceed
 * the response size limit fail with COORDINATOR_LOAD_IN_PROGRESS, so that clients retry them.
 */
export function callCoordinators<R, Result, Response>(
  exchange: Exchange<Response>,
  { respond, ...requests }: CoordinatorRequests<R, Result, Response>,
  deps: HandlerDeps,
): void {
  collectResults(exchange, { ...requests, done: (results) => exchange.respond(respond(results)) }, deps)
}

/** Like `callCoordinators`, but for a handler that has more to do before it responds. */
export function collectResults<R, Result, Response>(
  exchange: Exchange<Response>,
  {
    requests,
    done,
    areChanges = false,
  }: Omit<CoordinatorRequests<R, Result, Response>, 'respond'> & {
    readonly done: (results: readonly Result[]) => void
  },
  deps: HandlerDeps,
): void {
  const results: Result[] = []
  const cancellations: (() => void)[] = []
  const size = new ResponseSize(deps.responseBudget)
  const isLimited = requests.length > 1 && !areChanges
  let missing = requests.length + 1
  const countDown = (): void => {
    if (--missing === 0) done(results)
  }
  // Guard against exceptions, because the coordinator calls this in a loop that serves several clients.
  const complete = (at: number, result: () => Result): void =>
    exchange.connection.guard(() => {
      results[at] = result()
      countDown()
    })
  const submit = (request: CoordinatorRequest<R, Result>, at: number): void => {
    const overLimit = (): Result => request.failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    if (deps.redirector.redirects(exchange)) return complete(at, () => request.failed(ErrorCode.NOT_COORDINATOR))
    if (size.isReached) return complete(at, overLimit)
    const cancel = deps.broker.groups.submit<R>({
      groupId: request.groupId,
      client: budgetedClient(exchange),
      waitsForLoading: request.waitsForLoading ?? false,
      retainedBytes: request.retainedBytes ?? 0,
      request: (reply) => request.request(reply),
      completed: (response) =>
        complete(at, () => {
          const result = request.toResponse(response)
          return !isLimited || size.tryAdd(result) ? result : overLimit()
        }),
      failed: (error) => complete(at, () => request.failed(error)),
    })
    cancellations.push(cancel)
  }
  exchange.releaseRequest()
  const cancelAll = (): void => {
    for (const cancel of cancellations) cancel()
  }
  if (exchange.onResponse === null) exchange.onDisconnect = cancelAll
  const { groups, world } = deps.broker
  const isStarting = (): boolean =>
    requests
      .slice(0, MAX_AWAITED_GROUPS)
      .some(
        (request) =>
          (request.needsShareState === true && !groups.prepareShareState()) || groups.isStarting(request.groupId),
      )
  const serve = (): void => forEachSliced(exchange, { items: requests, take: submit, done: countDown }, world)
  whenCoordinatorStarted(exchange, { isStarting, serve }, world)
}

/** The address of a client as Kafka writes it: `/127.0.0.1`. */
export function clientHost({ connection }: Exchange): string {
  return `/${connection.caller.host}`
}
