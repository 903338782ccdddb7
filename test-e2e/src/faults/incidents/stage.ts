import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient } from '@millrace/client'
import { CLI, MILLRACE } from '../../harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import type { NodeFault } from './node-faults.ts'

/** Each topic has one producer and one consumer group. */
export const APPLICATIONS = [
  { producer: 'checkout', topic: 'orders', group: 'billing' },
  { producer: 'warehouse', topic: 'parcels', group: 'tracking' },
] as const
export type Application = (typeof APPLICATIONS)[number]

const NODE_FAULTS = join(import.meta.dirname, 'node-faults.ts')
const ignore = (): void => undefined
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const SETTINGS = [...FEW_INTERNAL_PARTITIONS, 'default.replication.factor=3']
const BROKERS = [1, 2, 3]
/** How often each producer sends a record to each partition. */
const INTERVAL_MS = 500
const RECORD_BYTES = 1_000
const MAX_MESSAGE_BYTES = 20_000

/** Three nodes under a light load, with switches for the incidents. */
export class Stage {
  readonly cluster: Cluster
  readonly operator: Client
  /** The application whose records are too large for its topic. */
  oversized: Application | null = null
  /** The application whose handler fails. */
  failing: Application | null = null
  acknowledged = 0
  private readonly clients: Client[] = []
  private isStopped = false

  private constructor(cluster: Cluster) {
    this.cluster = cluster
    this.operator = this.connect('operator')
  }

  /** Prepares the cluster. If `consolePort` is given, node 1 serves the console on it. */
  static async prepare(consolePort: number | undefined): Promise<Stage> {
    const cluster = await prepareCluster(BROKERS.length, SETTINGS, {
      ...MILLRACE,
      command: (file) => [process.execPath, '--import', NODE_FAULTS, CLI, 'server', '--config', file],
    })
    if (consolePort !== undefined)
      appendFileSync(cluster.node(1).configFile, `console.listener=127.0.0.1:${consolePort}\n`)
    return new Stage(cluster)
  }

  async start(): Promise<void> {
    await this.cluster.startAll()
    const assignments = BROKERS.map((leader) => [leader, ...BROKERS.filter((id) => id !== leader)])
    const configs = { 'max.message.bytes': String(MAX_MESSAGE_BYTES) }
    for (const application of APPLICATIONS) {
      await this.operator.admin.createTopic({ name: application.topic, assignments, configs })
      void this.produce(application)
      void this.consume(application)
    }
  }

  setFault(broker: number, fault: NodeFault): void {
    const node = this.cluster.node(broker)
    writeFileSync(`${node.configFile}.fault`, fault)
    process.kill(node.pid, 'SIGUSR2')
  }

  async stop(): Promise<void> {
    this.isStopped = true
    await Promise.allSettled(this.clients.map((client) => client.close({ timeoutMs: 0 })))
    await this.cluster.close()
  }

  /**
   * Creates a client that logs nothing, because its log messages could reveal the incident that a `--drill` user is
   * meant to diagnose.
   */
  private connect(clientId: string): Client {
    const client = createClient({ bootstrap: this.cluster.bootstrap, clientId, logger: SILENT })
    this.clients.push(client)
    return client
  }

  private async produce(application: Application): Promise<void> {
    const { topic } = application
    const producer = this.connect(application.producer).producer()
    while (!this.isStopped) {
      const value = 'x'.repeat(this.oversized === application ? 2 * MAX_MESSAGE_BYTES : RECORD_BYTES)
      const sends = BROKERS.map((_, partition) => producer.send({ topic, partition, value }))
      await Promise.allSettled([sleep(INTERVAL_MS), ...sends.map((sent) => sent.then(() => this.acknowledged++))])
    }
  }

  private async consume(application: Application): Promise<void> {
    const { group, topic } = application
    const consumer = this.connect(group).consumer({ group, topics: [topic] })
    try {
      await consumer.run({ retry: { delays: ['30s', '5m', '1h', '1d'] } }, () => {
        if (this.failing === application) throw new Error('the database refuses connections')
      })
    } catch (error) {
      if (!this.isStopped) throw error
    }
  }
}
