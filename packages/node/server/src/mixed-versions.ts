import type { World } from '@millrace/base'
import { findOlderNodes, mixedVersionsError } from '@millrace/controller'
import { OLDEST_LEVEL } from '@millrace/metadata'
import { PROTOCOL_VERSION } from '@millrace/rpc'
import type { FormattedDirectory } from './directories.ts'
import { hasMetadataLog } from './metadata-log.ts'
import type { NodeConfig } from './node-config.ts'

/**
 * Rejects if this node is about to join a running cluster that cannot be upgraded node by node. Call it before any log
 * is opened, so that the earlier version finds the directories as it left them.
 */
export async function refuseMixedVersions(
  world: World,
  config: NodeConfig,
  directories: readonly FormattedDirectory[],
): Promise<void> {
  const clusterId = directories.find((directory) => directory.clusterId !== null)?.clusterId ?? null
  if (clusterId === null || directories.some(({ finalizedLevel = 0 }) => finalizedLevel >= OLDEST_LEVEL)) return
  // Millrace 0.4 marks only a directory that holds the metadata log. Any other node learns the level when it registers.
  const hasLog = config.controller && (await hasMetadataLog(world.disk, config.metadataDir)) === true
  const oldestVersion = hasLog ? PROTOCOL_VERSION : OLDEST_LEVEL
  const addresses = [...config.voters.map(({ address }) => address), ...config.bootstrapControllers]
  const targets = addresses.map((address) => ({ address, purpose: 'broker' as const }))
  const older = await new Promise<readonly string[]>((resolve) =>
    findOlderNodes(world, targets, { clusterId, nodeId: config.nodeId, oldestVersion }, resolve),
  )
  if (older.length > 0) throw mixedVersionsError(older)
}
