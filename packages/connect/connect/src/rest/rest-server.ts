import fastify, { type FastifyInstance, type FastifyReply, type FastifyRequest } from 'fastify'
import { hostname } from 'node:os'
import { exposesSecrets, formatAddress, HTTP_CHALLENGE, MillraceError } from '@millrace/base'
import { KafkaError } from '@millrace/client'
import {
  handleBadUrl,
  handleUnknownPaths,
  type ClusterAuthenticator,
  type KnownNames,
  localDomains,
  originProblem,
} from '@millrace/http-auth'
import { parseExactly } from '../converters/long-numbers.ts'
import { anyJson, decodeValue } from '../converters/json-values.ts'
import type { RestWorker } from './rest-worker.ts'
import { addConnectorRoutes } from './connector-routes.ts'
import { addLoggerRoutes } from './logger-routes.ts'
import { addOffsetRoutes } from './offset-routes.ts'
import { addPluginRoutes } from './plugin-routes.ts'
import { RestError } from './rest-error.ts'
import { addVerifyRoutes } from './verify-routes.ts'
import { addWorkerRoutes } from './worker-routes.ts'
import type { RouteDeps, Handler } from './route-deps.ts'

/** Marks a request that another worker has forwarded, to prevent forwarding loops. */
const FORWARDED = 'x-millrace-forwarded'
const MAX_BODY_BYTES = 16 << 20
/**
 * The time limit for receiving a request. The 408 response can take up to 30 s longer. By default, Fastify would wait
 * forever.
 */
const REQUEST_MS = 30_000
const FORWARD_TIMEOUT_MS = 90_000
const LEADER_TIMEOUT_MS = 30_000

const ADVICE = {
  name: 'If clients use this hostname, add it to rest.allowed.hosts of the workers.',
  origin: 'To allow this origin, set access.control.allow.origin of the workers.',
}

/**
 * Kafka Connect's REST API. Every worker accepts all requests, and forwards them to the leader or a task's owner if
 * necessary.
 */
export class RestServer {
  private readonly worker: RestWorker
  private readonly authenticator: ClusterAuthenticator | null
  private readonly domains = localDomains()
  private readonly listeners: readonly Listener[]
  private readonly servers: readonly FastifyInstance[]

  /** Without `authenticator` there is no authentication: anyone who reaches the worker may use it. */
  constructor(worker: RestWorker, authenticator: ClusterAuthenticator | null) {
    this.worker = worker
    this.authenticator = authenticator
    this.listeners = configuredListeners(worker.config)
    for (const { address } of this.listeners) checkExposure(address, worker.config)
    this.servers = this.listeners.map(({ routes }) => this.create(routes))
  }

  /** Starts listening, and resolves with the URL to advertise to other workers. */
  async listen(): Promise<string> {
    const { 'rest.advertised.host.name': name, 'rest.advertised.port': port } = this.worker.config
    const addresses = this.listeners.map(({ address }) => parseAddress(address))
    const bound = await Promise.all(
      this.servers.map(async (server, at) => {
        const { host, port: wanted } = addresses[at] as ReturnType<typeof parseAddress>
        await server.listen({ host, port: wanted }).catch((error: NodeJS.ErrnoException) => {
          throw error.code === 'EADDRINUSE' ? portInUseError(host, wanted, error) : error
        })
        const [address] = server.addresses()
        return typeof address === 'object' ? address.port : wanted
      }),
    )
    const host = name ?? advertisedHost(addresses[0]?.host ?? '127.0.0.1')
    return `http://${formatAddress({ host, port: port ?? bound[0] ?? 0 })}`
  }

  private async authenticate({ headers, url }: FastifyRequest, reply: FastifyReply): Promise<void> {
    if (isProbe(url) || this.authenticator === null) return
    const login = await this.authenticator.check(headers.authorization)
    if ('user' in login) {
      if (this.worker.config['rest.users'].includes(login.user)) return
      throw new RestError(403, 'This user is not in rest.users of the workers.')
    }
    if (login.problem === 'busy')
      throw new RestError(503, 'Too many concurrent authentication attempts. Retry in a second.')
    reply.header('www-authenticate', HTTP_CHALLENGE)
    throw new RestError(401, 'Authenticate as a user of the cluster: HTTP Basic with its password, or a bearer token.')
  }

