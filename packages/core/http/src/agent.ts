import type { ConnectionOptions } from 'node:tls'
import type { Agent } from 'undici'

export type HttpAgent = Agent

/** Node's TLS options. `checkName: false` accepts any certificate from a trusted CA. */
export type HttpTls = Omit<ConnectionOptions, 'port'> & { readonly checkName?: boolean }

interface AgentOptions extends Pick<
  Agent.Options,
  'connections' | 'headersTimeout' | 'bodyTimeout' | 'maxResponseSize'
> {
  readonly tls: HttpTls
  /** The limit for connecting, including the handshake. 0 means none. */
  readonly connectTimeoutMs: number
  /** Ends the attempts to connect. The signal of a request has no effect until the request is connected. */
  readonly signal?: AbortSignal
}

/** Creates a pool of connections. Loads undici, which takes a tenth of a second. */
export async function createAgent({ tls, connectTimeoutMs, signal, ...options }: AgentOptions): Promise<HttpAgent> {
  // Name the file, because Bun replaces the bare name with an incomplete imitation.
  const { Agent, buildConnector } = await import('undici/index.js')
  return new Agent({
    ...options,
    connect: (target, done) => {
      // A socket never removes its listener from a signal, so a long-lived one would keep every closed socket.
      const attempt = new AbortController()
      const abort = (): void => attempt.abort(signal?.reason)
      if (signal?.aborted === true) abort()
      else signal?.addEventListener('abort', abort)
      const connect = buildConnector({ ...tlsConnectOptions(tls), timeout: connectTimeoutMs, signal: attempt.signal })
      connect(target, (...result) => {
        signal?.removeEventListener('abort', abort)
        const [, socket] = result
        // Otherwise undici reports a TLS alert, such as "certificate required", only as "other side closed".
        socket?.once('error', () => socket.destroy())
        done(...result)
      })
    },
  })
}

export function tlsConnectOptions({ checkName = true, ...tls }: HttpTls): Omit<HttpTls, 'checkName'> {
  return checkName ? tls : { ...tls, checkServerIdentity: () => undefined }
}
