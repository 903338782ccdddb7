import { errorMessage, MillraceError, timerMs, jitteredBackoff } from '@millrace/base'
import { isAuthorizationError, type TlsOptions } from '@millrace/client'
import { createAgent, tlsConnectOptions } from '@millrace/http'
import { setTimeout as sleep } from 'node:timers/promises'
import { authorization } from './authorization.ts'
import { isForbidden, isTemporary, RegistryError } from './errors.ts'
import { type RegistryConnection, type RegistryServer, registryServers } from './registry-access.ts'

const PAUSE_MS = { first: 100, max: Infinity, jitter: 1 }
const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'

interface HttpResponse {
  readonly status: number
  readonly text: string
}

/**
 * A client for the registry's HTTP API. After a retriable failure it tries the next URL. When all URLs have failed, it
 * backs off and starts over.
 */
export class RegistryHttp {
  private readonly servers: readonly RegistryServer[]
  private readonly options: RegistryConnection
  /** The server that responded last. */
  private preferred = 0
  /** The TLS options of `fetch`, which all servers share. */
  private tls: Promise<object> | undefined

  constructor(options: RegistryConnection) {
    this.options = options
    this.servers = registryServers(options)
  }

  /**
   * Sends a request. Error messages start with `what`, such as `cannot read schema 7`.
   *
   * `member` names a property that the response body must have. A response without it is assumed to come from a proxy
   * instead of the registry, unless it is a 404 with a registry error code.
   */
  async request<T>(what: string, method: string, path: string, body?: unknown, member?: 'id' | 'schema'): Promise<T> {
    const rounds = 1 + (this.options.retries ?? 3)
    let failure: unknown
    for (let round = 0; round < rounds; round++) {
      if (round > 0) await sleep(jitteredBackoff(PAUSE_MS, round - 1, Math.random))
      for (const [at, server] of this.serversInOrder()) {
        try {
          const response = parseResponse(
            what,
            server,
            await this.attempt(server, what, method, path, body),
            member,
          ) as T
          this.preferred = at
          return response
        } catch (error) {
          if (isAuthorizationError(error) || (error instanceof RegistryError && !isTemporary(error.status))) throw error
          failure = error
        }
      }
    }
    throw failure
  }

  private serversInOrder(): [number, RegistryServer][] {
    const all = [...this.servers.entries()]
    return [...all.slice(this.preferred), ...all.slice(0, this.preferred)]
  }

  private async attempt(
    server: RegistryServer,
    what: string,
    method: string,
    path: string,
    body: unknown,
  ): Promise<HttpResponse> {
    const timeoutMs = this.options.requestTimeoutMs ?? 10_000
    const headers = {
      ...this.options.headers,
      accept: `${MEDIA_TYPE}, application/json`,
      ...(body === undefined ? {} : { 'content-type': MEDIA_TYPE }),
      ...(await authorization(server.auth, what, timeoutMs)),
    }
    const isSecure = server.tls !== undefined && server.base.startsWith('https:')
    const request = {
      ...(isSecure && (await (this.tls ??= tlsInit(server.tls, timerMs(timeoutMs))))),
      method,
      headers,
      signal: AbortSignal.timeout(timerMs(timeoutMs)),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    }
    try {
      const response = await fetch(server.base + path, request)
      return { status: response.status, text: await response.text() }
    } catch (error) {
      throw unreachable(server, what, timeoutMs, error)
    }
  }
}

/**
 * Returns the options that make `fetch` use custom TLS settings: `dispatcher` on Node, and `tls` on Bun. A redirect
 * could show the client certificate to another server, so none is followed.
 */
async function tlsInit(tls: TlsOptions, connectTimeoutMs: number): Promise<object> {
  return { dispatcher: await createAgent({ tls, connectTimeoutMs }), tls: tlsConnectOptions(tls), redirect: 'manual' }
}

function unreachable(server: RegistryServer, what: string, timeoutMs: number, error: unknown): MillraceError {
  if ((error as Error).name === 'TimeoutError')
    return new MillraceError('TIMED_OUT', `${what}: ${server.base} did not respond within ${timeoutMs} ms`, {
      retriable: true,
      fix: 'Check the registry, or raise requestTimeoutMs.',
      cause: error,
    })
  // `fetch` hides the reason, such as ECONNREFUSED, in the cause.
  const cause = (error as Error).cause ?? error
  const why = (cause as { code?: string }).code ?? errorMessage(cause)
  return new MillraceError('UNREACHABLE', `${what}: cannot reach the schema registry at ${server.base}: ${why}`, {
    retriable: true,
    fix: /cert|verify|altname/i.test(why)
      ? 'Pass the CA of the registry in `connection` or `tls.ca`, and use a host name that its certificate has.'
      : 'Check that the registry is running and that `url` is correct.',
    cause: error,
  })
}

function parseResponse(
  what: string,
  server: RegistryServer,
  { status, text }: HttpResponse,
  member: string | undefined,
): unknown {
  const isOk = status >= 200 && status < 300
  let body: unknown
  try {
    body = JSON.parse(text)
  } catch {
    body = undefined
  }
  if (isOk && body !== undefined && (member === undefined || member in Object(body))) return body
  const { message, error_code: code } = (body ?? {}) as { message?: string; error_code?: number }
  const isOfProxy = member !== undefined && status === 404 && code === undefined
  if (isOk || isOfProxy || (message === undefined && !isTemporary(status) && !isForbidden(status)))
    throw new MillraceError('PROTOCOL_VIOLATION', `${what}: ${server.base} is not a schema registry`, {
      retriable: true,
      fix: 'Check `url`: some registries serve this API under a path, such as /apis/ccompat/v6. If it redirects, as from http to https, use the new URL.',
    })
  throw new RegistryError(what, status, code ?? status, message ?? `status ${status}`)
}
