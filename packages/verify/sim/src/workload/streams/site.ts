import type { Address, ByteStreams } from '@millrace/base'
import { type Network, SimClock } from '@millrace/sim-world'
import type { SimEnv } from '../client.ts'
import { ClientProcess } from '../programs/client-process.ts'

/** The network and the clocks that the processes of an application share. */
export class Site {
  /** How far the wall clocks of the workers have jumped. */
  skippedMs = 0
  /** How far the workers' `clock` option has jumped. That clock closes the windows of idle inputs. */
  idleMs = 0
  /** How many of 1,000 responses to the workers are replaced by retriable errors. */
  errorsPer1000 = 0
  readonly env: SimEnv
  readonly trace: (who: string, text: string) => void
  private network: Network
  private readonly bootstrap: readonly Address[]
  private readonly hosts = new Set<string>()
  private processCount = 0

  constructor(env: SimEnv & { readonly network: Network }, bootstrap: readonly Address[], trace: Site['trace']) {
    this.env = env
    this.network = env.network
    this.bootstrap = bootstrap
    this.trace = trace
  }

  spawn(host: string, errorsPer1000 = (): number => this.errorsPer1000): ClientProcess {
    const { env, bootstrap } = this
    const name = `${host}.${++this.processCount}`
    const process: ClientProcess = new ClientProcess({
      env,
      bootstrap,
      epochMs: new SimClock({ nowUs: 0 }).wallMs(),
      host,
      name,
      errorsPer1000,
      hasOnlyRetriableErrors: true,
      trace: (text) => this.trace(name, text),
      connecting: () => undefined,
      streams: (): ByteStreams => this.network.streams(host, process.incarnation),
    })
    this.hosts.add(host)
    return process
  }

  /** Cuts a host off from all brokers. Returns a function that reconnects it. */
  cut(host: string): () => void {
    const { network } = this
    const links = this.bootstrap.flatMap((broker) => [[host, broker.host] as const, [broker.host, host] as const])
    for (const link of links) network.cut(...link)
    return () => links.forEach((link) => network.heal(...link))
  }

  /** Breaks the connections of these hosts to the brokers. */
  disconnect(hosts: Iterable<string> = this.hosts): void {
    for (const host of hosts) for (const broker of this.bootstrap) this.network.breakStreams(host, broker.host)
  }

  /** Points the brokers' host names at another cluster. */
  moveTo(network: Network): void {
    this.disconnect()
    for (const host of this.hosts) this.cut(host)
    this.network = network
  }
}
