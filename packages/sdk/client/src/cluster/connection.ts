import { type Address, CLIENT_SOFTWARE, ErrorCode, formatAddress, isRetriable, VERSION } from '@millrace/base'
import {
  type Api,
  ApiVersionsApi,
  type ApiVersionsResponse,
  encodeRequest,
  responseCorrelationId,
} from '@millrace/protocol'
import { ClosedError, ConnectionError, ProtocolError, TimeoutError } from '../errors.ts'
import { authenticate } from '../security/authentication.ts'
import { principal } from '../security/principal.ts'
import type { Authenticator } from '../security/sasl.ts'
import type { TlsConnector } from '../security/tls.ts'
import type { Telemetry } from '../telemetry/telemetry.ts'
import type { ClientSocket, ClientWorld } from '../world.ts'
import { ApiVersions } from './api-versions.ts'
import { markDenials } from './denials.ts'
import { FrameAssembler } from './frame-assembler.ts'
import type { InFlightRequest, OutgoingRequest } from './outgoing-request.ts'
import { ResponseDecoder } from './response-decoder.ts'
import { closedEarly, socketError, withOrigin, versionsError } from './socket-errors.ts'
import { Throttle } from './throttle.ts'

export interface ConnectionOptions {
  readonly world: ClientWorld
  readonly clientId: string
  readonly connectTimeoutMs: number
  readonly requestTimeoutMs: number
  /** The connection is closed if a broker announces a larger response. */
  readonly maxFrameBytes: number
  readonly telemetry: Telemetry
  /** The TLS connector, or null for plaintext connections. */
  readonly tls: TlsConnector | null
  /** The SASL authenticator, or null for listeners without SASL. */
  readonly authenticator: Authenticator | null
  readonly authenticationTimeoutMs?: number
  readonly reauthenticationMarginMs?: number
}

/**
 * A request, or a function that builds it for the negotiated version. The function form is for APIs whose fields differ
 * between versions.
 */
export type Versioned<Q> = Q | ((version: number) => Q)

/** How long a healthy broker may take for a request that it serves from memory. */
export const PROMPT_MS = 5_000

/** How the client identifies itself to brokers. */
export const SOFTWARE = { clientSoftwareName: CLIENT_SOFTWARE, clientSoftwareVersion: VERSION }

/**
 * A connection to a broker. It starts with an ApiVersions request and, if needed, SASL authentication. Responses arrive
 * in the order in which the requests were sent.
 */
export class Connection {
  readonly address: Address
  /**
   * Resolves when the API versions are known and the client is authenticated. Rejects with `ConnectionError`,
   * `TimeoutError`, `ProtocolError`, `CertificateError` or `KafkaError`.
   */
  readonly ready: Promise<this>
  /**
   * The timeout of requests that a broker serves from memory. It doubles with each consecutive connection that has
   * timed out, up to `requestTimeoutMs`, so that a broker that is merely slow is eventually reached.
   */
  readonly promptMs: number
  readonly throttle: Throttle
  private readonly socket: ClientSocket
  private readonly options: ConnectionOptions
  /** In-flight requests, in the order in which they were sent. */
  private readonly waiting: InFlightRequest[] = []
  /** Requests that wait for re-authentication to complete; null if none is in progress. */
  private held: OutgoingRequest[] | null = null
  /** When the connection must re-authenticate before its next request. */
  private reauthenticateAt = Number.POSITIVE_INFINITY
  private readonly frames: FrameAssembler
  private readonly decoder: ResponseDecoder
  private versions: ApiVersions
  private correlationId: number
  private connected = false
  /** Settles when the socket is connected, or closed. */
  private readonly connecting = Promise.withResolvers<void>()
  /**
   * The time on the client's clock at which the broker rejected the client. The pool uses it to delay reconnecting,
   * because an immediate retry would be rejected too.
   */
  rejectedAt = Number.NEGATIVE_INFINITY
  /**
   * Whether to send a TCP reset when closing with requests in flight. Without it, those requests could still reach the
   * broker minutes later.
   */
  withdrawsRequests = false
  /** The number of responses received. */
  private responses = 0
  private respondedAt = Number.NEGATIVE_INFINITY
  private failure: Error | null = null
  /** Rejects when the connection fails. */
  private readonly broken = Promise.withResolvers<never>()

