// A proxy in a worker thread that adds latency between the consumer and the nodes. Unlike netem, it needs no
// privileges.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { parentPort, workerData } from 'node:worker_threads'

export interface ProxyOptions {
  readonly host: string
  readonly routes: readonly { readonly port: number; readonly target: number }[]
  readonly oneWayMs: number
}

const { host, routes, oneWayMs } = workerData as ProxyOptions

/**
 * Forwards data after a delay. Order is preserved, because timers of equal duration fire in order. The buffered data is
 * bounded by the client's in-flight requests.
 */
function forward(from: Socket, to: Socket): void {
  from.on('data', (chunk) => setTimeout(() => to.write(chunk), oneWayMs))
  from.on('close', () => setTimeout(() => to.end(), oneWayMs))
  from.on('error', () => to.destroy())
}

for (const { port, target } of routes) {
  const server = createServer({ noDelay: true }, (client) => {
    const node = connect({ host, port: target, noDelay: true })
    forward(client, node)
    forward(node, client)
  })
  await once(server.listen(port, host), 'listening')
}
parentPort?.postMessage('listening', [])
