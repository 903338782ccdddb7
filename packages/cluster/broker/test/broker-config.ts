import type { BrokerConfig } from '../src/index.ts'

/** Returns the configuration of a test broker. The hosts are named `b1`, `b2` and so on. */
export function brokerConfig(nodeId: number, more: Partial<BrokerConfig> = {}): BrokerConfig {
  return {
    nodeId,
    clusterId: null,
    clusterIdLearned: () => {},
    rack: null,
    incarnationId: 'iAAAAAAAAAAAAAAAAAAAAA',
    listeners: [],
    peerAddress: { host: `b${nodeId}`, port: 1 },
    controllers: [],
    logDirs: [],
    flushMode: 'fsync',
    properties: new Map(),
    heartbeatMs: 2_000,
    sessionTimeoutMs: 9_000,
    replicaLagTimeMaxMs: 30_000,
    maxRequestBytes: 100 * 1024 * 1024,
    idleConnectionMs: 600_000,
    controlledShutdownTimeoutMs: 30_000,
    ...more,
  }
}
