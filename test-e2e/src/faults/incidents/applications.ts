import { appendFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '@millrace/chaos'
import type { Client } from '@millrace/client'
import { FEW_INTERNAL_PARTITIONS, prepareCluster } from '../../harness/cluster/local-cluster.ts'
import { CLI, millraceFrom } from '../../harness/cluster/node-program.ts'
import { Load } from '../../harness/trial/load.ts'
import type { Stage } from '../../harness/trial/stage.ts'
import type { NodeFault } from './node-faults.ts'

/** Each topic has one producer and one consumer group. */
export const APPLICATIONS = [
  { producer: 'checkout', topic: 'orders', group: 'billing' },
  { producer: 'warehouse', topic: 'parcels', group: 'tracking' },
] as const
export type Application = (typeof APPLICATIONS)[number]

const FAULTY = millraceFrom(CLI, '--import', join(import.meta.dirname, 'node-faults.ts'))
const ignore = (): void => undefined
/** The clients log nothing, because their messages could reveal the incident of a drill. */
const SILENT = { debug: ignore, info: ignore, warn: ignore, error: ignore }
const SETTINGS = [...FEW_INTERNAL_PARTITIONS, 'default.replication.factor=3']
const BROKERS = [1, 2, 3]
/** Each producer sends two records per second to each partition. */
const RATE = 2 * BROKERS.length
const RECORD_BYTES = 1_000
const MAX_MESSAGE_BYTES = 20_000

/** Three nodes under a light load, with switches for the incidents. */
export interface Site {
  readonly cluster: Cluster
  readonly operator: Client
  /** The application whose records are too large for its topic. */
  oversized: Application | null
  /** The application whose handler fails. */
  failing: Application | null
  acknowledged: number
}

/** If `consolePort` is given, node 1 serves the console on it. */
export async function openSite(stage: Stage, consolePort: number | undefined): Promise<Site> {
  const cluster = await prepareCluster(BROKERS.length, SETTINGS, FAULTY)
  if (consolePort !== undefined)
    appendFileSync(cluster.node(1).configFile, `console.listener=127.0.0.1:${consolePort}\n`)
  await stage.open(cluster)
  const connect = (clientId: string): Client => stage.connect({ clientId, logger: SILENT })
  const site: Site = { cluster, operator: connect('operator'), oversized: null, failing: null, acknowledged: 0 }
  const assignments = BROKERS.map((leader) => [leader, ...BROKERS.filter((id) => id !== leader)])
  const configs = { 'max.message.bytes': String(MAX_MESSAGE_BYTES) }
  for (const application of APPLICATIONS) {
    const { topic, group } = application
    await site.operator.admin.createTopic({ name: topic, assignments, configs })
    const producer = connect(application.producer).producer()
    let inFlight = 0
    void new Load(stage, { rate: RATE }, async (number) => {
      // A throttled producer builds no backlog, which would outlast its incident.
      if (inFlight === BROKERS.length) return
      inFlight++
      const value = 'x'.repeat(site.oversized === application ? 2 * MAX_MESSAGE_BYTES : RECORD_BYTES)
      await producer.send({ topic, partition: number % BROKERS.length, value }).finally(() => inFlight--)
      site.acknowledged++
    })
    const consuming = connect(group)
      .consumer({ group, topics: [topic] })
      .run({ retry: { delays: ['30s', '5m', '1h', '1d'] } }, () => {
        if (site.failing === application) throw new Error('the database refuses connections')
      })
    void stage.attempt('consumer-failed', consuming)
  }
  return site
}

export function setFault({ cluster }: Site, broker: number, fault: NodeFault): void {
  writeFileSync(`${cluster.node(broker).configFile}.fault`, fault)
  process.kill(cluster.node(broker).pid, 'SIGUSR2')
}
