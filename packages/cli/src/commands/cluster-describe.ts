import { type ClusterView, viewCluster } from '@millrace/operations'
import { addressText, sizeText } from '@millrace/base'
import type { Client } from '@millrace/client'
import { type ClusterOptions, withClient } from '../connect.ts'
import { printJson, printTable } from '../output.ts'

/** Lists the registered brokers with what they store and lead. */
export async function describeBrokers(options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const view = await viewCluster(admin)
    const rows = await Promise.all(
      view.brokers.map(async (broker) => ({
        ...describeBroker(view, broker),
        version: broker.isRunning ? await versionOf(admin, broker.id) : null,
      })),
    )
    if (options.json === true) for (const row of rows) printJson(row)
    else
      printTable(
        ['BROKER', 'ADDRESS', 'STATE', 'RACK', 'REPLICAS', 'LEADERS', 'SIZE', 'VERSION'],
        rows.map(({ broker, address, state, rack, replicas, leaders, bytes, version }) => [
          broker,
          address,
          state,
          rack ?? '-',
          replicas,
          leaders,
          bytes === null ? '-' : sizeText(bytes),
          version ?? '-',
        ]),
      )
  })
}

/** Null for a broker that does not report it, such as one of Apache Kafka. */
async function versionOf(admin: Client['admin'], broker: number): Promise<string | null> {
  const settings = await admin.brokerConfigs(broker).catch(() => [])
  return settings.find(({ name }) => name === 'millrace.version')?.value ?? null
}

function describeBroker({ topics, logDirs }: ClusterView, broker: ClusterView['brokers'][number]) {
  const { id, host, port, rack, isRunning, isOpen } = broker
  const partitions = topics.flatMap((topic) => topic.partitions)
  const own = logDirs.filter((one) => one.broker === id)
  const stored = own.flatMap(({ replicas }) => replicas).reduce((sum, { bytes }) => sum + bytes, 0)
  return {
    broker: id,
    address: addressText({ host, port }),
    state: !isRunning ? 'stopped' : isOpen ? 'running' : 'cordoned',
    rack,
    replicas: partitions.filter(({ replicas }) => replicas.includes(id)).length,
    leaders: partitions.filter(({ leader }) => leader === id).length,
    /** Null if the broker does not respond. */
    bytes: own.length === 0 ? null : stored,
  }
}
