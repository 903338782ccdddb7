import { once } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import {
  type Address,
  addBuildInfo,
  errorMessage,
  Exposition,
  EXPOSITION_TYPE,
  formatAddress,
  MillraceError,
} from '@millrace/base'

const MAX_CONNECTIONS = 100
const IDLE_MS = 30_000

/** Serves `/metrics` and `/livez` for a process that has no other HTTP server. */
export async function serveMetrics(
  address: Address,
  collect: (into: Exposition) => void,
): Promise<Disposable & { readonly url: string }> {
  const server = createServer(({ url = '' }, response): void => {
    const [path] = url.split('?')
    if (path === '/livez')
      return void response.writeHead(200, { 'content-type': 'application/json' }).end('{"alive":true}\n')
    if (path !== '/metrics') return void response.writeHead(404).end('The endpoints are /metrics and /livez.\n')
    const metrics = new Exposition()
    collect(metrics)
    addBuildInfo(metrics)
    response.writeHead(200, { 'content-type': EXPOSITION_TYPE }).end([...metrics.texts()].join(''))
  })
  server.maxConnections = MAX_CONNECTIONS
  server.setTimeout(IDLE_MS)
  await once(server.listen(address.port, address.host), 'listening').catch((cause: NodeJS.ErrnoException) => {
    const message = `Metrics cannot be served on ${formatAddress(address)}: ${errorMessage(cause)}`
    const code = cause.code === 'EADDRINUSE' ? 'PORT_TAKEN' : 'CONFIG_INVALID'
    throw new MillraceError(code, message, { cause, fix: 'Choose another address: --listener HOST:PORT' })
  })
  return {
    url: `http://${formatAddress({ ...address, port: (server.address() as AddressInfo).port })}`,
    [Symbol.dispose]: () => server.close().closeAllConnections(),
  }
}
