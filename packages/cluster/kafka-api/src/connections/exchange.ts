import { ErrorCode, totalLength, truncateText } from '@millrace/base'
import {
  encodeResponse,
  type Api,
  type DecodedRequest,
  type SaslAuthenticateResponse,
  type SaslHandshakeResponse,
} from '@millrace/protocol'
import { decode, encodeToBytes } from '@millrace/codec'
import type { Caller } from '@millrace/security'
import { firstError } from '../error-response.ts'
import type { ClientUsage } from '../quotas/client-usage.ts'
import type { ClientTraffic } from '../traffic/counts.ts'
import type { WriteTimes } from '../traffic/write-times.ts'

const NO_BYTES = new Uint8Array(0)
const PRODUCE = 0
/** The maximum length of a client id, in characters. Group members, quotas and logs all retain the id. */
const MAX_CLIENT_ID = 1000
/** A request up to this size counts against the memory budget at its encoded size. `DECODED_FACTOR` is not applied. */
const SMALL_BYTES = 64 * 1024
/**
 * The estimated memory of a decoded request, as a multiple of its encoded size. The estimate assumes lists of small
 * elements. It does not apply to the records in a produce request, which are not decoded.
 */
const DECODED_FACTOR = 8
/** The size of a flexible response header: length, correlation id and an empty tag section. */
const FLEXIBLE_HEADER_BYTES = 9

/** Returns the authorization error for a topic, or NONE if the sender of the request may use the topic. */
export type TopicError = (topic: string) => ErrorCode

/**
 * The restrictions that authorization places on an allowed request. `complete` adjusts the response before it is sent.
 * Its parameter type is `never` so that a function for any response type can be assigned to it.
 */
interface Restriction {
  readonly complete?: (response: never) => unknown
  readonly topicError?: TopicError
}

/** Memory that holds the bytes of a response until they are written. */
export interface ResponseMemory {
  release(): void
}

export function releaseAll(memories: readonly ResponseMemory[]): () => void {
  return () => {
    for (const memory of memories) memory.release()
  }
}

/** Serves the SASL requests of one connection. */
export interface SaslHandler {
  handshake(exchange: Exchange<SaslHandshakeResponse>, mechanism: string): void
  authenticate(exchange: Exchange<SaslAuthenticateResponse>, message: Uint8Array): void
  /** Whether the connection's first SASL exchange has begun, and is not complete. */
  readonly isLoggingIn: boolean
  /** Closes the connection after the responses that are ready, because a request has interrupted the login. */
  abortLogin(): void
  /** Lets the client receive the response to this request, even if the request revokes the client's own password. */
  changesPasswords(exchange: Exchange): void
}

/** A connection as the handlers of its requests see it. */
export interface ClientConnection {
  /** Whether this is a node's internal client, which has no principal. */
  readonly isFromNode: boolean
  readonly remote: string
  /**
   * The principal and host of this connection. Authentication must replace this object instead of modifying it, because
   * authorization results are cached per object.
   */
  caller: Caller
  /** The SASL handler, or null on a listener without SASL. */
  readonly sasl: SaslHandler | null
  /** The software that the client has named (KIP-511). */
  software: 'unnamed' | 'millrace' | 'other'
  /** The client's quota usage; null while there are no quotas. */
  usage: ClientUsage | null
  /** What the client has read and written; null before its first request. */
  traffic: ClientTraffic | null
  /** When a request last started, bytes were last written, or the node last held the client back. */
  readonly lastActiveUs: number
  readonly hasPendingRequests: boolean
  /** Whether the client can still get responses. */
  readonly isOpen: boolean
  /** When the first byte of the request that is starting arrived. */
  readonly requestArrivedUs: number
  /** Runs code on behalf of this client. An error closes this connection and affects no other. */
  guard(run: () => void): void
  /** Runs the next part of a long task as `guard` does, after the other waiting clients have been served. */
  continueLater(run: () => void): void
  /** Delays the response and the later requests, because a state budget has refused this request. */
  delayRefused(exchange: Exchange): void
  /** Does the same if this request has created a share of a state budget faster than the node can bear. */
  delayCreator(exchange: Exchange, share: number): void
  /**
   * Handles an error thrown while serving a request. Malformed input is logged as a warning, and anything else as a
   * bug.
   */
  failed(error: unknown): void
  /**
   * Starts a fetch or offset lookup once the responses of all earlier ones are written. A client then has one large
   * response in memory at a time, and never sees an end offset go back.
   */
  startFetch(exchange: Exchange, start: () => void): void
  /** Schedules the response to be written at the end of this turn, or later if an earlier request is still pending. */
  responseReady(exchange: Exchange): void
  /** Schedules the connection to resume its work at the end of this event loop turn. */
  advanceSoon(): void
  /** Closes the connection and starts no further request. */
  close(): void
  /** Closes the connection and logs the reason. */
  closeWithWarning(kind: string, reason: string): void
  /** Closes the stream and logs the reason. The requests that were fully received are still processed. */
  disconnectWithWarning(kind: string, reason: string): void
}

