import { setTimeout as sleep } from 'node:timers/promises'
import { type ByteStreams, RateLimitedLog, type World } from '@millrace/base'
import {
  CryptoRandom,
  type DirectNetwork,
  type KillableWorld,
  killableWorld,
  MemoryDisk,
  MemoryRaftStores,
  memoryWorld,
  NodeTls,
  ProcessExit,
  processLogger,
  SystemClock,
  TcpStreams,
} from '@millrace/runtime'
import { type Node, type NodeConfig, readSettings, startNode } from '@millrace/server'

export type Texts = Readonly<Record<string, string>>

interface HostedNodeDeps {
  readonly name: string
  readonly clusterId: string
  readonly network: DirectNetwork
  /** Adds a note to the result of the running case. */
  readonly report: (note: string) => void
}

/** The settings without which a test would pass for the wrong reason. */
const ESSENTIAL = /^(listener|advertised|sasl\.enabled|sasl\.oauth|ssl\.(key|trust)store|node\.id|process\.roles)/
const clock = new SystemClock()

/** A node in place of one of Kafka's servers. Clients reach it over TCP; its disk and its peers are in memory. */
export class HostedNode {
  readonly #deps: HostedNodeDeps
  readonly #disk = new MemoryDisk({ clock })
  readonly #raftStore = new MemoryRaftStores()
  #principals: Texts = {}
  #process: KillableWorld | null = null
  #node: Node | null = null

  constructor(deps: HostedNodeDeps) {
    this.#deps = deps
  }

  get isRunning(): boolean {
    return this.#process !== null
  }

  /** The node that was started last, even if it has stopped. */
  get node(): Node {
    if (this.#node === null) throw new Error(`${this.#deps.name} has never been started`)
    return this.#node
  }

  async start(settings: Texts, principals: Texts): Promise<void> {
    this.usePrincipals(principals)
    const config = this.#configure(settings)
    this.#process = killableWorld(this.#createWorld(config))
    const ended = this.#ended()
    try {
      this.#node = await startNode(this.#process.world, config, { isNew: true })
      await Promise.race([this.#node.ready, ended])
    } catch (error) {
      this.#kill()
      throw error
    }
  }

  async stop(graceMs: number): Promise<void> {
    if (this.isRunning && graceMs > 0) await Promise.race([this.node.stop(), this.#ended(), sleep(graceMs)])
    this.#kill()
  }

  /** Stands in for a test's principal builder: new clients of these listeners have a certificate with that name. */
  usePrincipals(byListener: Texts): void {
    this.#principals = byListener
  }

  /** Reads the settings without those that Millrace rejects, most of which are internal to Kafka. */
  #configure(settings: Texts): NodeConfig {
    const entries = Object.entries(settings).map(([key, value], at) => ({ key, value, line: at + 1 }))
    const { config, problems } = readSettings(entries, 'localhost')
    if (config !== null) return config
    const dropped = entries.find(({ key }) => !ESSENTIAL.test(key) && problems.some((problem) => problem.key === key))
    if (dropped === undefined) throw new Error(problems.map(({ message }) => message).join('; '))
    this.#deps.report(`dropped ${dropped.key}=${dropped.value}`)
    return this.#configure(Object.fromEntries(Object.entries(settings).filter(([key]) => key !== dropped.key)))
  }

  #createWorld(config: NodeConfig): World {
    const { name, network, clusterId, report } = this.#deps
    const log = processLogger({ level: 'warn', write: (line) => void process.stderr.write(`${name} ${line}`) })
    const world = memoryWorld({
      name,
      network,
      clock,
      log,
      random: randomWithClusterId(clusterId),
      disk: this.#disk,
      raftStore: this.#raftStore,
      streams: this.#createStreams(config),
      fatal: (code, cause) => {
        report(`crashed: ${code}: ${String(cause)}`)
        this.#kill()
        throw new ProcessExit(String(cause))
      },
    })
    return { ...world, tls: new NodeTls(log, new RateLimitedLog(log, clock)) }
  }

  #createStreams({ security, listeners }: NodeConfig): ByteStreams {
    const tcp = new TcpStreams()
    const certificates = { principalName: (subject: string) => subject }
    for (const [name, listener] of security.listeners)
      if (name in this.#principals) Object.assign(listener, { certificates })
    return {
      connect: (to, handler) => tcp.connect(to, handler),
      listen: (at, accept, done) => {
        const name = listeners.find(({ bind }) => bind.port === at.port)?.name ?? ''
        const subject = (): PropertyDescriptor => ({ value: this.#principals[name] })
        tcp.listen(at, (stream) => accept(Object.defineProperty(stream, 'certificateSubject', subject())), done)
      },
    }
  }

  #ended(): Promise<void> {
    return new Promise((resolve) => this.#process?.atEnd(resolve))
  }

  #kill(): void {
    this.#process?.die()
    this.#process = null
    this.#deps.network.kill(this.#deps.name)
  }
}

/** Kafka's harness chooses the cluster ID, whereas Millrace draws it. This makes the draw give Kafka's choice. */
function randomWithClusterId(id: string): CryptoRandom {
  const random = new CryptoRandom()
  const fill = random.fill.bind(random)
  const isForClusterId = (): boolean => new Error('stack').stack?.includes('createIfAllWait') === true
  random.fill = (into) => (isForClusterId() ? into.set(Buffer.from(id, 'base64url').subarray(0, 16)) : fill(into))
  return random
}
