import { createTestCluster } from '@millrace/testing'

export default async function start() {
  const cluster = await createTestCluster({ topics: { shared: {} } })
  process.env.KAFKA_BROKERS = cluster.bootstrap.join(',')
  // For teardown, Vitest calls the returned function, and Jest's `globalTeardown` calls the global one.
  globalThis.closeSharedCluster = () => cluster.close()
  return globalThis.closeSharedCluster
}
