import { ErrorCode } from '@millrace/base'
import type { GroupRequest, Reply } from '@millrace/groups'
import { ResponseSize } from '../connections/response-size.ts'
import type { Exchange } from '../connections/exchange.ts'
import { inTurns } from '../connections/turns.ts'
import type { Services } from '../services.ts'

/** A request to the coordinator of one group, and how its outcome becomes a (part of the) response to the client. */
export interface CoordinatorRequest<R, Result> {
  readonly groupId: string
  /** Wait some seconds while the coordinator loads, instead of failing at once. */
  readonly waitsForLoading?: boolean
  /** How much of the request the coordinator keeps. */
  readonly keptBytes?: number
  request(reply: Reply<R>): GroupRequest
  toResponse(response: R): Result
  failed(error: ErrorCode): Result
}

/**
 * Asks the coordinator of one group and responds to the client, now or much later. The coordinator request must not
 * refer to the bytes of the client's request, which are released. When the client disconnects, the coordinator request
 * is dropped, unless an observer needs its result.
 */
export function askCoordinator<R, Response>(
  exchange: Exchange<Response>,
  request: CoordinatorRequest<R, Response>,
  services: Services,
): void {
  askCoordinators(exchange, { requests: [request], respond: ([result]) => result as Response }, services)
}

interface Questions<R, Result, Response> {
  readonly requests: readonly CoordinatorRequest<R, Result>[]
  respond(results: readonly Result[]): Response
  /** The requests change the groups, so each outcome must be in the response, which is then about as long as the request. Default false. */
  readonly areChanges?: boolean
}

/**
 * Asks about several groups, which must be different ones. `respond` gets the results in the order of the requests once all have arrived. The
 * response size is limited: groups beyond it fail with COORDINATOR_LOAD_IN_PROGRESS, on which clients retry them.
 */
export function askCoordinators<R, Result, Response>(
  exchange: Exchange<Response>,
  { respond, ...questions }: Questions<R, Result, Response>,
  services: Services,
): void {
  collectResults(exchange, { ...questions, done: (results) => exchange.respond(respond(results)) }, services)
}

/** The same, for a handler that has more to do before it responds. */
export function collectResults<R, Result, Response>(
  exchange: Exchange<Response>,
  {
    requests,
    done,
    areChanges = false,
  }: Omit<Questions<R, Result, Response>, 'respond'> & { readonly done: (results: readonly Result[]) => void },
  services: Services,
): void {
  const results: Result[] = []
  const cancellations: (() => void)[] = []
  const size = new ResponseSize(services.responseBudget)
  const isLimited = requests.length > 1 && !areChanges
  let missing = requests.length + 1
  const countDown = (): void => {
    if (--missing === 0) done(results)
  }
  // The coordinator calls this in a loop over several clients, so an error here must not reach it.
  const complete = (at: number, result: () => Result): void =>
    exchange.connection.guard(() => {
      results[at] = result()
      countDown()
    })
  const ask = (one: CoordinatorRequest<R, Result>, at: number): void => {
    const tooMuch = (): Result => one.failed(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS)
    if (services.referrals.refers(exchange)) return complete(at, () => one.failed(ErrorCode.NOT_COORDINATOR))
    if (size.isReached) return complete(at, tooMuch)
    const cancel = services.broker.groups.ask<R>({
      groupId: one.groupId,
      waitsForLoading: one.waitsForLoading ?? false,
      keptBytes: one.keptBytes ?? 0,
      request: (reply) => one.request(reply),
      completed: (response) =>
        complete(at, () => {
          const result = one.toResponse(response)
          return !isLimited || size.hasRoomFor(result) ? result : tooMuch()
        }),
      failed: (error) => complete(at, () => one.failed(error)),
    })
    cancellations.push(cancel)
  }
  exchange.releaseRequest()
  if (exchange.onResponse === null)
    exchange.onDisconnect = () => {
      for (const cancel of cancellations) cancel()
    }
  inTurns(exchange, { items: requests, take: ask, done: countDown }, services.broker.world)
}

/** The address of a client as Kafka writes it: `/127.0.0.1`. */
export function clientHost({ connection }: Exchange): string {
  return `/${connection.caller.host}`
}
