import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { credentialsInUrl, parseExactJson } from '@millrace/base'
import { basicAuthorization, createAgent, type HttpAgent } from '@millrace/http'
import type { Config } from './config.ts'
import { tlsOptions } from './tls.ts'

interface SearchRequest {
  readonly method: string
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | Buffer | undefined
}

export interface SearchResponse {
  readonly status: number
  readonly body: unknown
}

/** The cluster is unavailable or overloaded. The worker retries with backoff. */
export class ClusterBusyError extends Error {
  override readonly name = 'ClusterBusyError'
  readonly retriable = true
}

/** HTTP statuses that indicate a busy or unavailable server, rather than a bad request. */
const BUSY = new Set([408, 429, 500, 502, 503, 504])
const SILENT = new Set(['UND_ERR_HEADERS_TIMEOUT', 'UND_ERR_BODY_TIMEOUT'])

/** The REST API of an Elasticsearch or OpenSearch cluster, through any of its URLs. */
export class SearchServer {
  private readonly urls: readonly URL[]
  private readonly agent: Promise<HttpAgent>
  private readonly config: Config
  private readonly signal: AbortSignal
  /** The index of the URL that responded most recently. */
  private current = 0

  /** Aborting `signal` cancels the requests. */
  constructor(config: Config, signal: AbortSignal) {
    this.config = config
    this.signal = signal
    this.urls = parseUrls(config)
    this.agent = createAgent({
      tls: this.urls[0]?.protocol === 'https:' ? tlsOptions(config) : {},
      signal,
      connections: config['max.in.flight.requests'],
      connectTimeoutMs: config['connection.timeout.ms'],
      headersTimeout: config['read.timeout.ms'],
      bodyTimeout: config['read.timeout.ms'],
    })
  }

  /** Rejects with a `ClusterBusyError` if no URL can serve this request. `body` is JSON or newline-delimited JSON. */
  async request(method: string, path: string, body?: string): Promise<SearchResponse> {
    const isLines = body?.endsWith('\n') === true
    const type = { 'content-type': isLines ? 'application/x-ndjson' : 'application/json' }
    const isCompressed = body !== undefined && this.config['connection.compression']
    const sent = isCompressed ? await promisify(gzip)(body) : body
    const headers = {
      ...(sent !== undefined && type),
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    }
    const problems: string[] = []
    for (const _ of this.urls) {
      const url = this.urls[this.current % this.urls.length] as URL
      try {
        return await this.send(url, { method, path, headers, body: sent })
      } catch (error) {
        if (this.signal.aborted) throw error
        const { code = '', message } = error as NodeJS.ErrnoException
        const reason = SILENT.has(code) ? `no response within ${this.config['read.timeout.ms']} ms` : message || code
        problems.push(`${url.host}: ${reason}`)
        this.current++
      }
    }
    throw new ClusterBusyError(problems.join('; '))
  }

  close(): void {
    void this.agent.then((agent) => agent.destroy())
  }

  private async send(url: URL, { method, path, headers, body }: SearchRequest): Promise<SearchResponse> {
    const agent = await this.agent
    const { statusCode: status, body: response } = await agent.request({
      origin: url.origin,
      method,
      path: url.pathname.replace(/\/$/, '') + path,
      headers: { ...authorization(this.config, url), ...headers },
      body: body ?? null,
      signal: this.signal,
    })
    const text = await response.text()
    if (BUSY.has(status)) throw new Error(`status ${status}, ${text.slice(0, 300)}`)
    const result = { status, body: parseExactJson(text) ?? text }
    // A blocked index returns 403 like an authorization error, but the condition is transient.
    if (status === 403 && text.includes('cluster_block_exception')) throw new Error(failureReason(result))
    return result
  }
}

/** The URLs in `connection.url`. Throws if one is invalid. */
export function parseUrls(config: Config): readonly URL[] {
  const urls = config['connection.url'].map((url) => new URL(/^\w+:\/\//.test(url) ? url : `http://${url}`))
  const isSecure = urls.some(({ protocol }) => protocol === 'https:')
  for (const url of urls) if (isSecure) url.protocol = 'https:'
  return urls
}

function authorization(config: Config, url: URL): Readonly<Record<string, string>> {
  const { 'connection.username': name, 'connection.password': password, 'api.key.value': key } = config
  if (key !== null) return { authorization: `ApiKey ${key}` }
  const login = name === null || password === null ? credentialsInUrl(url) : `${name}:${password}`
  return login === null ? {} : { authorization: basicAuthorization(login) }
}

/** Extracts the failure reason from an error response. */
export function failureReason({ status, body }: SearchResponse): string {
  const { error } = (body ?? {}) as { readonly error?: { readonly type?: string; readonly reason?: string } }
  const reason = error?.reason === undefined ? JSON.stringify(body).slice(0, 300) : `${error.type}: ${error.reason}`
  return `status ${status}, ${reason}`
}
