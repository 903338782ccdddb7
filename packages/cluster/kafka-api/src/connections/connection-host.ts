import type { RateLimitedLog, World } from '@millrace/base'
import type { TimingWheel } from '../timing-wheel.ts'
import type { Connection } from './connection.ts'
import type { Exchange } from './exchange.ts'
import type { RequestBudget } from './request-budget.ts'
import type { ResponseBudget } from './response-budget.ts'

/** What one connection may use at a time. */
export interface ConnectionLimits {
  readonly maxRequestBytes: number
  /** Requests without a response. While there are that many, the socket is not read. */
  readonly maxPendingRequests: number
  /** Bytes of such requests. A single request may be larger. */
  readonly maxPendingBytes: number
  /** Responses that are not written yet. While there are more, no request is started. */
  readonly maxUnwrittenBytes: number
  /** From the first byte of a frame to the end of its request header. */
  readonly headerTimeoutMs: number
  /** Negative: idle connections stay open. */
  readonly idleTimeoutMs: number
}

/** What the connections of a listener share. */
export interface ConnectionHost {
  readonly world: World
  readonly limits: ConnectionLimits
  readonly requestBudget: RequestBudget
  readonly responseBudget: ResponseBudget
  readonly log: RateLimitedLog
  readonly wheel: TimingWheel
  /** The TLS handshake is complete, if the listener uses TLS. The subject is that of the client's certificate. */
  opened(connection: Connection, certificateSubject: string | undefined): void
  /** Decodes a request and starts to serve it. Throws `DecodeError` when it is malformed. */
  accept(connection: Connection, frame: Uint8Array): void
  /** The response to a request is ready, or the request is done without one. */
  responded(exchange: Exchange): void
  closed(connection: Connection): void
}
