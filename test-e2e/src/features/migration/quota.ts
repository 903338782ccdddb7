import type { Cluster } from '@millrace/chaos'
import type { Client } from '@millrace/client'

/** The client IDs with which the mirroring brokers and the CLI read the source. */
const READERS = { copy: 'millrace-migration', verify: 'millrace-migrate' } as const

/**
 * Sets a `consumer_byte_rate` quota for the migration's clients in Apache Kafka, and makes Kafka's brokers log each
 * throttled fetch.
 */
export async function setQuota({ admin }: Client, bytesPerSecond: number): Promise<void> {
  const quotas = { consumer_byte_rate: bytesPerSecond }
  await admin.quotas.alter(Object.values(READERS).map((clientId) => ({ entity: { clientId }, quotas })))
  for (const { id } of (await admin.describeCluster()).brokers) {
    const loggers = { type: 'broker-logger', name: String(id) } as const
    const [all = []] = await admin.configs.describe([loggers])
    // Match the logger by suffix, because its Java package depends on the Kafka version.
    const names = all.map(({ name }) => name).filter((name) => name.endsWith('.ClientQuotaManager'))
    await admin.configs.alter([{ ...loggers, changes: Object.fromEntries(names.map((name) => [name, 'DEBUG'])) }])
  }
}

/** Counts the throttled fetches in the brokers' log output. */
export function throttledFetches({ nodes }: Cluster): Readonly<Record<keyof typeof READERS, number>> {
  const lines = nodes.flatMap((node) => node.output()).filter((line) => line.includes('Quota violated'))
  const count = (clientId: string): number => lines.filter((line) => line.includes(`:${clientId})`)).length
  return { copy: count(READERS.copy), verify: count(READERS.verify) }
}
