import { type Clock, errorName, type LogFields, type Logger, MillraceError } from '@millrace/base'
import { principalText } from '@millrace/security'
import type { Exchange } from '../connections/exchange.ts'

const MAX_CLIENTS = 10
/** The rate limit for log lines. Logging is synchronous, so a busy client could otherwise slow down the broker. */
const LINES_PER_SECOND = 100

export interface RequestLogDeps {
  readonly clock: Clock
  /** A logger that writes debug lines regardless of the configured log level. */
  readonly log: Logger
  readonly logsAllClients: () => boolean
}

/** Logs finished requests. It never sees their bodies, so it cannot log a record or a secret. */
export class RequestLog {
  private readonly deps: RequestLogDeps
  private readonly clients = new Map<string, { readonly untilUs: number; readonly limit: LineLimit }>()
  private readonly sharedLimit = new LineLimit()

  constructor(deps: RequestLogDeps) {
    this.deps = deps
  }

  /**
   * Logs a client's requests for the next `durationMs`. Throws `MillraceError` if too many clients are being followed.
   */
  follow(clientId: string, durationMs: number): void {
    this.clients.delete(clientId)
    if (durationMs === 0) return
    if (this.followed().length >= MAX_CLIENTS)
      throw new MillraceError('REQUEST_REFUSED', `the requests of ${MAX_CLIENTS} clients are being logged; stop one`)
    this.clients.set(clientId, { untilUs: this.deps.clock.monotonicUs() + durationMs * 1000, limit: new LineLimit() })
    this.deps.log.info({ clientId, durationMs }, 'logging the requests of a client')
  }

  followed(): readonly { readonly clientId: string; readonly remainingMs: number }[] {
    const nowUs = this.deps.clock.monotonicUs()
    this.expire(nowUs)
    return Array.from(this.clients, ([clientId, { untilUs }]) => ({
      clientId,
      remainingMs: Math.ceil((untilUs - nowUs) / 1000),
    }))
  }

  responded(exchange: Exchange): void {
    const logsAll = this.deps.logsAllClients()
    if (!logsAll && this.clients.size === 0) return
    const nowUs = this.deps.clock.monotonicUs()
    this.expire(nowUs)
    const limit = this.clients.get(exchange.clientId ?? '')?.limit ?? (logsAll ? this.sharedLimit : null)
    const suppressed = limit?.take(nowUs) ?? null
    if (suppressed === null) return
    this.deps.log.debug(
      { ...requestFields(exchange, nowUs), ...(suppressed > 0 && { suppressed }) },
      'request completed',
    )
  }

  private expire(nowUs: number): void {
    for (const [clientId, { untilUs }] of this.clients) if (nowUs >= untilUs) this.clients.delete(clientId)
  }
}

class LineLimit {
  private untilUs = 0
  private lines = 0
  private suppressed = 0

  /**
   * Returns null if this line must be suppressed, or else the number of lines suppressed since the last logged line.
   */
  take(nowUs: number): number | null {
    if (nowUs >= this.untilUs) [this.untilUs, this.lines] = [nowUs + 1_000_000, 0]
    const { suppressed } = this
    const isAllowed = ++this.lines <= LINES_PER_SECOND
    this.suppressed = isAllowed ? 0 : suppressed + 1
    return isAllowed ? suppressed : null
  }
}

function requestFields(exchange: Exchange, nowUs: number): LogFields {
  const { api, version, correlationId, clientId, connection, topic, responseBytes, throttleTimeMs } = exchange
  return {
    api: api.name,
    version,
    correlationId,
    clientId,
    principal: principalText(connection.caller.principal),
    remote: connection.remote,
    ...(topic !== null && { topic }),
    error: errorName(exchange.error),
    ms: Math.round(nowUs - exchange.startUs) / 1000,
    responseBytes,
    throttleTimeMs,
  }
}
