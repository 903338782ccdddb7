import { MillraceError } from '@millrace/base'
import { type NodeConfig, readNodeConfig } from '@millrace/server'

/** The URL that stands for a test cluster's own bucket. */
export const MEMORY_BUCKET_URL = 'file:///test-cluster-memory'

/** Tiered storage settings with short intervals, so that tests need not wait for uploads and local retention. */
export const TIERED_STORAGE: Readonly<Record<string, string>> = {
  'remote.log.storage.url': MEMORY_BUCKET_URL,
  'remote.log.manager.task.interval.ms': '100',
  'log.retention.check.interval.ms': '100',
}

/** Returns the settings that put a node in a rack and make it direct consumers to a replica in their own rack. */
export function rackSettings(rack: string | undefined): Readonly<Record<string, string>> {
  if (rack === undefined) return {}
  return { 'broker.rack': rack, 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' }
}

/**
 * Returns a node's host name on the inter-node network. A secured cluster uses loopback addresses, because any other
 * address would require inter-node TLS.
 */
function nodeName(id: number, isSecured: boolean): string {
  return isSecured ? `127.0.1.${id}` : `node${id}`
}

/**
 * Creates the configuration of a node. Nodes reach each other by name over a network in memory, which uses no ports.
 */
export function buildNodeConfig(
  id: number,
  ports: readonly number[],
  properties: Readonly<Record<string, string>>,
  {
    isSecured = false,
    extraPorts = [],
  }: { readonly isSecured?: boolean; readonly extraPorts?: readonly number[] } = {},
): NodeConfig {
  const main = `${isSecured ? 'CLIENTS' : 'PLAINTEXT'}://127.0.0.1:${ports[id - 1]}`
  const clients = [main, ...extraPorts.map((port) => `EXTRA${port}://127.0.0.1:${port}`)].join()
  const extraProtocols = extraPorts.map((port) => `,EXTRA${port}:PLAINTEXT`).join('')
  const settings: Record<string, string> = {
    'process.roles': 'broker,controller',
    'node.id': String(id),
    'controller.quorum.voters': ports.map((_, at) => `${at + 1}@${nodeName(at + 1, isSecured)}:1`).join(','),
    listeners: `${clients},CONTROLLER://${nodeName(id, isSecured)}:1`,
    'advertised.listeners': clients,
    'controller.listener.names': 'CONTROLLER',
    'listener.security.protocol.map': `PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL${extraProtocols}`,
    'log.dirs': '/data',
    'group.initial.rebalance.delay.ms': '0',
    // Disable the audit log, so that topic listings show only the topics that the test created.
    'changes.topic.enable': 'false',
    // A node that a test slows down or pauses must keep its roles, so that the test sees the effect.
    'auto.demotion.enable': 'false',
    ...properties,
  }
  const text = Object.entries(settings).map(([key, value]) => `${key}=${value}`)
  const { config, problems } = readNodeConfig(text.join('\n'), 'localhost')
  if (config !== null) return config
  throw new MillraceError('CONFIG_INVALID', problems.map(({ message }) => message).join('\n'), {
    fix: 'Correct the properties given to createTestCluster.',
  })
}
