import { appendFileSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, NodeProgram, ProcessNode } from '@millrace/chaos'
import { type Client, type ClientOptions, createClient } from '@millrace/client'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { MAIN, MILLRACE } from '../../harness/cluster/node-program.ts'
import { cpuMs, descriptors } from '../../harness/cluster/proc.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import type { Memory, ProbeRequest } from './probe.ts'

/** The only topic that is never deleted. */
export const STEADY_TOPIC = 'steady'
export const OPERATOR = { user: 'operator', password: 'operator-secret' } as const
export const TIMEOUT_MS = 60_000

/** Shortens expiry times from days to seconds. Group offsets are the exception, with a minimum of one minute. */
const SHORT_RETENTION = [
  'log.retention.ms=15000',
  'log.retention.check.interval.ms=5000',
  'log.roll.ms=10000',
  'log.segment.delete.delay.ms=1000',
  'log.cleaner.backoff.ms=5000',
  'log.cleaner.delete.retention.ms=5000',
  'log.cleaner.min.cleanable.ratio=0.1',
  'changes.topic.retention.ms=15000',
  'offsets.retention.minutes=1',
  'offsets.retention.check.interval.ms=2000',
  'producer.id.expiration.ms=15000',
  'transactional.id.expiration.ms=15000',
  'transaction.abort.timed.out.transaction.cleanup.interval.ms=2000',
  'transaction.remove.expired.transaction.cleanup.interval.ms=2000',
  'group.initial.rebalance.delay.ms=0',
  'group.consumer.assignment.interval.ms=0',
  'group.consumer.min.session.timeout.ms=20000',
  'group.consumer.session.timeout.ms=20000',
  'group.lag.interval.ms=2000',
  'max.incremental.fetch.session.cache.slots=50',
  'metadata.log.max.record.bytes.between.snapshots=32768',
  'journal.file.bytes=262144',
]
/** Long timeouts, so that a busy machine is not mistaken for a failed node. */
const LONG_TIMEOUTS = ['broker.session.timeout.ms=60000', 'controller.quorum.election.timeout.ms=5000']

const PROBE = ['--expose-gc', '--import', join(import.meta.dirname, 'probe.ts')]
/** Runs the nodes from source, because the probe cannot override limits inside a bundle. */
const PROBED: NodeProgram = {
  ...MILLRACE,
  command: (configFile) => [process.execPath, ...PROBE, MAIN, 'server', '--config', configFile],
}

export interface SoakNode {
  readonly process: ProcessNode
  /** The port of the SASL listener. */
  readonly saslPort: number
  readonly ports: Readonly<Record<Service, number>>
}

export type Service = 'http' | 'console' | 'registry'

/** A node's resource usage. All fields except `descriptors` are in bytes. */
export interface Usage extends Memory {
  readonly descriptors: number
  readonly disk: number
}

/** Real nodes with authentication, ACLs, a console and a schema registry, configured to expire unused state quickly. */
export class SoakCluster {
  readonly nodes: readonly SoakNode[]
  private readonly processes: Cluster

  private constructor(processes: Cluster, nodes: readonly SoakNode[]) {
    this.processes = processes
    this.nodes = nodes
  }

  static async start(count = 3): Promise<SoakCluster> {
    const lines = [
      ...FEW_INTERNAL_PARTITIONS,
      ...SHORT_RETENTION,
      ...LONG_TIMEOUTS,
      `default.replication.factor=${count}`,
    ]
    const processes = await prepareCluster(count, lines, PROBED)
    const cluster = new SoakCluster(processes, await Promise.all(processes.nodes.map(addServices)))
    try {
      await processes.startAll()
      await using client = cluster.client()
      await client.admin.createTopic({ name: STEADY_TOPIC, partitions: 3 })
    } catch (error) {
      await processes.close()
      throw error
    }
    return cluster
  }

  /** Picks a node round-robin. */
  nodeAt(turn: number): SoakNode {
    return this.nodes[turn % this.nodes.length] as SoakNode
  }

  /** Creates a client. It connects to the SASL listener if `options.sasl` is set. */
  client(options: Partial<ClientOptions> = {}): Client {
    const ports = this.nodes.map((node) => (options.sasl === undefined ? node.process.port : node.saslPort))
    return createClient({ bootstrap: ports.map((port) => `127.0.0.1:${port}`), retryTimeoutMs: TIMEOUT_MS, ...options })
  }

  /** Sends an admin HTTP request on a new connection. Rejects if the response is an error. */
  async http(
    { ports }: SoakNode,
    service: Service,
    { path, ...request }: RequestInit & { readonly path: string },
  ): Promise<{ readonly text: string; readonly headers: Headers }> {
    const authorization = `Basic ${btoa(`${OPERATOR.user}:${OPERATOR.password}`)}`
    const answer = await fetch(`http://127.0.0.1:${ports[service]}${path}`, {
      ...request,
      headers: { authorization, connection: 'close', ...(request.headers as Record<string, string>) },
      redirect: 'manual',
      signal: AbortSignal.timeout(TIMEOUT_MS),
    })
    const text = await answer.text()
    if (answer.status < 400) return { text, headers: answer.headers }
    throw new Error(`${service} answered ${path} with ${answer.status}: ${text.slice(0, 200)}`)
  }

  async usage({ process }: SoakNode, question: ProbeRequest = {}): Promise<Usage> {
    const memory = await process.exchange<Memory>(question, 'memory')
    return { ...memory, descriptors: descriptors(process.pid), disk: directorySize(process.data) }
  }

  /** The CPU time of the nodes and of this process. Throws if a node has exited. */
  cpuMs(): number {
    const ended = this.processes.nodes.find(({ running }) => !running)
    if (ended !== undefined) throw new Error(`node ${ended.id} has ended:\n${ended.errors()}${ended.output().at(-1)}`)
    return this.processes.nodes.reduce((sum, { pid }) => sum + cpuMs(pid), cpuMs(process.pid))
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.processes.close()
  }
}

async function addServices(node: ProcessNode): Promise<SoakNode> {
  const [saslPort = 0, consolePort = 0, registryPort = 0] = await freePorts(3)
  const forClients = `PLAINTEXT://127.0.0.1:${node.port},LOGIN://127.0.0.1:${saslPort}`
  const lines = [
    `listeners=${forClients},CONTROLLER://127.0.0.1:${node.peerPort}`,
    `advertised.listeners=${forClients}`,
    'listener.security.protocol.map=PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT',
    'inter.broker.listener.name=PLAINTEXT',
    'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256',
    `listener.name.login.plain.sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required user_${OPERATOR.user}="${OPERATOR.password}";`,
    'authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer',
    `super.users=User:ANONYMOUS;User:${OPERATOR.user}`,
    `console.listener=127.0.0.1:${consolePort}`,
    `schema.registry.listener=127.0.0.1:${registryPort}`,
  ]
  appendFileSync(node.configFile, `${lines.join('\n')}\n`)
  return { process: node, saslPort, ports: { http: node.httpPort, console: consolePort, registry: registryPort } }
}

/** Returns a directory's size, tolerating files that the node deletes during the scan. */
function directorySize(path: string): number {
  try {
    const stat = statSync(path)
    return stat.isDirectory()
      ? readdirSync(path).reduce((sum, name) => sum + directorySize(join(path, name)), 0)
      : stat.size
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return 0
    throw error
  }
}
