import { hostname } from 'node:os'
import { HTTP_CHALLENGE, isRetriable, type Logger, RateLimitedLog } from '@millrace/base'
import { isAccessError, isAuthorizationError } from '@millrace/client'
import { handleBadUrl, handleUnknownPaths, isFromBrowser, localDomains, originProblem } from '@millrace/http-auth'
import fastify, { type FastifyInstance, type FastifyRequest } from 'fastify'
import { InvalidSchema } from '../languages/language.ts'
import { RestError } from '../subjects/rest-error.ts'
import { addAccess, type RegistryAccess } from './access.ts'
import { addCompatibilityRoutes } from './compatibility-routes.ts'
import { withoutContext } from './context-path.ts'
import type { Requests } from './requests.ts'
import { addSchemaRoutes } from './schema-routes.ts'
import { addServerRoutes, type ServerInfo, type ShownInfo } from './server-routes.ts'
import { addSettingRoutes } from './setting-routes.ts'
import { addSubjectRoutes } from './subject-routes.ts'

/** The request body limit, which fits the largest schema with its quotes and line breaks escaped. */
const MAX_BODY_BYTES = 4 << 20
const REQUEST_MS = 30_000
/** The maximum length of a subject in a URL, with each character escaped. */
const MAX_PARAMETER_CHARACTERS = 10_000

const CONTENT_TYPE = 'application/vnd.schemaregistry.v1+json'
/** The accepted content types. Types that a web page can send without a CORS preflight are deliberately excluded. */
const BODY_TYPES = [CONTENT_TYPE, 'application/vnd.schemaregistry+json', 'application/json', 'application/octet-stream']

const ADVICE = {
  name: 'In a browser, use the IP address or the host name of the registry.',
  origin: 'The schema registry allows only same-origin requests and clients other than browsers.',
}

const CLOCK = { monotonicUs: () => performance.now() * 1000, wallMs: () => Date.now() }

export interface RestServerDeps {
  readonly info: ServerInfo
  readonly log: Logger
  readonly access: RegistryAccess | null
  readonly hasClusterAccess?: ShownInfo['hasClusterAccess']
}

/** Creates the HTTP server that implements Confluent's Schema Registry REST API. */
export function createRestServer(requests: Requests, deps: RestServerDeps): FastifyInstance {
  const { info, log, access, hasClusterAccess } = deps
  const server = fastify({
    bodyLimit: MAX_BODY_BYTES,
    forceCloseConnections: true,
    frameworkErrors: handleBadUrl,
    requestTimeout: REQUEST_MS,
    routerOptions: { ignoreTrailingSlash: true, maxParamLength: MAX_PARAMETER_CHARACTERS },
    rewriteUrl: ({ url = '/' }) => withoutContext(url),
  })
  server.removeAllContentTypeParsers()
  server.addContentTypeParser(BODY_TYPES, { parseAs: 'string' }, (_, body, done) => {
    try {
      done(null, body === '' ? undefined : JSON.parse(body.toString()))
    } catch (error) {
      done(new RestError(400, 400, `The request body is not valid JSON: ${(error as Error).message}`))
    }
  })
  server.addHook('onRequest', async (request, reply) => {
    reply.type(responseType(request)).header('cache-control', 'no-cache, no-store, must-revalidate')
  })
  checkOrigins(server)
  addAccess(server, requests.state, access)
  // Rate-limit the error log, because clients keep retrying during an outage.
  const failures = new RateLimitedLog(log, CLOCK)
  server.setErrorHandler(async (error, request, reply) => {
    const { errorCode, status, message } = toRestError(error)
    if (status >= 500 && !(error instanceof RestError))
      failures.error(String(status), { error, url: request.url }, 'a request to the schema registry failed')
    if (status === 401) reply.header('www-authenticate', HTTP_CHALLENGE)
    if (status === 429) reply.header('retry-after', '1')
    return reply.code(status).type(responseType(request)).send({ error_code: errorCode, message })
  })
  handleUnknownPaths(server)
  addRoutes(server, requests, { ...info, isOpen: access === null, hasClusterAccess })
  return server
}

export function addRoutes(server: FastifyInstance, requests: Requests, info: ShownInfo): void {
  addServerRoutes(server, requests, info)
  addSubjectRoutes(server, requests)
  addSchemaRoutes(server, requests)
  addCompatibilityRoutes(server, requests)
  addSettingRoutes(server, requests)
}

/** Rejects cross-origin and DNS rebinding requests from browsers. Other clients may use any host name. */
function checkOrigins(server: FastifyInstance): void {
  const names = { own: [hostname()], domains: localDomains(), further: [], origin: '', advice: ADVICE }
  server.addHook('onRequest', async ({ headers }) => {
    const problem = isFromBrowser(headers) ? originProblem(headers, names) : null
    if (problem !== null) throw new RestError(403, 403, problem)
  })
}

function responseType({ headers: { accept = '' } }: FastifyRequest): string {
  return accept.includes('application/json') && !accept.includes('schemaregistry') ? 'application/json' : CONTENT_TYPE
}

function toRestError(error: unknown): RestError {
  if (error instanceof RestError) return error
  if (error instanceof InvalidSchema) return new RestError(42201, 422, error.message)
  const { statusCode, message, code } = error as { readonly [name: string]: unknown }
  // Fastify rejects some requests itself, such as one that is too large.
  if (typeof statusCode === 'number') return new RestError(statusCode, statusCode, String(message))
  // The registry itself was denied, so return 503. A 403 would blame the requesting user.
  if (isAuthorizationError(error))
    return new RestError(50003, 503, `The schema registry itself lacks a permission: ${String(message)}`)
  if (isAccessError(error))
    return new RestError(50003, 503, `The schema registry itself cannot authenticate: ${String(message)}`)
  // Return 503 for retriable errors, so that clients retry, perhaps on another instance.
  return code === 'TIMED_OUT' || isRetriable(error)
    ? new RestError(50002, 503, `Operation timed out: ${String(message)}`)
    : new RestError(50001, 500, `Error in the backend data store: ${String(message ?? error)}`)
}
