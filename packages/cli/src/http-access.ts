import type { ConnectionOptions, TlsOptions } from '@millrace/client'
import { passwordOrToken } from '@millrace/client/internal'
import { get as getPlain, type RequestOptions } from 'node:http'
import { get as getSecure } from 'node:https'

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

export async function httpAccess({ tls, sasl: given }: ConnectionOptions): Promise<HttpAccess> {
  const sasl = passwordOrToken(given)
  const options = tls ? (tls === true ? {} : tls) : null
  if (!sasl) return { tls: options, authorization: null }
  if (sasl.mechanism === 'OAUTHBEARER') return { tls: options, authorization: `Bearer ${await sasl.token()}` }
  const password = typeof sasl.password === 'function' ? await sasl.password() : sasl.password
  const credentials = Buffer.from(`${sasl.username}:${password}`).toString('base64')
  return { tls: options, authorization: `Basic ${credentials}` }
}

/** Sends a GET request. Rejects if the connection fails. */
export function httpGet(url: string, access: HttpAccess, timeoutMs: number): Promise<EndpointResponse> {
  const { checkName = true, ...tls } = access.tls ?? {}
  const options: RequestOptions = {
    headers: access.authorization === null ? {} : { authorization: access.authorization },
    signal: AbortSignal.timeout(timeoutMs),
    ...tls,
    ...(checkName ? {} : { checkServerIdentity: () => undefined }),
  }
  return new Promise((resolve, reject) => {
    const get = url.startsWith('https:') ? getSecure : getPlain
    get(url, options, (response) => {
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.on('error', reject)
      response.on('end', () => {
        const { statusCode = 0, headers } = response
        resolve({ status: statusCode, date: headers.date, body: Buffer.concat(chunks).toString() })
      })
    }).on('error', reject)
  })
}