  private get knownNames(): KnownNames {
    const { config } = this.worker
    const hosts = this.listeners.map(({ address }) => parseAddress(address).host)
    return {
      own: [...hosts, hostname(), config['rest.advertised.host.name'] ?? ''],
      domains: this.domains,
      further: config['rest.allowed.hosts'],
      origin: config['access.control.allow.origin'],
      advice: ADVICE,
    }
  }

  async close(): Promise<void> {
    await Promise.all(this.servers.map((server) => server.close()))
  }

  /** Asks the leader to reconfigure the tasks of a connector. */
  requestPlan(connector: string): void {
    const { assignments, configs, log } = this.worker
    if (assignments.isLeader) return this.worker.plan(connector)
    // Reach the leader by writing a restart request to the config topic. Calling its REST API is not an option, because
    // workers have no REST credentials of their own.
    configs
      .requestRestart({ connector, includeTasks: false, onlyFailed: false })
      .catch((error: unknown) =>
        log.warn({ connector, error }, 'cannot request a task reconfiguration from the leader'),
      )
  }

  /** Wraps a handler so that it runs on the leader, the only worker that may change connectors. */
  onLeader(handler: Handler): Handler {
    return async (request, reply) => {
      const { assignments } = this.worker
      // During a rebalance there may briefly be no leader.
      await assignments.waitForLeader(LEADER_TIMEOUT_MS)
      return assignments.isLeader ? handler(request, reply) : this.forward(assignments.leaderUrl, request, reply)
    }
  }

  /** Forwards a request to another worker, and relays its response. */
  async forward(url: string | null, request: FastifyRequest, reply: FastifyReply): Promise<unknown> {
    if (url === null || request.headers[FORWARDED] !== undefined) throw busyError()
    const { method, url: path, body, headers } = request
    const { authorization } = headers
    const response = await fetch(url + path, {
      method,
      headers: {
        [FORWARDED]: 'true',
        ...(authorization !== undefined && { authorization }),
        ...(body !== undefined && { 'content-type': 'application/json' }),
      },
      signal: AbortSignal.timeout(FORWARD_TIMEOUT_MS),
      ...(body !== undefined && { body: anyJson(body) }),
    }).catch((error: unknown) => {
      throw new RestError(500, `The request could not be forwarded to another worker: ${(error as Error).message}`)
    })
    const location = response.headers.get('location')
    if (location !== null) reply.header('location', location)
    const text = await response.text()
    // Catch up with the config topic, so that this worker's next response reflects the change.
    if (method !== 'GET' && response.ok) await this.worker.configs.topic.readToEnd().catch(() => undefined)
    reply.code(response.status)
    return text === '' ? reply.send() : reply.type('application/json').send(text)
  }

  private create(routes: Listener['routes']): FastifyInstance {
    const server = fastify({
      bodyLimit: MAX_BODY_BYTES,
      forceCloseConnections: true,
      frameworkErrors: handleBadUrl,
      requestTimeout: REQUEST_MS,
      // Allow a trailing slash, because Debezium's tutorial posts to /connectors/.
      routerOptions: { ignoreTrailingSlash: true },
    })
    server.addHook('onRequest', async ({ headers, url }) => {
      const problem = isProbe(url) ? null : originProblem(headers, this.knownNames)
      if (problem !== null) throw new RestError(403, problem)
    })
    if (this.authenticator !== null) server.addHook('onRequest', (request, reply) => this.authenticate(request, reply))
    const { 'access.control.allow.origin': origin, 'access.control.allow.methods': methods } = this.worker.config
    if (origin !== '')
      server.addHook('onRequest', async (_, reply) => {
        reply.header('access-control-allow-origin', origin)
        if (methods !== '') reply.header('access-control-allow-methods', methods)
      })
    server.addHook('onRequest', async () => {
      if (!this.worker.isReady) throw new RestError(503, 'The worker is still starting')
    })
    // Accept an empty JSON body, which some tools send. Parse numbers exactly, because offsets can exceed JavaScript's
    // safe range.
    server.addContentTypeParser('application/json', { parseAs: 'string' }, (_, body, done) => {
      try {
        done(null, body === '' ? undefined : decodeValue(null, parseExactly(body.toString())))
      } catch (error) {
        done(new RestError(400, `The body of the request is not JSON: ${(error as Error).message}`))
      }
    })
    server.setErrorHandler(async (error, _, reply) => {
      const { status, message } = toErrorResponse(error)
      if (status >= 500) this.worker.log.error({ error }, 'request to the REST API failed')
      return reply.code(status).send({ error_code: status, message: this.worker.secrets.redact(message) })
    })
    handleUnknownPaths(server)
    const deps = { server, worker: this.worker, rest: this }
    for (const add of routes) add(deps)
    return server
  }
}

