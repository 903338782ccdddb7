import { once } from 'node:events'
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createClient } from '@millrace/client'
import type { Console } from '@millrace/console'
import { processLogger } from '@millrace/runtime/logger'
import { report } from '../failure.ts'
import { printError } from '../output.ts'
import { type DevCluster, LOOPBACK, ownUrl } from './cluster.ts'
import { consolePort } from './free-ports.ts'

interface EmbeddedConsoleOptions {
  readonly bootstrap: readonly string[]
  /** Default: 127.0.0.1. */
  readonly host?: string | undefined
  /** Default: 8080, or the next free one. */
  readonly port?: number | undefined
  readonly verbose: boolean
}

/** Loading the console blocks a node in this process for a third of a second. Clients connect at once and users later, so loading is deferred. */
const LOAD_AFTER_MS = 3_000

/** A development cluster with a console, which stops before the cluster. It runs in this process, so that it keeps running when a node is killed. */
export function withConsole(cluster: DevCluster, options: EmbeddedConsoleOptions): DevCluster {
  const console = new EmbeddedConsole(options)
  return {
    ...cluster,
    openConsole: (registry = null) =>
      console.open(registry).catch((error: unknown) => {
        printError('The cluster runs without a console:\n')
        report(error)
        return null
      }),
    stop: async () => {
      await console.close()
      await cluster.stop()
    },
  }
}

/** Has an address from the start, but is loaded only when somebody opens it, or after a while. */
class EmbeddedConsole {
  private readonly options: EmbeddedConsoleOptions
  private readonly front = createServer((request, response) => void this.handle(request, response))
  private registry: string | null = null
  private console: Promise<Console> | null = null
  private answering: Server | null = null

  constructor(options: EmbeddedConsoleOptions) {
    this.options = options
  }

  /** Resolves with its address. `registry` is that of the cluster's schema registry. */
  async open(registry: string | null): Promise<string> {
    this.registry = registry
    const port = await this.listen()
    setTimeout(() => void this.load().catch(report), LOAD_AFTER_MS).unref()
    return ownUrl(this.options.host, port)
  }

  async close(): Promise<void> {
    this.front.close()
    this.front.closeAllConnections()
    await (await this.console?.catch(() => null))?.close()
  }

  private async listen(): Promise<number> {
    const { host = LOOPBACK } = this.options
    for (;;) {
      const port = this.options.port ?? (await consolePort(host))
      try {
        await once(this.front.listen(port, host), 'listening')
        return (this.front.address() as AddressInfo).port
      } catch (error) {
        // Another process took the free port first.
        if (this.options.port !== undefined || (error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
      }
    }
  }

  private async handle(request: IncomingMessage, response: ServerResponse): Promise<void> {
    try {
      await this.load()
      this.answering?.emit('request', request, response)
    } catch (error) {
      response.writeHead(500).end(String(error))
    }
  }

  private load(): Promise<Console> {
    return (this.console ??= this.start())
  }

  /** The brokers listen on the same address without authentication, so the console may make changes too. It always rejects cross-origin requests. */
  private async start(): Promise<Console> {
    const { bootstrap, verbose } = this.options
    const { registry } = this
    const { openConsole } = await import('../console/open-console.ts')
    const { schemaRegistry } = await import('@millrace/registry')
    return openConsole({
      host: LOOPBACK,
      port: 0,
      client: createClient({ bootstrap, clientId: 'console' }),
      connection: { bootstrap },
      name: 'This machine',
      authenticator: { kind: 'open', mayChange: true },
      schemas: registry === null ? null : schemaRegistry({ url: registry }),
      log: processLogger({ pretty: true, level: verbose ? 'info' : 'warn' }),
      serve: async (server) => {
        this.answering = server
        return { url: '', close: async () => undefined }
      },
    })
  }
}
