import {
  type Agent,
  type IncomingMessage,
  type RequestOptions,
  request as httpRequest,
  Agent as HttpAgent,
} from 'node:http'
import { Agent as HttpsAgent, request as httpsRequest } from 'node:https'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { parseExactJson, timerMs } from '@millrace/base'
import type { Config } from './config.ts'
import { tlsOptions } from './tls.ts'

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

/** The REST API of an Elasticsearch or OpenSearch cluster, through any of its URLs. */
export class SearchServer {
  private readonly urls: readonly URL[]
  private readonly agent: Agent
  private readonly headers: Readonly<Record<string, string>>
  private readonly config: Config
  private readonly signal: AbortSignal
  /** The index of the URL that responded most recently. */
  private current = 0

  /** Aborting `signal` cancels the requests. */
  constructor(config: Config, signal: AbortSignal) {
    this.config = config
    this.signal = signal
    this.urls = parseUrls(config)
    this.headers = authorization(config)
    const options = { keepAlive: true, maxSockets: config['max.in.flight.requests'] }
    const isSecure = this.urls[0]?.protocol === 'https:'
    this.agent = isSecure ? new HttpsAgent({ ...options, ...tlsOptions(config) }) : new HttpAgent(options)
  }

  /** Rejects with a `ClusterBusyError` if no URL can serve this request. `body` is JSON or newline-delimited JSON. */
  async request(method: string, path: string, body?: string): Promise<SearchResponse> {
    const isLines = body?.endsWith('\n') === true
    const type = { 'content-type': isLines ? 'application/x-ndjson' : 'application/json' }
    const isCompressed = body !== undefined && this.config['connection.compression']
    const sent = isCompressed ? await promisify(gzip)(body) : body
    const headers = {
      ...this.headers,
      ...(sent !== undefined && { ...type, 'content-length': Buffer.byteLength(sent) }),
      ...(isCompressed && { 'content-encoding': 'gzip' }),
    }
    const problems: string[] = []
    for (const _ of this.urls) {
      const url = this.urls[this.current % this.urls.length] as URL
      try {
        return await this.send(url, { method, path, headers }, sent)
      } catch (error) {
        if (this.signal.aborted) throw error
        problems.push(`${url.host}: ${(error as Error).message}`)
        this.current++
      }
    }
    throw new ClusterBusyError(problems.join('; '))
  }

  close(): void {
    this.agent.destroy()
  }

  private async send(url: URL, options: RequestOptions, body?: string | Buffer): Promise<SearchResponse> {
    const { signal, agent } = this
    const path = url.pathname.replace(/\/$/, '') + options.path
    const start = url.protocol === 'https:' ? httpsRequest : httpRequest
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      const request = start(url, { ...options, path, agent, signal }, resolve).on('error', reject)
      const limit = (ms: number, what: string): NodeJS.Timeout =>
        setTimeout(() => request.destroy(new Error(`${what} within ${ms} ms`)), timerMs(ms))
      request.on('socket', (socket) => {
        if (!socket.connecting) return
        const late = limit(this.config['connection.timeout.ms'], 'no connection')
        socket.once('connect', () => clearTimeout(late)).once('close', () => clearTimeout(late))
      })
      const silentMs = this.config['read.timeout.ms']
      request.setTimeout(timerMs(silentMs), () => request.destroy(new Error(`no response within ${silentMs} ms`)))
      request.end(body)
    })
    const text = await readBody(response)
    const status = response.statusCode ?? 0
    if (BUSY.has(status)) throw new Error(`status ${status}, ${text.slice(0, 300)}`)
    const result = { status, body: parseJson(text) }
    // A blocked index returns 403 like an authorization error, but the condition is transient.
    if (status === 403 && text.includes('cluster_block_exception')) throw new Error(failureReason(result))
    return result
  }
}

async function readBody(response: IncomingMessage): Promise<string> {
  const parts: Buffer[] = []
  for await (const part of response) parts.push(part as Buffer)
  return Buffer.concat(parts).toString()
}

/** Parses a response body without rounding large numbers. Tolerates other text, because proxies respond with HTML. */
function parseJson(text: string): unknown {
  return parseExactJson(text) ?? text
}

/** The URLs in `connection.url`. Throws if one is invalid. */
export function parseUrls(config: Config): readonly URL[] {
  const urls = config['connection.url'].map((url) => new URL(/^\w+:\/\//.test(url) ? url : `http://${url}`))
  const isSecure = urls.some(({ protocol }) => protocol === 'https:')
  for (const url of urls) if (isSecure) url.protocol = 'https:'
  return urls
}

function authorization(config: Config): Readonly<Record<string, string>> {
  const { 'connection.username': name, 'connection.password': password, 'api.key.value': key } = config
  if (key !== null) return { authorization: `ApiKey ${key}` }
  if (name === null || password === null) return {}
  return { authorization: `Basic ${Buffer.from(`${name}:${password}`).toString('base64')}` }
}

/** Extracts the failure reason from an error response. */
export function failureReason({ status, body }: SearchResponse): string {
  const { error } = (body ?? {}) as { readonly error?: { readonly type?: string; readonly reason?: string } }
  const reason = error?.reason === undefined ? JSON.stringify(body).slice(0, 300) : `${error.type}: ${error.reason}`
  return `status ${status}, ${reason}`
}
