// Gives the recovery in `@millrace/restore` access to the directories of a stopped node.
import { type DirEntry, fromCallback, MillraceError, RECOVERY_FILE, type Uuid, type World } from '@millrace/base'
import type { RecoveryOptions, Survivor } from '@millrace/restore'
import { type FormattedDirectory, type LockDirectory, METADATA_LOG } from './directories.ts'
import { tieringModule } from './lazy-modules.ts'
import { readMeta, writeMeta } from './meta-properties.ts'
import type { NodeConfig } from './node-config.ts'
import { type NodeDirectories, openNodeDirectories } from './node-directories.ts'
import { withPeerSecurity } from './security/protections.ts'

/**
 * Recovers a cluster from this node, which must be stopped. Resolves with the ID of the new cluster, or with null
 * after a dry run. If an earlier call was interrupted while it wrote, this one completes it without a plan.
 */
export async function recoverNode(
  world: World,
  config: NodeConfig,
  { lock, ...options }: RecoveryOptions & { readonly lock?: LockDirectory },
): Promise<string | null> {
  if (!config.broker || !config.controller)
    throw new MillraceError('REQUEST_REFUSED', `Node ${config.nodeId} is not both a broker and a controller.`, {
      fix: 'Recover from a node that has both roles, or restore the cluster from its bucket.',
    })
  const paths = [...config.logDirs, config.metadataDir]
  const metas = await Promise.all(paths.map((path) => readMeta(world.disk, path, config.nodeId)))
  if (metas.every((meta) => meta === null)) throw noCluster(config)
  const own = await withPeerSecurity(world, config.security)
  const opened = await openNodeDirectories(own, config, lock)
  const { finishRecovery, recoverSurvivor } = await tieringModule.get()
  const survivor = toSurvivor(own, config, opened)
  if (await isInterrupted(own, opened)) return options.dryRun ? null : finishRecovery(survivor)
  const clusterId = opened.directories.find((directory) => directory.clusterId !== null)?.clusterId ?? null
  if (clusterId === null) throw noCluster(config)
  return recoverSurvivor({ ...survivor, clusterId }, options)
}

/** Completes a recovery that was interrupted, if there is one. Resolves with the directories as they are then. */
export async function completeRecovery(
  world: World,
  config: NodeConfig,
  opened: NodeDirectories,
): Promise<NodeDirectories> {
  if (!config.controller || !(await isInterrupted(world, opened))) return opened
  world.log.info({}, 'completing an interrupted recovery')
  const clusterId = await (await tieringModule.get()).finishRecovery(toSurvivor(world, config, opened))
  return { ...opened, directories: opened.directories.map((directory) => ({ ...directory, clusterId })) }
}

async function isInterrupted({ disk }: World, { metadataDir }: NodeDirectories): Promise<boolean> {
  const entries = await fromCallback<readonly DirEntry[]>((done) =>
    disk.list(`${metadataDir}/${METADATA_LOG}`, (error, found) =>
      error?.code === 'ENOENT' ? done(null, []) : done(error, found),
    ),
  )
  return entries.some(({ name }) => name === RECOVERY_FILE)
}

function toSurvivor(
  world: World,
  config: NodeConfig,
  { directories, metadataDir }: NodeDirectories,
): Omit<Survivor, 'clusterId'> {
  const { nodeId, properties, flushMode, voters } = config
  const offline = directories.find(({ failure }) => failure !== null)
  if (offline !== undefined)
    throw new MillraceError(
      'IO_FAILED',
      `The log directory ${offline.path} cannot be used: ${offline.failure?.message}`,
      {
        fix: 'Repair its disk, or take it out of log.dirs.',
      },
    )
  const at = (path: string): FormattedDirectory => directories.find((dir) => dir.path === path) as FormattedDirectory
  const setAll = async (clusterId: Uuid | null): Promise<void> => {
    for (const { path } of directories) {
      const meta = await readMeta(world.disk, path, nodeId)
      if (meta !== null) await writeMeta(world.disk, path, nodeId, { ...meta, clusterId })
    }
  }
  return {
    world,
    nodeId,
    properties,
    flushMode,
    voters,
    address: config.peer.advertised,
    logDirs: config.logDirs.map(at),
    metadata: { path: `${metadataDir}/${METADATA_LOG}`, directoryId: at(metadataDir).directoryId },
    // Remove the former ID everywhere first, because a node with directories of two clusters does not start.
    setClusterId: (clusterId) => setAll(null).then(() => setAll(clusterId)),
  }
}

function noCluster({ nodeId, logDirs }: NodeConfig): MillraceError {
  return new MillraceError('REQUEST_REFUSED', `Node ${nodeId} has no data of a cluster in ${logDirs.join(', ')}.`, {
    fix: 'Run the command on the node that survived, with its settings.',
  })
}
