import type { IncomingHttpHeaders } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'
import { HTTP_CHALLENGE, type HttpCredentials, optionText, readHttpCredentials, type TlsSettings } from '@millrace/base'
import type { Authenticator, ListenerSecurity, ScramLogin } from '@millrace/kafka-api'
import { ANONYMOUS, type Authorizer, type Caller, CLUSTER_NAME, Operation, ResourceType } from '@millrace/security'
import type { NodeConfig } from '../node-config.ts'
import { MISSING_AUTHORIZER } from '../security/missing-authorizer.ts'
import {
  firstSecuredListener,
  HTTPS_FIX,
  type ListenerProtection,
  refusesHttpLogin,
} from '../security/node-security.ts'
import { type HttpResponse, problem } from './routes.ts'

const LISTENER = 'HTTP'

/** Whether a path is for probes, which have no credentials and must always get a response. */
export function isProbe(path: string): boolean {
  return path === '/livez' || path === '/readyz' || path === '/needed-nodes'
}

/** The sender of a request, as identified by its connection and headers. */
export interface HttpCaller {
  readonly host: string
  readonly certificateSubject: string | undefined
  readonly headers: IncomingHttpHeaders
  /** The credentials from a login form, which replace the header. Basic authentication allows no `:` in a user name. */
  readonly credentials?: HttpCredentials | undefined
}

/** The security settings of the HTTP endpoint. */
export interface HttpProtection extends ListenerProtection {
  /**
   * Whether requests need a client certificate. The TLS handshake does not enforce this, because health probes must be
   * able to connect without a certificate.
   */
  readonly needsCertificate: boolean
  /** The client listener from which these settings come, if there is a secured one. */
  readonly listenerName?: string | undefined
}

/**
 * Returns the HTTP endpoint's security settings, taken from the first client listener that is not PLAINTEXT. A
 * controller-only node requires a client certificate if inter-node connections use TLS.
 */
export function httpProtection({ security, listeners }: Pick<NodeConfig, 'security' | 'listeners'>): HttpProtection {
  const { peers } = security
  const [listenerName, first] = firstSecuredListener(security) ?? []
  if (first !== undefined) return { ...first, ...forHttp(first.tls), listenerName }
  const certificates = { principalName: (subject: string): string | null => subject }
  if (listeners.length > 0 || peers === null)
    return { protocol: 'PLAINTEXT', ...forHttp(null), login: null, certificates }
  return { protocol: 'SSL', ...forHttp(peers.tls), login: null, certificates }
}

function forHttp(tls: TlsSettings | null): Pick<HttpProtection, 'tls' | 'needsCertificate'> {
  if (tls === null || tls.clientAuth === 'none') return { tls, needsCertificate: false }
  return {
    tls: { ...tls, listener: LISTENER, clientAuth: 'requested' },
    needsCertificate: tls.clientAuth === 'required',
  }
}

/** Whether the endpoint speaks HTTPS. */
export function usesHttps(config: Pick<NodeConfig, 'security' | 'listeners'>): boolean {
  return httpProtection(config).tls !== null
}

/** Why the credentials of a request are rejected. */
export type AuthenticationProblem = 'needs certificate' | 'needs https' | 'needs login' | 'too many failures'

/** The authenticated sender of a request. */
export interface HttpUser extends Caller {
  /** The password that was verified, or null if the cluster cannot revoke the credentials. */
  readonly login: ScramLogin | null
}

/** Authenticates HTTP requests with the certificates and credentials of a Kafka listener. */
export class HttpAuthenticator {
  private readonly security: ListenerSecurity
  private readonly config: Pick<NodeConfig, 'security' | 'properties'>
  private readonly needsCertificate: boolean

  constructor(security: ListenerSecurity, config: Pick<NodeConfig, 'security' | 'listeners' | 'properties'>) {
    this.security = security
    this.config = config
    this.needsCertificate = httpProtection(config).needsCertificate
  }

  /** Whether passwords are checked against credentials in the metadata log, as with SCRAM. */
  get usesStoredCredentials(): boolean {
    return this.security.authenticator?.settings.mechanisms.some((name) => name.startsWith('SCRAM-')) ?? false
  }

  async authenticate(request: HttpCaller): Promise<HttpUser | AuthenticationProblem> {
    const { certificateSubject: subject, host } = request
    // This is no 401, whose challenge would make clients send their password.
    if (refusesHttpLogin(this.config.security, this.config.properties, host)) return 'needs https'
    const named = subject === undefined ? null : this.security.certificates.principalName(subject)
    if (this.needsCertificate && named === null) return 'needs certificate'
    const { authenticator, authenticationFailures } = this.security
    if (authenticator !== null && authenticationFailures.blocks(host)) return 'too many failures'
    if (authenticator === null)
      return { principal: named === null ? ANONYMOUS : { type: 'User', name: named }, host, login: null }
    return (await this.logIn(authenticator, request)) ?? 'needs login'
  }

