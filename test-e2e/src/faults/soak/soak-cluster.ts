import { appendFileSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import type { ProcessNode } from '@millrace/chaos'
import { type Client, type ClientOptions, createClient } from '@millrace/client'
import { freePorts } from '../../../../packages/node/testing/src/ports.ts'
import { MAIN, millraceFrom } from '../../harness/cluster/node-program.ts'
import { cpuMs, descriptors } from '../../harness/cluster/proc.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { addSaslListener } from '../../harness/cluster/secure-listeners.ts'
import type { Stage } from '../../harness/trial/stage.ts'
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

/** Runs the nodes from source, because the probe cannot override limits inside a bundle. */
const PROBED = millraceFrom(MAIN, '--expose-gc', '--import', join(import.meta.dirname, 'probe.ts'))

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

  private constructor(nodes: readonly SoakNode[]) {
    this.nodes = nodes
  }

  static async start(stage: Stage, count: number): Promise<SoakCluster> {
    const lines = [...FEW_INTERNAL_PARTITIONS, ...SHORT_RETENTION, ...LONG_TIMEOUTS]
    const processes = await prepareCluster(count, [...lines, `default.replication.factor=${count}`], PROBED)
    const nodes = await Promise.all(processes.nodes.map(addServices))
    await (await stage.open(processes)).client.admin.createTopic({ name: STEADY_TOPIC, partitions: 3 })
    return new SoakCluster(nodes)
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
    return this.nodes.reduce((sum, node) => sum + cpuMs(node.process.pid), cpuMs(process.pid))
  }
}

async function addServices(node: ProcessNode): Promise<SoakNode> {
  const [consolePort = 0, registryPort = 0] = await freePorts(2)
  const { port: saslPort } = await addSaslListener(node, { tls: false, users: { [OPERATOR.user]: OPERATOR.password } })
  const lines = [
    'sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256',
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
