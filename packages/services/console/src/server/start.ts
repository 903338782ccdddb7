import type { Server } from 'node:http'
import { formatAddress, type Logger, MillraceError } from '@millrace/base'
import type { ClusterView, Finding, LostMember } from '@millrace/diagnostics'
import type { ConsoleCluster } from '../cluster.ts'
import { ConnectWatch } from '../connect/connect-watch.ts'
import { Topologies } from '../connect/topologies.ts'
import { startCounting } from '../pages/clients/traffic.ts'
import { Sessions } from '../visitors/sessions.ts'
import { createConsoleServer } from './console-server.ts'
import type { ConsolePeers } from './forwarding.ts'

export interface ConsoleOptions {
  readonly cluster: ConsoleCluster
  /** Polls the cluster. */
  readonly watch: ClusterView & {
    start(): void
    stop(): void
    report?(source: string, findings: readonly Finding[]): void
  }
  /**
   * The URLs of the Kafka Connect REST API, one per worker group, such as `http://connect-1:8083`. They can include
   * credentials. By default, the console uses the URLs that the workers advertise, if those are reachable.
   */
  readonly connectUrls?: readonly string[]
  /** The consoles of the other nodes, if this console runs on a node. */
  readonly peers?: ConsolePeers
  readonly log: Logger
  readonly host: string
  /** The port to listen on, or 0 for any free port. */
  readonly port: number
  /** Replaces the default way of listening on `host` and `port`, for example to add TLS. */
  readonly serve?: (server: Server, at: { readonly host: string; readonly port: number }) => Promise<Served>
}

interface Served {
  readonly url: string
  close(answered?: Promise<void>): Promise<void>
}

/** A running console. */
export interface Console {
  readonly url: string
  /** Closes all sessions and the clients of the cluster. */
  close(): Promise<void>
}

/** Starts a console. It serves requests immediately, and reads the cluster in the background. */
export async function startConsole(options: ConsoleOptions): Promise<Console> {
  const { cluster, watch, log, host, port, serve, connectUrls: urls = [] } = options
  const { client } = cluster
  const groups = (): readonly string[] =>
    [...(watch.snapshot?.groups.values() ?? [])].flatMap((group) =>
      group.protocolType === 'connect' ? [group.name] : [],
    )
  const report = (findings: readonly Finding[]): void => watch.report?.('connectors', findings)
  const lostMember = (group: string): LostMember | undefined => watch.snapshot?.groups.get(group)?.lostMember
  const connect = new ConnectWatch({ client, groups, lostMember, urls, report })
  const sessions = new Sessions(cluster)
  const server = createConsoleServer({
    cluster,
    watch,
    programs: { connect, topologies: new Topologies() },
    sessions,
    peers: options.peers,
    log,
  })
  let bound: Served | null = null
  const closing = new AbortController()
  const close = async (): Promise<void> => {
    closing.abort()
    watch.stop()
    connect.stop()
    await bound?.close()
    await server.close()
    await sessions.close()
    await client.close({ timeoutMs: 0 })
  }
  try {
    await server.ready()
    bound = serve === undefined ? null : await serve(server.server, { host, port })
    const url = bound?.url ?? (await server.listen({ host, port }))
    watch.start()
    connect.start()
    void startCounting(cluster, watch, closing.signal)
    return { url, close }
  } catch (error) {
    await close()
    throw (error as NodeJS.ErrnoException).code === 'EADDRINUSE' ? portTaken({ host, port }, error) : error
  }
}

function portTaken(address: { readonly host: string; readonly port: number }, cause: unknown): MillraceError {
  const message = `The console cannot listen on ${formatAddress(address)}, because the port is in use.`
  return new MillraceError('PORT_TAKEN', message, {
    cause,
    fix: 'Stop the process that uses it, or choose another port.',
  })
}
