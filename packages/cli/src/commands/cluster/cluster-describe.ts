import { type ClusterView, viewCluster } from '@millrace/operations'
import { formatAddress, sizeText } from '@millrace/base'
import type { Client } from '@millrace/client'
import { diagnoseHealth } from '@millrace/diagnostics'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { displayName, print, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'

const HEALTH_TIMEOUT_MS = 5_000

/** Lists the registered brokers with their replica counts, leader counts and sizes. */
export async function describeBrokers(options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    // The brokers can be listed without an active controller, and without the permission to see their health.
    const judged = admin.health.describe({ timeoutMs: HEALTH_TIMEOUT_MS }).catch(() => null)
    const [view, health] = await Promise.all([viewCluster(admin), judged])
    const demotions = new Map(health?.brokers.map(({ id, demotion }) => [id, demotion ?? undefined]))
    const rows = await Promise.all(
      view.brokers.map(async (broker) => ({
        ...describeBroker(view, broker),
        demotion: demotions.get(broker.id),
        ...(broker.isRunning ? await fetchReport(admin, broker.id) : NO_REPORT),
      })),
    )
    if (options.json === true) for (const row of rows) printJson(row)
    else
      printTable(
        ['BROKER', 'ADDRESS', 'STATE', 'RACK', 'REPLICAS', 'LEADERS', 'SIZE', 'VERSION'],
        rows.map(({ broker, address, state, rack, replicas, leaders, bytes, version, demotion }) => [
          broker,
          address,
          demotion === undefined ? state : `${state},${demotion.stage}`,
          rack ?? '-',
          replicas,
          leaders,
          bytes === null ? '-' : sizeText(bytes),
          version ?? '-',
        ]),
      )
    if (options.json !== true) for (const { message } of diagnoseHealth(health)) print(`\n${message}\n`)
    const name = rows.find((row) => row.clusterName !== undefined)?.clusterName
    if (options.json !== true && name !== undefined) print(`\nCluster name: ${displayName(name)}\n`)
    const balancing = rows.find((row) => row.balancing !== undefined)?.balancing
    if (options.json !== true && balancing !== undefined) print(`\nAutomatic balancing: ${balancing}\n`)
  })
}

/** The status values that a broker reports along with its settings. */
interface Report {
  /** The broker's version, or null if it reports none (as with Apache Kafka). */
  readonly version: string | null
  /** The state of automatic balancing. Absent while balancing is off. */
  readonly balancing?: string
  readonly clusterName?: string
}

const NO_REPORT: Report = { version: null }

async function fetchReport(admin: Client['admin'], broker: number): Promise<Report> {
  const settings = await admin.brokerConfigs(broker).catch(() => [])
  const valueOf = (wanted: string): string | null => settings.find(({ name }) => name === wanted)?.value ?? null
  const balancing = valueOf('auto.balance.status')
  const clusterName = valueOf('cluster.name')
  return {
    version: valueOf('millrace.version'),
    ...(balancing !== null && { balancing }),
    ...(clusterName && { clusterName }),
  }
}

function describeBroker({ topics, logDirs }: ClusterView, broker: ClusterView['brokers'][number]) {
  const { id, host, port, rack, isRunning, isOpen } = broker
  const partitions = topics.flatMap((topic) => topic.partitions)
  const own = logDirs.filter((logDir) => logDir.broker === id)
  const stored = own.flatMap(({ replicas }) => replicas).reduce((sum, { bytes }) => sum + bytes, 0)
  return {
    broker: id,
    address: formatAddress({ host, port }),
    state: !isRunning ? 'stopped' : isOpen ? 'running' : 'cordoned',
    rack,
    replicas: partitions.filter(({ replicas }) => replicas.includes(id)).length,
    leaders: partitions.filter(({ leader }) => leader === id).length,
    /** The size of the broker's data, or null if the broker does not respond. */
    bytes: own.length === 0 ? null : stored,
  }
}
