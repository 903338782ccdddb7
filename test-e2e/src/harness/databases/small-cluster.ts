import { createTestCluster, type TestCluster } from '@millrace/testing'

/** Settings of brokers. With the default of fifty partitions each, these internal topics take much of the CPU time of a short run. */
export const FEW_PARTITIONS = { 'offsets.topic.num.partitions': '3', 'transaction.state.log.num.partitions': '3' }

/** One node in this process, for a worker and its connectors. */
export function startSmallCluster(): Promise<TestCluster> {
  return createTestCluster({ properties: FEW_PARTITIONS, timeoutMs: 30_000 })
}