  /** Returns the authenticated user, or null if the request has no valid credentials. */
  private async logIn(authenticator: Authenticator, request: HttpCaller): Promise<HttpUser | null> {
    const { headers, host } = request
    const credentials =
      request.credentials ??
      readHttpCredentials(headers.authorization, (text) => Buffer.from(text, 'base64').toString())
    if (credentials === null) return null
    const { user, reason, login = null } = await check(authenticator, credentials)
    if (reason === null) return { principal: { type: 'User', name: user }, host, login }
    const mechanism = credentials.scheme === 'other' ? credentials.name : credentials.scheme
    this.security.authenticationFailures.add({ listener: LISTENER, host, mechanism, user, reason })
    await sleep(authenticator.settings.failureDelayMs)
    return null
  }
}

interface NodeAccess {
  /** Whether the node knows the current credentials and ACLs. */
  hasCaughtUp(): boolean
  /** Whether the node serves no clients, because it would ignore the stored ACLs. */
  missesAuthorizer(): boolean
}

/** Authorizes HTTP requests. A caller may read what the same credentials could read through the Kafka listener. */
export class HttpAccess {
  private readonly httpAuthenticator: HttpAuthenticator
  private readonly authorizer: Authorizer | null
  private readonly node: NodeAccess

  constructor(httpAuthenticator: HttpAuthenticator, authorizer: Authorizer | null, node: NodeAccess) {
    this.httpAuthenticator = httpAuthenticator
    this.authorizer = authorizer
    this.node = node
  }

  /** The response to a rejected request; null if the request is allowed. */
  async authorize(path: string, request: HttpCaller): Promise<HttpResponse | null> {
    if (isProbe(path)) return null
    const { httpAuthenticator, authorizer, node } = this
    if (node.missesAuthorizer()) return problem(503, 'AUTHORIZER_MISSING', MISSING_AUTHORIZER)
    const dependsOnMetadata = authorizer !== null || httpAuthenticator.usesStoredCredentials
    if (dependsOnMetadata && !node.hasCaughtUp()) return NOT_CAUGHT_UP
    const caller = await httpAuthenticator.authenticate(request)
    if (typeof caller === 'string') return REFUSALS[caller]
    if (authorizer?.isAllowed(caller, Operation.DESCRIBE, ResourceType.CLUSTER, CLUSTER_NAME) ?? true) return null
    const { name } = caller.principal
    return problem(
      403,
      'CLUSTER_AUTHORIZATION_FAILED',
      `User:${name} is not authorized to describe the cluster. Grant it with: millrace acl add ${optionText('user', name)} --cluster --allow describe`,
    )
  }
}

interface Checked {
  readonly user: string
  /** Why the credentials are rejected; null if they are valid. */
  readonly reason: string | null
  readonly login?: ScramLogin | null
}

async function check(authenticator: Authenticator, credentials: HttpCredentials): Promise<Checked> {
  const { verifyToken } = authenticator.settings
  if (credentials.scheme === 'basic') {
    const { user, password } = credentials
    const valid = await authenticator.checkPassword(user, password)
    return valid === null ? { user, reason: 'unknown user or wrong password' } : { ...valid, user, reason: null }
  }
  if (credentials.scheme !== 'bearer' || verifyToken === null)
    return { user: '', reason: 'the listener does not support this authentication scheme' }
  return verifyToken(credentials.token).then(
    ({ name }) => ({ user: name, reason: null }),
    (error: Error) => ({ user: '', reason: error.message }),
  )
}

const NOT_CAUGHT_UP: HttpResponse = {
  ...problem(
    503,
    'METADATA_NOT_LOADED',
    'This node is starting and does not know the current credentials and ACLs yet. /readyz says what it waits for.',
  ),
  headers: { 'retry-after': '1' },
}

const REFUSALS: Readonly<Record<AuthenticationProblem, HttpResponse>> = {
  'needs certificate': problem(
    403,
    'CERTIFICATE_REQUIRED',
    'This endpoint needs a client certificate, as the Kafka listener does.',
  ),
  'needs https': problem(
    403,
    'HTTPS_REQUIRED',
    `This endpoint accepts no passwords or tokens from other machines without TLS. On the node, ${HTTPS_FIX}.`,
  ),
  // Failed logins are limited because each password check occupies one of the few threads that also do disk I/O.
  'too many failures': {
    ...problem(
      429,
      'TOO_MANY_LOGINS',
      'Too many failed authentication attempts from this address. Try again in a second.',
    ),
    headers: { 'retry-after': '1' },
  },
  'needs login': {
    ...problem(
      401,
      'LOGIN_REQUIRED',
      'Authenticate as a user of the Kafka listener: HTTP Basic with its password, or a bearer token.',
    ),
    headers: { 'www-authenticate': HTTP_CHALLENGE },
  },
}