/**
 * One request and its response. The handler finishes the exchange exactly once: with a response, without a response
 * (acks=0), or by closing the connection. Attempts to respond are ignored once the exchange has finished or the client
 * has disconnected.
 */
export class Exchange<Response = unknown> {
  readonly connection: ClientConnection
  readonly api: Api<unknown, Response>
  readonly version: number
  readonly correlationId: number
  readonly clientId: string | null
  /** The bytes charged to the request budget when the request starts. */
  readonly chargedBytes: number
  /** The memory that the request takes now. */
  retainedBytes: number
  /**
   * The handler sets this flag while it is processing the request and not merely waiting. The flag has two effects:
   *
   * - The request is not dropped if its client disconnects.
   * - The request's memory counts against the request budget, and so can delay other requests.
   */
  isWorking = false
  /** If true, later requests on the connection do not start until this request finishes. */
  isHolding = false
  /** Why the response is delayed: a state budget has refused the request, or its client creates state too fast. */
  delay: 'refused' | 'paced' | null = null
  /** The encoded response; null until there is one, and for a request without a response. */
  parts: readonly Uint8Array[] | null = null
  responseBytes = 0
  finished = false
  /**
   * Called when the client disconnects before the response, so that a waiting request can be dropped. On a hot path,
   * assign no function literal: V8 allocates it in the old generation, where it keeps the request until a full GC.
   */
  onDisconnect: (() => void) | null = null
  /** Called when the client disconnects, even if the request is kept because the node is working on it. */
  onAbandoned: (() => void) | null = null
  /**
   * Called with the handler's response, before the errors for unauthorized items are added. It is called even if the
   * client has disconnected.
   */
  onResponse: ((response: never) => void) | null = null
  /** Returns the authorization error for a topic. Null if the client may use all topics. */
  topicError: TopicError | null = null
  private complete: ((response: never) => unknown) | null = null
  /** The allowed part of the request, if only a part is allowed. */
  private allowedRequest: unknown = null
  /** The memory that holds the response. The connection releases it after writing the response. */
  memory: ResponseMemory | null = null
  /** The quota usage to which this request is charged; null while there are no client quotas. */
  usage: ClientUsage | null = null
  /** The throttle time: the client starts no further request for this long after the response. */
  throttleTimeMs = 0
  /** When the request's first byte was read. It may then have waited for earlier requests. */
  readonly arrivedUs: number
  /** When the request started, or when a fetch stopped waiting for records. */
  startUs: number
  /** The first error code in the response. A handler that calls `respondParts` must set this field itself. */
  error: ErrorCode = ErrorCode.NONE
  /** The first topic that the request produces to or fetches from. Used in log messages. */
  topic: string | null = null
  /** The phase timings of a produce request, or null for other requests. */
  write: WriteTimes | null = null
  private frame: Uint8Array
  private readonly bodyStart: number
  private readonly bodyEnd: number

  constructor(connection: ClientConnection, { header, bodyEnd }: DecodedRequest, frame: Uint8Array) {
    this.connection = connection
    this.arrivedUs = connection.requestArrivedUs
    this.startUs = connection.lastActiveUs
    this.api = header.api as Api<unknown, Response>
    this.version = header.apiVersion
    this.correlationId = header.correlationId
    this.clientId = header.clientId === null ? null : truncateText(header.clientId, MAX_CLIENT_ID)
    this.frame = frame
    this.bodyStart = header.bodyAt
    this.bodyEnd = bodyEnd
    const keepsItsSize = header.apiKey === PRODUCE || frame.length <= SMALL_BYTES
    this.chargedBytes = keepsItsSize ? frame.length : frame.length * DECODED_FACTOR
    this.retainedBytes = this.chargedBytes
  }

  /** The encoded request without its header, and without bytes that follow the request in its frame. */
  get body(): Uint8Array {
    if (this.allowedRequest !== null) return encodeToBytes(this.api.request, this.version, this.allowedRequest)
    return this.frame.subarray(this.bodyStart, this.bodyEnd)
  }

  /**
   * Applies the authorization result. `allowedRequest` is the authorized part of the request, or null if the whole
   * request is authorized.
   */
  restrict({ complete, topicError }: Restriction, allowedRequest: unknown): void {
    this.complete = complete ?? null
    this.topicError = topicError ?? null
    this.allowedRequest = allowedRequest
  }

