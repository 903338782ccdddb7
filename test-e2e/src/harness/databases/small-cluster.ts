import { createTestCluster, type TestCluster } from '@millrace/testing'

/**
 * Broker settings with few internal partitions. The default of fifty per topic would dominate the CPU time of a short
 * run.
 */
export const FEW_PARTITIONS = { 'offsets.topic.num.partitions': '3', 'transaction.state.log.num.partitions': '3' }

/** One node in this process, for a worker and its connectors. */
export function startSmallCluster(): Promise<TestCluster> {
  return createTestCluster({ properties: FEW_PARTITIONS, timeoutMs: 30_000 })
}
