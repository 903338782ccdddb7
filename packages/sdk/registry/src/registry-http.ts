import { credentialsInUrl, MillraceError, timerMs, jitteredBackoff } from '@millrace/base'
import type { TlsOptions } from '@millrace/client'
import { setTimeout as sleep } from 'node:timers/promises'
import { isForbidden, isTemporary, reason, RegistryError } from './errors.ts'
import { type HttpResponse, httpRequest } from './http-request.ts'

/** A user name and password, or a token, which a function can supply for each request. */
export type RegistryAuth =
  | { readonly username: string; readonly password: string }
  | { readonly token: string | (() => string | Promise<string>) }

export interface ConnectionOptions {
  /** The URL of the registry, or several URLs of one cluster, which are tried in turn. They may include a path, a user and a password. */
  readonly url: string | readonly string[]
  readonly auth?: RegistryAuth
  /** The trusted CAs and the client certificate for HTTPS, as for `createClient`. Default: Node's default CAs. */
  readonly tls?: TlsOptions
  /** Additional headers of each request. */
  readonly headers?: Readonly<Record<string, string>>
  /** The timeout of a request, and of the function that fetches its token. Default 10 s. */
  readonly requestTimeoutMs?: number
  /** How many times all URLs are retried after a retriable failure. Default 3. */
  readonly retries?: number
}

interface Server {
  readonly base: string
  readonly auth: string | null
}

const PAUSE_MS = { first: 100, max: Infinity, jitter: 1 }
const MEDIA_TYPE = 'application/vnd.schemaregistry.v1+json'

/** The registry's HTTP API. After a retriable failure the next URL is tried, with a backoff after the last one. */
export class RegistryHttp {
  private readonly servers: readonly Server[]
  private readonly options: ConnectionOptions
  /** The server that responded last. */
  private preferred = 0

  constructor(options: ConnectionOptions) {
    this.options = options
    const urls = typeof options.url === 'string' ? options.url.split(',') : options.url
    this.servers = urls.map((url) => parseServer(url.trim()))
  }

  /**
   * `what` is the prefix of an error message, such as `cannot read schema 7`. With `member`, only a response from the registry itself is trusted, not one from a proxy:
   * a response with this member, or a 404 with an error code.
   */
  async request<T>(what: string, method: string, path: string, body?: unknown, member?: 'id' | 'schema'): Promise<T> {
    const rounds = 1 + (this.options.retries ?? 3)
    let failure: unknown
    for (let round = 0; round < rounds; round++) {
      if (round > 0) await sleep(jitteredBackoff(PAUSE_MS, round - 1, Math.random))
      for (const [at, server] of this.inTurn()) {
        try {
          const response = parsed(what, server, await this.attempt(server, what, method, path, body), member) as T
          this.preferred = at
          return response
        } catch (error) {
          if (error instanceof RegistryError && !isTemporary(error.status)) throw error
          failure = error
        }
      }
    }
    throw failure
  }

  private inTurn(): [number, Server][] {
    const all = [...this.servers.entries()]
    return [...all.slice(this.preferred), ...all.slice(0, this.preferred)]
  }

  private async attempt(
    server: Server,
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
      ...(await this.authorization(server, what, timeoutMs)),
    }
    const request = {
      method,
      headers,
      signal: AbortSignal.timeout(timerMs(timeoutMs)),
      ...(body === undefined ? {} : { body: JSON.stringify(body) }),
    }
    return httpRequest(server.base + path, request, this.options.tls).catch((error: unknown) => {
      throw unreachable(server, what, timeoutMs, error)
    })
  }

  private async authorization(server: Server, what: string, timeoutMs: number): Promise<Record<string, string>> {
    const { auth } = this.options
    if (auth === undefined) return server.auth === null ? {} : { authorization: server.auth }
    if ('username' in auth) return { authorization: basic(`${auth.username}:${auth.password}`) }
    const { token } = auth
    return { authorization: `Bearer ${typeof token === 'string' ? token : await tokenInTime(token, what, timeoutMs)}` }
  }
}

/** All callers that need a schema share one request, so a token that never arrives would block them forever. */
async function tokenInTime(token: () => string | Promise<string>, what: string, timeoutMs: number): Promise<string> {
  const late = Promise.withResolvers<never>()
  const timer = setTimeout(() => {
    const problem = `${what}: the function auth.token did not return within ${timeoutMs} ms`
    const fix = 'Check where it fetches the token, or raise requestTimeoutMs.'
    late.reject(new MillraceError('TIMED_OUT', problem, { retriable: true, fix }))
  }, timerMs(timeoutMs))
  try {
    return await Promise.race([token(), late.promise])
  } finally {
    clearTimeout(timer)
  }
}

function parseServer(text: string): Server {
  const url = URL.parse(text)
  if (url === null || !/^https?:$/.test(url.protocol))
    throw new MillraceError('CONFIG_INVALID', `schemaRegistry: url ${JSON.stringify(text)} is not an HTTP URL`, {
      fix: 'Write it as http://127.0.0.1:8081.',
    })
  const credentials = credentialsInUrl(url)
  return {
    base: `${url.protocol}//${url.host}${url.pathname.replace(/\/+$/, '')}`,
    auth: credentials === null ? null : basic(credentials),
  }
}

function basic(credentials: string): string {
  return `Basic ${Buffer.from(credentials).toString('base64')}`
}

function unreachable(server: Server, what: string, timeoutMs: number, error: unknown): MillraceError {
  if ((error as Error).name === 'TimeoutError')
    return new MillraceError('TIMED_OUT', `${what}: ${server.base} did not respond within ${timeoutMs} ms`, {
      retriable: true,
      fix: 'Check the registry, or raise requestTimeoutMs.',
      cause: error,
    })
  // `fetch` hides the reason, such as ECONNREFUSED, in the cause.
  const cause = (error as Error).cause
  const why = cause === undefined ? reason(error) : ((cause as { code?: string }).code ?? reason(cause))
  return new MillraceError('UNREACHABLE', `${what}: cannot reach the schema registry at ${server.base}: ${why}`, {
    retriable: true,
    fix: 'Check that the registry is running and that `url` is correct.',
    cause: error,
  })
}

function parsed(what: string, server: Server, { status, text }: HttpResponse, member: string | undefined): unknown {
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