/** A listener of the REST API, and the requests that it serves. */
interface Listener {
  readonly address: string
  readonly routes: readonly ((deps: RouteDeps) => void)[]
}

const ROUTES = [addWorkerRoutes, addPluginRoutes, addConnectorRoutes, addOffsetRoutes, addVerifyRoutes]

/**
 * Returns the configured listeners. As in Kafka Connect, if `admin.listeners` is set, only those listeners serve log
 * levels.
 */
function configuredListeners({ listeners, 'admin.listeners': admin }: RestWorker['config']): readonly Listener[] {
  const own = listeners.map((address) => {
    const hasLevels = admin === null || admin.includes(address)
    return { address, routes: hasLevels ? [...ROUTES, addLoggerRoutes] : ROUTES }
  })
  const others = (admin ?? []).filter((address) => !listeners.includes(address))
  return [...own, ...others.map((address) => ({ address, routes: [addLoggerRoutes] }))]
}

/** Throws if a listener would give the network the worker's rights, or take passwords from it without TLS. */
function checkExposure(address: string, config: RestWorker['config']): void {
  if (!exposesSecrets({ hasTls: false, host: parseAddress(address).host })) return
  const hasUsers = config['rest.users'].length > 0
  if (hasUsers && !config['rest.allow.http'])
    throw new MillraceError('CONFIG_INVALID', `Passwords would reach the REST API on ${address} without TLS.`, {
      fix: 'Listen on 127.0.0.1. Behind a proxy that terminates HTTPS, set rest.allow.http=true.',
    })
  if (!hasUsers && !config['rest.anonymous'])
    throw new MillraceError(
      'CONFIG_INVALID',
      `Anyone who reaches the REST API on ${address} could read the worker's topics, files and passwords.`,
      { fix: 'Set rest.users, or listen on 127.0.0.1. On a trusted network, set rest.anonymous=true.' },
    )
}

/** Whether a request is a health probe. Probes have no credentials, and load balancers send them with any hostname. */
function isProbe(url: string): boolean {
  return /^\/health\/?(?:\?|$)/.test(url)
}

function toErrorResponse(error: unknown): { readonly status: number; readonly message: string } {
  if (error instanceof RestError) return error
  const { statusCode, message } = error as { readonly statusCode?: number; readonly message?: string }
  // CONFIG_INVALID means that the configuration references a missing secret, which is a client error.
  if (error instanceof MillraceError && error.code === 'CONFIG_INVALID') return { status: 400, message: error.message }
  if (error instanceof KafkaError || error instanceof MillraceError) return { status: 500, message: error.message }
  return { status: statusCode ?? 500, message: message ?? String(error) }
}

function busyError(): RestError {
  // Programs match on the words "conflicting operation" and "rebalance".
  return new RestError(409, 'A conflicting operation, such as a rebalance, is under way. Retry the request.')
}

function parseAddress(address: string): { readonly host: string; readonly port: number } {
  const [, scheme = 'http', host = '', port = '8083'] =
    /^(?:(\w+):\/\/)?(?:\[?([^\]/]*?)\]?)?(?::(\d+))?\/?$/.exec(address) ?? []
  if (scheme.toLowerCase() !== 'http')
    throw new MillraceError('CONFIG_INVALID', `The listener ${address} cannot be served, only http.`, {
      fix: 'Put a TLS-terminating proxy in front of the worker.',
    })
  return { host: host === '' ? '::' : host, port: Number(port) }
}

/** Returns the hostname instead of a wildcard address such as 0.0.0.0, which other workers cannot connect to. */
function advertisedHost(host: string): string {
  return host === '::' || host === '0.0.0.0' ? hostname() : host
}

function portInUseError(host: string, port: number, cause: unknown): MillraceError {
  return new MillraceError(
    'PORT_TAKEN',
    `The REST API cannot listen on ${formatAddress({ host, port })}, because the port is in use.`,
    {
      cause,
      fix: 'Stop the other process, or choose another port with listeners=http://127.0.0.1:PORT.',
    },
  )
}