  /**
   * Lets a handler serve part of a request locally and forward the remainder. `rest` replaces the request. When the
   * response to `rest` arrives, `add` merges the local results into it.
   */
  narrow(rest: unknown, add: (response: Response) => Response): void {
    const { complete } = this
    this.complete = complete === null ? add : (response) => complete(add(response) as never)
    this.allowedRequest = rest
  }

  /**
   * Releases the exchange's reference to the request buffer, and returns the buffer. Call this before a long wait, so
   * that the memory can be freed.
   */
  releaseRequest(): Uint8Array {
    const { frame } = this
    this.frame = NO_BYTES
    return frame
  }

  /** Holds back the connection's later requests until the returned function is called or this request finishes. */
  hold(): () => void {
    this.isHolding = true
    return () => {
      this.isHolding = false
      this.connection.advanceSoon()
    }
  }

  /** Marks the request as waiting for something outside the node, and reduces its memory charge to `retainedBytes`. */
  waitForOthers(retainedBytes: number): void {
    if (this.finished) return
    this.isWorking = false
    this.retainedBytes = retainedBytes
    this.connection.advanceSoon()
  }

  /**
   * Declares that `bytes` of the request are never decoded. They are then charged at their actual size, instead of
   * `DECODED_FACTOR` times that size.
   */
  hasOpaqueBytes(bytes: number): void {
    if (this.chargedBytes > SMALL_BYTES && !this.finished) this.retainedBytes -= bytes * (DECODED_FACTOR - 1)
  }

  respond(response: Response): void {
    this.notifyObserver(response)
    if (this.finished) return
    this.throttle()
    this.encode(response)
  }

  /** Responds with a body that is already encoded in the version of the request. */
  respondBody(body: Uint8Array): void {
    const response = decode(this.api.response, this.version, body)
    this.notifyObserver(response)
    if (this.finished) return
    this.throttle()
    if (this.complete !== null || this.throttleTimeMs > 0) return this.encode(response)
    this.error = firstError(this.api, response)
    const flexible = this.api.flexible !== null && this.version >= this.api.flexible
    const header = Buffer.allocUnsafe(flexible ? FLEXIBLE_HEADER_BYTES : FLEXIBLE_HEADER_BYTES - 1)
    header.writeInt32BE(header.length - 4 + body.length, 0)
    header.writeInt32BE(this.correlationId, 4)
    if (flexible) header[8] = 0
    this.respondParts([header, body])
  }

  /** Responds with a whole frame, its length included. The parts must not change until they are written. */
  respondParts(parts: readonly Uint8Array[]): void {
    if (this.finished) return
    this.parts = parts
    this.responseBytes += totalLength(parts)
    this.finish()
  }

  /** Finishes a request that has no response, namely a produce request with acks=0. */
  finishWithoutResponse(): void {
    if (!this.finished) this.finish()
  }

  /** Called when the response has been handed to the socket. */
  written(): void {
    this.parts = null
  }

  /** Whether the response has been handed to the socket, or never will be. */
  get isWritten(): boolean {
    return this.finished && this.parts === null
  }

  /** Called when the client disconnects before the response is written. */
  disconnected(): void {
    this.parts = null
    this.releaseRequest()
    this.finished = true
    const onDisconnect = this.onDisconnect
    this.onDisconnect = null
    onDisconnect?.()
    this.memory?.release()
  }

  private notifyObserver(response: Response): void {
    const { onResponse } = this
    this.onResponse = null
    onResponse?.(response as never)
  }

  /** Raises the throttle time if the request's processing time exceeds the client's quota. */
  private throttle(): void {
    if (this.usage !== null) this.throttleTimeMs = Math.max(this.throttleTimeMs, this.usage.responded())
  }

  private encode(response: Response): void {
    const { complete, throttleTimeMs } = this
    const whole = complete === null ? response : (complete(response as never) as Response)
    // Produce handlers record their errors themselves, because with acks=0 there is no response to inspect.
    if (this.write === null) this.error = firstError(this.api, whole)
    const throttled = throttleTimeMs === 0 ? whole : { ...whole, throttleTimeMs }
    this.respondParts(encodeResponse(this.api, this.version, this.correlationId, throttled))
  }

  private finish(): void {
    this.finished = true
    this.onDisconnect = null
    // Free the request now, because the response may wait a long time for earlier responses or for the client.
    this.releaseRequest()
    this.complete = this.allowedRequest = null
    this.retainedBytes = 0
    this.connection.responseReady(this)
  }
}