  /**
   * Correlation IDs continue from the `previous` connection, as in the Java client and librdkafka. When a Millrace
   * broker is cut off from its cluster and redirects clients to other brokers, it relies on these IDs to tell a
   * reconnecting client from a new one.
   */
  constructor(address: Address, options: ConnectionOptions, previous?: Connection) {
    this.correlationId = previous?.correlationId ?? 0
    const minMs = previous?.failure instanceof TimeoutError ? 2 * previous.promptMs : PROMPT_MS
    this.promptMs = Math.min(Math.max(minMs, options.connectTimeoutMs), options.requestTimeoutMs)
    this.address = address
    this.options = options
    this.throttle = new Throttle(options.world)
    this.versions = new ApiVersions(this.name)
    this.frames = new FrameAssembler(options.maxFrameBytes, (frame) => this.receive(frame))
    this.decoder = new ResponseDecoder(options.world, (error) => this.fail(error))
    this.socket = options.world.connect(address, options.tls, {
      room: () => this.frames.readBuffer(),
      take: (chunk) => this.take(chunk),
      opened: () => this.opened(),
      failed: (error) => this.socketFailed(error),
      closed: () => this.closed(),
    })
    this.broken.promise.catch(() => undefined)
    this.ready = this.start()
    // Prevents an unhandled rejection if no caller waits for `ready`.
    this.ready.catch(() => undefined)
  }

  /** False after a failure or `close`. It never becomes true again. */
  get open(): boolean {
    return this.failure === null
  }

  /** Resolves with the reason when the connection has failed or was closed. */
  get ended(): Promise<Error> {
    return this.broken.promise.catch((error: Error) => error)
  }

  /** Whether the broker would start a request at once, because none is in flight and the client is not throttled. */
  get isIdle(): boolean {
    return this.waiting.length === 0 && this.held === null && this.throttle.endsAt <= this.options.world.now()
  }

  /**
   * Whether the broker has responded within the last `PROMPT_MS`. A connection that has been silent for longer may have
   * been dropped without the client noticing.
   */
  get isFresh(): boolean {
    return this.options.world.now() - this.respondedAt < PROMPT_MS
  }

  /**
   * The highest version of an API that both sides support. Throws `KafkaError` UNSUPPORTED_VERSION if there is none.
   */
  version(api: Api): number {
    const version = this.versions.highest(api)
    if (version === null) throw this.versions.unsupported(api)
    return version
  }

  /** Whether there is a version of an API that both sides support. */
  supports(api: Api): boolean {
    return this.versions.highest(api) !== null
  }

  /** The finalized level of a feature, such as `transaction.version`; 0 if it is disabled. */
  feature(name: string): number {
    return this.versions.feature(name)
  }

  /**
   * Sends a request and resolves with its response. On a timeout, it rejects with `TimeoutError` and closes the
   * connection, because all later responses would be stuck behind the missing one.
   */
  async send<Q, R>(api: Api<Q, R>, request: Versioned<Q>, timeoutMs = this.options.requestTimeoutMs): Promise<R> {
    const version = this.version(api)
    const requested = typeof request === 'function' ? (request as (version: number) => Q)(version) : request
    const response = (await this.sendAs(api, version, requested, { timeoutMs })) as R
    markDenials({ api, request: requested, response, principal: () => principal(this.options) })
    return response
  }

  /**
   * Like `send`, but with a short timeout if the connection is idle. A busy connection gets the normal timeout, because
   * this request may be queued behind a slow one, and a timeout would close the connection and fail both.
   */
  sendPromptly<Q, R>(api: Api<Q, R>, request: Versioned<Q>, timeoutMs?: number): Promise<R> {
    return this.send(api, request, this.isIdle ? timeoutMs : undefined)
  }

  /**
   * Sends a request that gets no response (acks=0). Resolves when the operating system has accepted the bytes. The call
   * can still time out, if the broker stops reading from the socket.
   */
  async sendOnly<Q>(api: Api<Q>, request: Q, timeoutMs = this.options.requestTimeoutMs): Promise<void> {
    this.check()
    const parts = this.encode(api, this.version(api), request)
    const { promise, resolve, reject } = Promise.withResolvers<void>()
    const written = (error?: Error | null): void => {
      if (error) reject(this.failure ?? new ConnectionError(`${this.name}: ${error.message}`))
      else resolve()
    }
    this.transmit({ parts, waiting: null, written })
    await this.withTimeout(
      timeoutMs,
      `${this.name} did not read the ${api.name} request within ${timeoutMs} ms`,
      promise,
    )
  }

