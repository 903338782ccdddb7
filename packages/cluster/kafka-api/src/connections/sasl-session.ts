import { ErrorCode, type Timer, type World, detachedText } from '@millrace/base'
import {
  ApiVersionsApi,
  SaslAuthenticateApi,
  type SaslAuthenticateResponse,
  SaslHandshakeApi,
  type SaslHandshakeResponse,
} from '@millrace/protocol'
import type { AuthenticationFailures } from '../authentication/authentication-failures.ts'
import type { Authenticator } from '../authentication/authenticator.ts'
import { NO_AUTH_BYTES, type SaslExchange, type SaslStep } from '../authentication/sasl-exchange.ts'
import type { ScramLogin } from '../authentication/scram-users.ts'
import type { Mechanism } from '../authentication/settings.ts'
import { Exchange, type ClientConnection, type SaslHandler } from './exchange.ts'

/**
 * A client that has not authenticated after this many once-per-second checks is disconnected. Counting checks instead
 * of time keeps a process pause from counting against the client.
 */
const MAX_CHECKS = 30

const KERBEROS = 'Kerberos is not supported: clients can use SCRAM-SHA-512 or OAUTHBEARER instead'

type Accepted = Extract<SaslStep, { kind: 'accepted' }>
type Respond = (response: SaslAuthenticateResponse) => void

interface SaslConnection extends ClientConnection {
  readonly arrivedUs: number
  maxRequestBytes: number
  add(exchange: Exchange): void
}

/** What the SASL sessions of a listener share. */
export interface SaslSessionHost {
  readonly world: World
  readonly authenticator: Authenticator
  readonly authenticationFailures: AuthenticationFailures
}

/**
 * The SASL session of a connection. Before authentication only ApiVersions is served. The client can re-authenticate on
 * the same connection, and must do so before the session expires (KIP-368). The connection is closed when its SCRAM
 * password is changed or removed.
 */
export class SaslSession implements SaslHandler {
  private readonly connection: SaslConnection
  private readonly host: SaslSessionHost
  private checks = 0
  /** The SASL exchange in progress, or null before the handshake and after authentication. */
  private exchange: SaslExchange | null = null
  private mechanism = ''
  /** True after a version 0 handshake, when SASL messages are sent as raw frames without a request header. */
  private rawTokens = false
  private isRefused = false
  private isAuthenticated = false
  private expiresUs = Infinity
  private login: ScramLogin | null = null
  /** The latest authorized request that changes passwords, possibly the one of this session. */
  private passwordChange: Exchange | null = null
  private delay: Timer | null = null

  constructor(connection: SaslConnection, host: SaslSessionHost) {
    this.connection = connection
    this.host = host
    connection.maxRequestBytes = host.authenticator.settings.maxRequestBytes
  }

  /** Whether a request may be served now. Closes the connection of a client that must authenticate first. */
  admits(frame: Uint8Array): boolean {
    if (this.closeIfRevoked() || this.isRefused) return false
    if (this.rawTokens && this.exchange !== null) {
      this.handleRawToken(frame)
      return false
    }
    const apiKey = ((frame[0] as number) << 8) | (frame[1] as number)
    if (apiKey === SaslHandshakeApi.key || apiKey === SaslAuthenticateApi.key) return true
    if (!this.isAuthenticated && apiKey !== ApiVersionsApi.key)
      return this.close('login-missing', 'the client did not authenticate')
    // Serve requests that arrived before the session expired, however long the node has delayed them.
    if (this.connection.arrivedUs <= this.expiresUs) return true
    return this.close('login-expired', 'the SASL session expired, and the client did not re-authenticate')
  }

  /** Ends the session if its password was changed or removed, and returns whether that is so. */
  closeIfRevoked(): boolean {
    const { login, passwordChange } = this
    if (login === null || !this.host.authenticator.isRevoked(login)) return false
    // Administrators who change their own password get the response first. The listener checks again every second.
    if (passwordChange === null || passwordChange.isWritten)
      this.close('login-revoked', `the password of ${login.user} was changed or removed`)
    return true
  }

  changesPasswords(exchange: Exchange): void {
    this.passwordChange = exchange
  }

  /** Disconnects a client that has not authenticated in time. Called every second. */
  checkTimeout(): void {
    if (this.isAuthenticated || this.isRefused || ++this.checks <= MAX_CHECKS) return
    this.close('login-missing', `the client did not authenticate within ${MAX_CHECKS} seconds`)
  }

  /** Called when the connection closes. */
  stop(): void {
    this.delay?.cancel()
  }

  handshake(exchange: Exchange<SaslHandshakeResponse>, name: string): void {
    const { authenticator } = this.host
    const mechanisms = [...authenticator.settings.mechanisms]
    if (this.exchange !== null || (this.isAuthenticated && name !== this.mechanism)) {
      exchange.respond({ errorCode: ErrorCode.ILLEGAL_SASL_STATE, mechanisms })
      return this.closeAfterResponse()
    }
    this.mechanism = name
    this.exchange = authenticator.begin(name)
    if (this.exchange === null) {
      this.report('', name === 'GSSAPI' ? KERBEROS : `this mechanism is not one of ${mechanisms.join(', ')}`)
      exchange.respond({ errorCode: ErrorCode.UNSUPPORTED_SASL_MECHANISM, mechanisms })
      return this.closeAfterResponse()
    }
    this.rawTokens = exchange.version === 0
    exchange.respond({ errorCode: ErrorCode.NONE, mechanisms })
  }

