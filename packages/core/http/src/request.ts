import { credentialsInUrl } from '@millrace/base'
import type { Dispatcher } from 'undici'
import { createAgent, type HttpTls } from './agent.ts'

export interface HttpRequest {
  readonly method?: string
  /** Default: the credentials in the URL, if it has any. */
  readonly authorization?: string | null
  readonly body?: object | undefined
  /** Ends the request at any stage, from connecting to reading the body. */
  readonly signal: AbortSignal
  readonly tls?: HttpTls | null
  /** The host to connect to instead of the URL's. The certificate must still have the URL's name. */
  readonly host?: string | null
  /** Reading a larger body fails with the code UND_ERR_RES_EXCEEDED_MAX_SIZE. */
  readonly maxBytes?: number | undefined
}

export type HttpResponse = Dispatcher.ResponseData

/**
 * Sends a request, with its body as JSON, over a connection of its own. It follows no redirect, so credentials reach
 * only the given URL. The caller must read or dump the body of the response.
 */
export async function httpRequest(url: URL, request: HttpRequest): Promise<HttpResponse> {
  const { method = 'GET', body, signal, maxBytes = -1 } = request
  const tls = request.tls ?? {}
  const login = credentialsInUrl(url)
  const authorization = request.authorization ?? (login === null ? null : basicAuthorization(login))
  const host = request.host?.includes(':') ? `[${request.host}]` : (request.host ?? url.hostname)
  const agent = await createAgent({ tls, signal, connectTimeoutMs: 0, maxResponseSize: maxBytes })
  const response = agent.request({
    origin: `${url.protocol}//${host}:${url.port}`,
    method,
    path: url.pathname + url.search,
    signal,
    // Without this, the Host header would take precedence.
    ...(tls.servername !== undefined && { servername: tls.servername }),
    headers: {
      host: url.host,
      ...(authorization !== null && { authorization }),
      ...(body !== undefined && { 'content-type': 'application/json' }),
    },
    body: body === undefined ? null : JSON.stringify(body),
  })
  // The connection closes as soon as this request has ended.
  void agent.close()
  return response
}

/** Returns the value of the Authorization header for `USER:PASSWORD`. */
export function basicAuthorization(login: string): string {
  return `Basic ${Buffer.from(login).toString('base64')}`
}