  /** Closes the connection. In-flight requests fail with the error. */
  close(error: Error = new ClosedError(`the connection to ${this.name} was closed by this client`)): void {
    this.fail(error)
  }

  private get name(): string {
    return formatAddress(this.address)
  }

  private async start(): Promise<this> {
    try {
      await this.connect()
      await this.requestVersions()
      await this.startAuthentication()
      return this
    } catch (error) {
      if (!isRetriable(error)) this.rejectedAt = this.options.world.now()
      this.fail(error as Error)
      throw error
    }
  }

  private connect(): Promise<void> {
    const { connectTimeoutMs } = this.options
    const problem = `could not connect to ${this.name} within ${connectTimeoutMs} ms`
    return this.withTimeout(connectTimeoutMs, problem, this.connecting.promise)
  }

  /**
   * Awaits the promise for at most `timeoutMs`. On a timeout, fails the whole connection and rejects with
   * `TimeoutError`.
   */
  private async withTimeout<T>(timeoutMs: number, problem: string, promise: Promise<T>): Promise<T> {
    const late = Promise.withResolvers<never>()
    const timer = this.throttle.timeout(timeoutMs, () => {
      this.fail(new TimeoutError(problem))
      late.reject(this.failure)
    })
    try {
      return await Promise.race([promise, late.promise])
    } finally {
      timer.cancel()
    }
  }

  private async requestVersions(): Promise<void> {
    const api = ApiVersionsApi as Api
    const limit = { timeoutMs: this.promptMs }
    let response = (await this.sendAs(api, api.versions[1], SOFTWARE, limit)) as ApiVersionsResponse
    if (response.errorCode === ErrorCode.UNSUPPORTED_VERSION)
      response = (await this.sendAs(api, 0, SOFTWARE, limit)) as ApiVersionsResponse
    if (response.errorCode !== ErrorCode.NONE) throw versionsError(this.name, response.errorCode as ErrorCode)
    this.versions = new ApiVersions(this.name, response)
  }

  private async startAuthentication(): Promise<void> {
    const { authenticator } = this.options
    if (authenticator === null) return
    const send = async <Q, R>(api: Api<Q, R>, request: Q): Promise<R> =>
      (await this.sendAs(api, this.version(api), request, { isSasl: true })) as R
    const { requestTimeoutMs, authenticationTimeoutMs: timeoutMs = requestTimeoutMs, world } = this.options
    const setting = timeoutMs === requestTimeoutMs ? 'requestTimeoutMs' : 'authenticationTimeoutMs'
    const isRenewal = this.held !== null
    const authenticated = authenticate(authenticator, this.address, send, this.options).catch((error) => {
      throw authenticator.rejections.classify(error, { nowMs: world.now(), isRenewal })
    })
    const problem = `authentication to ${this.name} took longer than ${setting} (${timeoutMs} ms)`
    // The timeout also covers the application's password or token callback, which may never return.
    const lifetimeMs = await this.withTimeout(timeoutMs, problem, Promise.race([authenticated, this.broken.promise]))
    this.reauthenticateAt = this.options.world.now() + lifetimeMs
  }

  /**
   * Re-authenticates the connection. Other requests are held meanwhile, because the broker accepts none during a SASL
   * exchange.
   */
  private async reauthenticate(): Promise<void> {
    this.held = []
    this.reauthenticateAt = Number.POSITIVE_INFINITY
    try {
      await this.startAuthentication()
    } catch (error) {
      return this.fail(error as Error)
    }
    const held = this.held
    this.held = null
    for (const outgoing of held) this.transmit(outgoing)
  }

  /** Sends a request, or holds it during re-authentication. SASL requests are never held. */
  private transmit(outgoing: OutgoingRequest, { isSasl = false } = {}): void {
    if (!isSasl && this.held === null && this.options.world.now() >= this.reauthenticateAt) void this.reauthenticate()
    if (!isSasl && this.held !== null) return void this.held.push(outgoing)
    if (outgoing.waiting !== null) this.waiting.push(outgoing.waiting)
    this.write(outgoing.parts, outgoing.written)
  }

