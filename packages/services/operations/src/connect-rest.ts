import { credentialsInUrl, errorMessage, MillraceError } from '@millrace/base'
import { type HttpRequest, httpRequest, type HttpResponse } from '@millrace/http'

const TIMEOUT_MS = 90_000

/** How to reach the REST API of a Connect worker. */
export interface WorkerAccess extends Pick<HttpRequest, 'host' | 'maxBytes'> {
  /** The URL, optionally with `USER:PASSWORD@`. Error messages show only its origin. */
  readonly url: URL
  /** Returns the Authorization header, or null. Called only if the worker demands one, and the URL has none. */
  readonly authorize?: () => Promise<string | null>
  /** What to do about each kind of failure, in the terms of the calling program. */
  readonly fixes?: Readonly<Partial<Record<'unreachable' | 'notAWorker' | number, string>>>
}

export interface WorkerRequest {
  readonly method?: string
  /** The path and query, such as `/connectors/orders/status`. */
  readonly path: string
  readonly body?: object
  /** The limit for the whole exchange. Default: 90 s. */
  readonly timeoutMs?: number
}

/**
 * Calls the REST API of a worker, and resolves with the JSON response, or null if it has no content. Rejects with
 * `MillraceError`: REQUEST_REFUSED with the worker's message, or UNREACHABLE if no worker responds.
 */
export async function callWorker(access: WorkerAccess, request: WorkerRequest): Promise<unknown> {
  const { method = 'GET', timeoutMs = TIMEOUT_MS } = request
  const signal = AbortSignal.timeout(timeoutMs)
  try {
    const response = await streamFromWorker(access, request, signal)
    const json = await readJson(access, response)
    if (json === null && method === 'GET' && response.statusCode !== 204) throw notAWorker(access, response)
    return json
  } catch (error) {
    throw signal.aborted ? unreachable(access, error, `it does not respond within ${timeoutMs / 1_000} s`) : error
  }
}

/** Like `callWorker`, but resolves with a successful response whose body is still unread, and has no timeout. */
export async function streamFromWorker(
  access: WorkerAccess,
  request: WorkerRequest,
  signal: AbortSignal,
): Promise<HttpResponse> {
  const url = new URL(access.url.href.replace(/\/*(?:[?#].*)?$/, '') + request.path)
  const send = (authorization: string | null): Promise<HttpResponse> =>
    httpRequest(url, { ...access, ...request, authorization, signal }).catch((error: unknown) => {
      throw unreachable(access, error)
    })
  let response = await send(null)
  if (response.statusCode === 401 && credentialsInUrl(url) === null && access.authorize !== undefined) {
    await response.body.dump()
    const authorization = await access.authorize()
    if (authorization === null) throw refusal(access, 401, null)
    response = await send(authorization)
  }
  const { statusCode, headers } = response
  if (statusCode < 300 && !String(headers['content-type']).startsWith('text/html')) return response
  throw refusal(access, statusCode, await readJson(access, response))
}

async function readJson(access: WorkerAccess, response: HttpResponse): Promise<unknown> {
  const text = await response.body.text().catch((error: unknown) => {
    throw unreachable(access, error)
  })
  try {
    return text === '' ? null : (JSON.parse(text) as unknown)
  } catch {
    // A proxy in front of the worker may demand credentials with a page of its own.
    if (response.statusCode === 401 || response.statusCode === 403) return null
    throw notAWorker(access, response)
  }
}

function refusal({ url, fixes }: WorkerAccess, status: number, json: unknown): MillraceError {
  const { message } = (json ?? {}) as { readonly message?: unknown }
  const general = status === 401 ? 'requires authentication' : `responded with status ${status}`
  const fix = status >= 300 && status < 400 ? 'Redirects are not followed. Use the URL of the target.' : fixes?.[status]
  const text = typeof message === 'string' ? message : `The worker at ${url.origin} ${general}.`
  return new MillraceError('REQUEST_REFUSED', text, { ...(fix !== undefined && { fix }) })
}

function notAWorker({ url, fixes }: WorkerAccess, { statusCode }: HttpResponse): MillraceError {
  const message = `No worker answers at ${url.origin}: the response, with status ${statusCode}, is not JSON.`
  return new MillraceError('UNREACHABLE', message, {
    ...(fixes?.notAWorker !== undefined && { fix: fixes.notAWorker }),
  })
}

function unreachable({ url, fixes, maxBytes = 0 }: WorkerAccess, cause: unknown, reason?: string): MillraceError {
  const { code } = cause as NodeJS.ErrnoException
  if (code === 'UND_ERR_RES_EXCEEDED_MAX_SIZE') reason ??= `its response is larger than ${maxBytes >> 20} MB`
  // A failure to connect to several addresses has only a code.
  reason ??= errorMessage(cause) || code
  return new MillraceError('UNREACHABLE', `Cannot reach a worker at ${url.origin}: ${reason}`, {
    cause,
    retriable: true,
    ...(fixes?.unreachable !== undefined && { fix: fixes.unreachable }),
  })
}
