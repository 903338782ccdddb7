import { once } from 'node:events'
import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { createSecureContext } from 'node:tls'
import { exposesSecrets, formatAddress, type Logger, MillraceError } from '@millrace/base'
import { clientConfig, type TlsOptions } from '@millrace/client'
import type { Serve } from '@millrace/registry-server'
import { UsageError } from '../failure.ts'
import type { ServerSettings } from './server-settings.ts'

const RENEWAL_MS = 60_000
const CLIENT_AUTH = 'ssl.client.auth'
const OWN_KEYS = ['ssl.keystore.location', 'ssl.keystore.key', 'ssl.keystore.certificate.chain']

/**
 * Returns a function that serves over TLS, or null if no keystore is configured. The TLS settings are the same as for a
 * node's listener. Changed key and certificate files are reloaded within a minute.
 */
export async function secureServe(
  settings: ServerSettings,
  log: Logger,
  renewalMs = RENEWAL_MS,
): Promise<Serve | null> {
  if (!OWN_KEYS.some((key) => (settings.get(key) ?? '') !== '')) return null
  const clients = clientAuthOptions(settings)
  let keys = await loadTlsOptions(settings)
  if (clients.requestCert && keys.ca === undefined)
    throw invalid(`${CLIENT_AUTH} needs ssl.truststore.location`, 'Set it to the CA certificate of the clients.')
  return async (server, { host, port }) => {
    const { requestTimeout, keepAliveTimeout } = server
    const headersTimeout = Math.min(server.headersTimeout, requestTimeout)
    const limits = { requestTimeout, headersTimeout, keepAliveTimeout }
    const secure = createServer({ ...keys, ...clients, ...limits }, (...exchange) =>
      server.emit('request', ...exchange),
    )
    const renew = async (): Promise<void> => {
      const present = await loadTlsOptions(settings)
      if (JSON.stringify(present) === JSON.stringify(keys)) return
      secure.setSecureContext(present)
      keys = present
      log.info({}, 'reloaded the keystore')
    }
    const timer = setInterval(() => {
      renew().catch((error: unknown) => log.warn({ error }, 'cannot reload the keystore; keeping the old one'))
    }, renewalMs)
    secure.once('close', () => clearInterval(timer))
    secure.listen(port, host)
    await once(secure, 'listening').catch((error: unknown) => {
      clearInterval(timer)
      throw error
    })
    const { port: bound } = secure.address() as AddressInfo
    return {
      url: `https://${formatAddress({ host, port: bound })}`,
      close: (answered) => closeServer(secure, answered),
    }
  }
}

/** Throws if a server with `--login` would receive passwords unencrypted, unless `--allow-http` accepts that. */
export function checkLoginIsEncrypted(
  name: string,
  { login, allowHttp }: { readonly login?: boolean; readonly allowHttp?: boolean },
  { host, serve }: { readonly host: string; readonly serve: Serve | null },
): void {
  if (login === true && allowHttp !== true && exposesSecrets({ hasTls: serve !== null, host }))
    throw new UsageError(
      `Passwords would reach the ${name} on ${host} without TLS.`,
      'Set ssl.keystore.location in a file for --config. Behind a proxy that terminates HTTPS, add --allow-http.',
    )
}

async function closeServer(server: Server, answered: Promise<void> | undefined): Promise<void> {
  const end = once(server, 'close')
  server.close()
  await answered
  server.closeAllConnections()
  await end
}

async function loadTlsOptions(settings: ServerSettings): Promise<TlsOptions> {
  const own = Object.fromEntries([...settings].filter(([key]) => /^ssl\.(?!client\.|principal\.)/.test(key)))
  const { tls } = await clientConfig({ ...own, 'security.protocol': 'SSL' })
  const { checkName: _, ...keys } = tls as TlsOptions
  try {
    createSecureContext(keys)
  } catch (error) {
    throw invalid(
      `the key or its certificate cannot be used (${(error as Error).message})`,
      'Check the settings that begin with ssl.keystore.',
    )
  }
  return keys
}

function clientAuthOptions(settings: ServerSettings): {
  readonly requestCert: boolean
  readonly rejectUnauthorized: boolean
} {
  const wanted = settings.get(CLIENT_AUTH)?.toLowerCase() ?? ''
  if (!['', 'none', 'requested', 'required'].includes(wanted))
    throw invalid(`${CLIENT_AUTH} cannot be ${wanted}`, 'Use required or none.')
  return { requestCert: wanted === 'required', rejectUnauthorized: wanted === 'required' }
}

function invalid(problem: string, fix: string): MillraceError {
  return new MillraceError('CONFIG_INVALID', `The settings of --config: ${problem}.`, { fix })
}
