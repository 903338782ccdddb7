// A TCP proxy in a worker thread that adds latency. Unlike netem, it needs no privileges.
import { once } from 'node:events'
import { connect, createServer, type Socket } from 'node:net'
import { parentPort, Worker, workerData } from 'node:worker_threads'

interface ProxyOptions {
  readonly host: string
  readonly routes: readonly { readonly port: number; readonly target: number }[]
  readonly oneWayMs: number
}

/** Resolves when the proxy listens. Timers have whole milliseconds, and so does the delay. */
export async function startDelayProxy(delayProxy: ProxyOptions): Promise<AsyncDisposable> {
  const worker = new Worker(import.meta.filename, { workerData: { delayProxy } })
  await once(worker, 'message')
  return worker
}

/**
 * Forwards data after a delay. Order is preserved, because timers of equal duration fire in order. The buffered data is
 * bounded by the client's in-flight requests.
 */
function forward(from: Socket, to: Socket, oneWayMs: number): void {
  from.on('data', (chunk) => setTimeout(() => to.write(chunk), oneWayMs))
  from.on('close', () => setTimeout(() => to.end(), oneWayMs))
  from.on('error', () => to.destroy())
}

async function serve({ host, routes, oneWayMs }: ProxyOptions): Promise<void> {
  for (const { port, target } of routes) {
    const server = createServer({ noDelay: true }, (client) => {
      const node = connect({ host, port: target, noDelay: true })
      forward(client, node, oneWayMs)
      forward(node, client, oneWayMs)
    })
    await once(server.listen(port, host), 'listening')
  }
  parentPort?.postMessage('listening', [])
}

const { delayProxy } = (workerData ?? {}) as { delayProxy?: ProxyOptions }
if (delayProxy !== undefined) await serve(delayProxy)