  get isLoggingIn(): boolean {
    return this.exchange !== null && !this.isAuthenticated
  }

  abortLogin(): void {
    this.report('', 'the client sent another request during the SASL exchange')
    this.closeAfterResponse()
  }

  /** Handles a SASL message. Later requests on the connection wait until it has been verified. */
  authenticate(
    request: Exchange<SaslAuthenticateResponse>,
    message: Uint8Array,
    respond: Respond = (response) => request.respond(response),
  ): void {
    if (this.exchange === null) {
      const errorMessage = 'a SaslHandshake request must come first'
      respond({ ...RESPONSE, errorCode: ErrorCode.ILLEGAL_SASL_STATE, errorMessage })
      return this.closeAfterResponse()
    }
    const step = this.exchange.step(message)
    if (!(step instanceof Promise)) return this.handleStep(step, respond)
    request.isWorking = true
    request.hold()
    step.then(
      (later) => this.connection.guard(() => this.handleStep(later, respond)),
      (error: unknown) => this.connection.failed(error),
    )
  }

  private handleStep(step: SaslStep, respond: Respond): void {
    if (step.kind === 'challenge') return respond({ ...RESPONSE, authBytes: step.reply })
    this.exchange = null
    const { name } = this.connection.caller.principal
    if (step.kind === 'refused') this.refuse(step.user, step.reason, respond)
    else if (this.isAuthenticated && step.user !== name)
      this.refuse(
        step.user,
        `the connection is authenticated as ${name}, and re-authentication cannot change the user`,
        respond,
      )
    else this.accept(step, respond)
  }

  private accept({ reply, user, expiresAtMs, login }: Accepted, respond: Respond): void {
    const { connection, host } = this
    const { clock } = host.world
    const sessionMs = host.authenticator.settings.sessionMs.get(this.mechanism as Mechanism) ?? 0
    const lifetimeMs = Math.min(
      sessionMs > 0 ? sessionMs : Infinity,
      expiresAtMs === undefined ? Infinity : Math.max(1, expiresAtMs - clock.wallMs()),
    )
    this.expiresUs = clock.monotonicUs() + lifetimeMs * 1000
    this.isAuthenticated = true
    this.login = login ?? null
    connection.caller = { principal: { type: 'User', name: detachedText(user) }, host: connection.caller.host }
    connection.maxRequestBytes = Infinity
    respond({ ...RESPONSE, authBytes: reply, sessionLifetimeMs: lifetimeMs === Infinity ? 0 : Math.floor(lifetimeMs) })
  }

  /**
   * Rejects the authentication. All failures have the same message and delay, so that the client cannot tell whether
   * the user exists.
   */
  private refuse(user: string, reason: string, respond: Respond): void {
    const { world, authenticator } = this.host
    this.isRefused = true
    this.report(user, reason)
    const errorMessage = `Authentication failed: ${this.mechanism} with invalid credentials`
    this.delay = world.timers.after(authenticator.settings.failureDelayMs * 1000, () => {
      respond({ ...RESPONSE, errorCode: ErrorCode.SASL_AUTHENTICATION_FAILED, errorMessage })
      this.closeAfterResponse()
    })
  }

  private report(user: string, reason: string): void {
    const { host, connection, mechanism } = this
    const { listener } = host.authenticator.settings
    host.authenticationFailures.add({
      listener,
      host: connection.caller.host,
      mechanism: mechanism.slice(0, 50),
      user,
      reason,
    })
  }

  private handleRawToken(frame: Uint8Array): void {
    const { connection } = this
    const header = { ...RAW_HEADER, api: SaslAuthenticateApi }
    const exchange = new Exchange<SaslAuthenticateResponse>(
      connection,
      { header, value: null, refusal: null, bodyEnd: 0 },
      frame,
    )
    connection.add(exchange)
    this.authenticate(exchange, frame, ({ errorCode, authBytes }) => {
      if (errorCode !== ErrorCode.NONE) return connection.close()
      const length = Buffer.alloc(4)
      length.writeInt32BE(authBytes.length)
      exchange.respondParts([length, authBytes])
    })
  }

  private closeAfterResponse(): void {
    this.isRefused = true
    this.host.world.timers.endOfTurn(() => this.connection.close())
  }

  private close(kind: string, reason: string): false {
    this.connection.closeWithWarning(kind, reason)
    return false
  }
}

const RESPONSE: SaslAuthenticateResponse = {
  errorCode: ErrorCode.NONE,
  errorMessage: null,
  authBytes: NO_AUTH_BYTES,
  sessionLifetimeMs: 0,
}

const RAW_HEADER = {
  apiKey: SaslAuthenticateApi.key,
  apiVersion: 0,
  correlationId: 0,
  clientId: null,
  supported: true,
  bodyAt: 0,
}
