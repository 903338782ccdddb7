import { isUnencryptedUrl } from '@millrace/base'
import type { ConnectionOptions, TlsOptions } from '@millrace/client'
import { passwordOrToken } from '@millrace/client/internal'
import { basicAuthorization, httpRequest } from '@millrace/http'

/**
 * The TLS settings and credentials for the nodes' HTTP endpoints, which accept the same credentials as the Kafka
 * listeners.
 */
export interface HttpAccess {
  /** The TLS options, or null if the endpoints use plain HTTP. */
  readonly tls: TlsOptions | null
  readonly authorization: string | null
}

export interface EndpointResponse {
  readonly status: number
  readonly date: string | undefined
  readonly body: string
}

export async function httpAccess({ tls, sasl: given }: Pick<ConnectionOptions, 'tls' | 'sasl'>): Promise<HttpAccess> {
  const sasl = passwordOrToken(given)
  const options = tls ? (tls === true ? {} : tls) : null
  if (!sasl) return { tls: options, authorization: null }
  if (sasl.mechanism === 'OAUTHBEARER') return { tls: options, authorization: `Bearer ${await sasl.token()}` }
  const password = typeof sasl.password === 'function' ? await sasl.password() : sasl.password
  return { tls: options, authorization: basicAuthorization(`${sasl.username}:${password}`) }
}

/**
 * Sends a GET request. Rejects if the connection fails. Without TLS, credentials go to another machine only if it asks
 * for them, which a node does only with `console.allow.http`.
 */
export async function httpGet(url: string, access: HttpAccess, timeoutMs: number): Promise<EndpointResponse> {
  if (access.authorization !== null && isUnencryptedUrl(new URL(url))) {
    const response = await httpGet(url, { ...access, authorization: null }, timeoutMs)
    if (response.status !== 401) return response
  }
  const signal = AbortSignal.timeout(timeoutMs)
  const { statusCode, headers, body } = await httpRequest(new URL(url), { ...access, signal })
  return { status: statusCode, date: headers['date']?.toString(), body: await body.text() }
}
