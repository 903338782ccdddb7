import type { TlsOptions } from '@millrace/client'
import { request } from 'node:https'

export interface HttpRequest {
  readonly method: string
  readonly headers: Readonly<Record<string, string>>
  readonly signal: AbortSignal
  readonly body?: string
}

export interface HttpResponse {
  readonly status: number
  readonly text: string
}

/** Sends a request. `fetch` does not accept custom CAs, so requests with `tls` use `node:https`. */
export async function httpRequest(
  url: string,
  options: HttpRequest,
  tls: TlsOptions | undefined,
): Promise<HttpResponse> {
  if (tls !== undefined && url.startsWith('https:')) return secureRequest(url, options, tls)
  const response = await fetch(url, options)
  return { status: response.status, text: await response.text() }
}

function secureRequest(
  url: string,
  { body, signal, ...options }: HttpRequest,
  { checkName = true, ...tls }: TlsOptions,
): Promise<HttpResponse> {
  const names = checkName ? {} : { checkServerIdentity: () => undefined }
  return new Promise((resolve, reject) => {
    // Report the signal's reason, because the error of an aborted request does not mention the timeout.
    const fail = (error: Error): void => reject(signal.aborted ? (signal.reason as Error) : error)
    const sent = request(url, { ...options, ...tls, ...names, signal }, (response) => {
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.on('error', fail)
      response.on('end', () => resolve({ status: response.statusCode ?? 0, text: Buffer.concat(chunks).toString() }))
    })
    sent.on('error', fail)
    sent.end(body)
  })
}