  private sendAs(
    api: Api,
    version: number,
    request: unknown,
    { timeoutMs = this.options.requestTimeoutMs, isSasl = false } = {},
  ): Promise<unknown> {
    this.check()
    const parts = this.encode(api, version, request)
    const id = this.correlationId
    return new Promise((resolve, reject) => {
      const timer = this.throttle.timeout(timeoutMs, () =>
        this.fail(new TimeoutError(`${this.name} did not respond to the ${api.name} request within ${timeoutMs} ms`)),
      )
      const waiting: InFlightRequest = { id, api, version, resolve, reject, timer, sentAt: this.options.world.now() }
      this.transmit({ parts, waiting }, { isSasl })
    })
  }

  private check(): void {
    if (this.failure !== null) throw this.failure
  }

  /** Encodes a request with the next correlation id. */
  private encode(api: Api, version: number, request: unknown): Uint8Array[] {
    this.correlationId = (this.correlationId + 1) & 0x7fffffff
    try {
      return encodeRequest(api, version, this.correlationId, this.options.clientId, request)
    } catch (error) {
      throw this.versions.explain(api, error)
    }
  }

  private write(parts: readonly Uint8Array[], done?: (error?: Error | null) => void): void {
    const { counts } = this.options.telemetry
    for (const { length } of parts) counts.bytesSent += length
    this.socket.write(parts, done)
  }

  private opened(): void {
    this.connected = true
    this.options.telemetry.connection({ broker: this.name, state: 'opened', error: null })
    this.connecting.resolve()
  }

  private socketFailed(error: Error): void {
    const hasCertificate = this.options.tls?.hasCertificate === true
    this.fail(socketError(error, { broker: this.name, hasCertificate, wasConnected: this.connected }))
  }

  private closed(): void {
    const isEarly = this.connected && this.responses <= 1 && this.options.authenticator === null
    this.fail(
      isEarly ? closedEarly(this.name) : new ConnectionError(`the connection to ${this.name} was closed by the broker`),
    )
    this.connecting.reject(this.failure)
  }

  private take(chunk: Buffer): void {
    if (this.failure !== null) return
    this.options.telemetry.counts.bytesReceived += chunk.length
    try {
      this.frames.push(chunk)
    } catch (error) {
      this.fail(
        error instanceof ProtocolError
          ? new ProtocolError(`${this.name}: ${error.message}`)
          : new ProtocolError(`${this.name} sent an invalid response: ${String(error)}`),
      )
    }
  }

  /** Matches a response to the oldest in-flight request. Any other correlation ID is a protocol violation. */
  private receive(frame: Uint8Array): void {
    const id = responseCorrelationId(frame)
    const waiting = this.waiting[0]
    if (waiting === undefined || id !== waiting.id)
      throw new ProtocolError(`response to request ${id}, expected ${waiting?.id ?? 'none'}`)
    const value = this.decoder.decode(waiting, frame)
    this.throttle.observe(value)
    this.waiting.shift()
    this.responses++
    this.respondedAt = this.options.world.now()
    waiting.timer.cancel()
    this.report(waiting, null, frame.length)
    waiting.resolve(value)
  }

  private report({ id, api, version, sentAt }: InFlightRequest, error: Error | null, responseBytes = 0): void {
    const durationMs = this.options.world.now() - sentAt
    this.options.telemetry.request({
      broker: this.name,
      api: api.name,
      apiKey: api.key,
      version,
      correlationId: id,
      durationMs,
      responseBytes,
      error,
    })
  }

  private fail(error: Error): void {
    if (this.failure !== null) return
    this.failure = withOrigin(error, { broker: this.name, wasConnected: this.connected })
    this.broken.reject(error)
    this.socket.destroy({ reset: this.withdrawsRequests && this.waiting.length > 0 })
    const isClosed = error instanceof ClosedError
    if (this.connected && !isClosed) this.options.telemetry.connection({ broker: this.name, state: 'lost', error })
    const held = this.held?.splice(0) ?? []
    for (const waiting of [...this.waiting.splice(0), ...held.flatMap((outgoing) => outgoing.waiting ?? [])]) {
      waiting.timer.cancel()
      if (!isClosed) this.report(waiting, error)
      waiting.reject(error)
    }
    for (const { written } of held) written?.(error)
  }
}
