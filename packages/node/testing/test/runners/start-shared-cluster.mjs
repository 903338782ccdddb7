import { createTestCluster } from '@millrace/testing'

export default async function start() {
  const cluster = await createTestCluster({ topics: { shared: {} } })
  process.env.KAFKA_BROKERS = cluster.bootstrap.join(',')
  // Vitest calls what is returned at the end, jest the function of its option globalTeardown.
  globalThis.closeSharedCluster = () => cluster.close()
  return globalThis.closeSharedCluster
}
