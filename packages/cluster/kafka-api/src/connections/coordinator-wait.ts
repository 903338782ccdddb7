import type { World } from '@millrace/base'
import type { HandlerDeps } from '../handler-deps.ts'
import type { Exchange } from './exchange.ts'

const MAX_WAIT_US = 2_000_000
const POLL_US = 10_000

/**
 * Holds a request briefly while its coordinator starts, because some clients do not retry COORDINATOR_LOAD_IN_PROGRESS.
 * Later requests of the connection wait behind it, which keeps their order and limits the memory that is held.
 */
export function whenCoordinatorStarted(
  exchange: Exchange,
  { isStarting, serve }: { readonly isStarting: () => boolean; readonly serve: () => void },
  { clock, timers }: World,
): void {
  if (!isStarting()) return serve()
  const untilUs = clock.monotonicUs() + MAX_WAIT_US
  const release = exchange.hold()
  const check = (): void => {
    if (exchange.finished) return
    if (clock.monotonicUs() < untilUs && isStarting()) return void timers.after(POLL_US, check)
    release()
    exchange.connection.guard(serve)
  }
  timers.after(POLL_US, check)
}

/** Wraps a handler that may read any shard of a coordinator, so that it waits briefly while that coordinator starts. */
export function afterStartOf<Request, Response>(
  coordinator: 'groups' | 'transactions',
  handler: (exchange: Exchange<Response>, request: Request, deps: HandlerDeps) => void,
): typeof handler {
  return (exchange, request, deps) => {
    const isStarting = (): boolean => deps.broker[coordinator].isStarting(null)
    whenCoordinatorStarted(exchange, { isStarting, serve: () => handler(exchange, request, deps) }, deps.broker.world)
  }
}
