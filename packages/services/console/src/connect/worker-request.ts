import { request as requestHttp } from 'node:http'
import { request as requestHttps } from 'node:https'
import { isIP } from 'node:net'
import { MillraceError } from '@millrace/base'
import type { WorkerAddress } from './worker-addresses.ts'

const TIMEOUT_MS = 5_000
const MAX_BYTES = 8 << 20
const MAX_MESSAGE = 300

export interface WorkerRequest {
  readonly method?: 'GET' | 'POST' | 'PUT'
  /** The request path, such as `/connectors/orders/status`. */
  readonly path: string
  readonly timeoutMs?: number
}

/**
 * Calls the REST API of a worker. Resolves with the JSON response, or null if it is empty. Does not follow redirects.
 * Rejects with `MillraceError` if the worker does not respond, or rejects the request.
 */
export function requestWorker(address: WorkerAddress, workerRequest: WorkerRequest): Promise<unknown> {
  const { url, host, login } = address
  const { method = 'GET', path, timeoutMs = TIMEOUT_MS } = workerRequest
  const name = url.hostname.replace(/^\[|\]$/g, '')
  const isSecure = url.protocol === 'https:'
  const options = {
    method,
    host: host ?? name,
    port: url.port === '' ? (isSecure ? 443 : 80) : Number(url.port),
    path: `${url.pathname.replace(/\/$/, '')}${path}`,
    headers: { host: url.host, accept: 'application/json' },
    signal: AbortSignal.timeout(timeoutMs),
    agent: false,
    ...(login !== null && { auth: login }),
    ...(isSecure && isIP(name) === 0 && { servername: name }),
  }
  return new Promise((resolve, reject) => {
    const fail = (error: Error): void => reject(unreachableError(url, error, timeoutMs))
    const asked = (isSecure ? requestHttps : requestHttp)(options, (answer) => {
      const chunks: Buffer[] = []
      let size = 0
      answer.on('data', (chunk: Buffer) => {
        chunks.push(chunk)
        size += chunk.length
        if (size > MAX_BYTES) asked.destroy(new Error(`its response is larger than ${MAX_BYTES >> 20} MB`))
      })
      answer.on('error', fail)
      answer.on('end', () => {
        try {
          resolve(parseResponse(url, answer.statusCode ?? 0, Buffer.concat(chunks).toString()))
        } catch (error) {
          reject(error)
        }
      })
    })
    asked.on('error', fail)
    asked.end()
  })
}

function parseResponse(url: URL, status: number, text: string): unknown {
  if (status === 401 || status === 403)
    throw new MillraceError('REQUEST_REFUSED', `The worker at ${url.origin} requires authentication.`, {
      fix: 'Include a user name and password in the worker URL.',
    })
  let content: unknown = null
  try {
    if (text !== '') content = JSON.parse(text) as unknown
  } catch {
    if (status < 300)
      throw new MillraceError('REQUEST_REFUSED', `${url.origin} does not respond like a Kafka Connect worker.`)
  }
  if (status >= 200 && status < 300) return content
  const { message } = (content ?? {}) as { readonly message?: unknown }
  const why = typeof message === 'string' ? message.slice(0, MAX_MESSAGE) : `status ${status}`
  throw new MillraceError('REQUEST_REFUSED', `The worker at ${url.origin} rejected the request: ${why}`)
}

function unreachableError({ origin }: URL, cause: Error, timeoutMs: number): MillraceError {
  const why =
    cause.name === 'TimeoutError' || cause.name === 'AbortError'
      ? `within ${timeoutMs / 1_000} s`
      : `(${cause.message})`
  return new MillraceError('UNREACHABLE', `The worker at ${origin} does not respond ${why}.`, {
    cause,
    retriable: true,
  })
}
