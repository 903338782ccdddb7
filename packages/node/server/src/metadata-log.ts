import { type DirEntry, type Disk, fromCallback, type MillraceError, type World } from '@millrace/base'
import { readControllers } from '@millrace/broker'
import { type QuorumConfig, readIdentity } from '@millrace/controller'
import { brokerConfigValue, parseBoolean, type Properties } from '@millrace/settings'
import { type FormattedDirectory, METADATA_LOG } from './directories.ts'
import { foreignDirectoryError, readMeta } from './meta-properties.ts'
import type { NodeConfig } from './node-config.ts'

/**
 * Finds the log directory that holds a controller's metadata log, without modifying anything. This is usually
 * `config.metadataDir`.
 *
 * After a change of settings, the metadata log may be in another log directory. That directory is then returned,
 * because starting with an empty log would lose the cluster's metadata. Rejects if the directory with the log is no
 * longer configured at all.
 */
export async function findMetadataLog({ disk, log }: World, config: NodeConfig): Promise<string> {
  const { metadataDir, logDirs, nodeId } = config
  const others = logDirs.filter((path) => path !== metadataDir)
  // Use the configured directory if it has the metadata log, and also if its disk is unreadable. `openDirectories`
  // reports the disk failure later.
  if ((await hasMetadataLog(disk, metadataDir)) ?? true) return metadataDir
  const [found, another] = await withMetadataLog(disk, others)
  if (found !== undefined && another !== undefined)
    throw foreignDirectoryError(
      `The directories ${found} and ${another} both have a metadata log, and ${metadataDir} has none.`,
      `Set metadata.log.dir to the directory in which it was last, and delete the directory ${METADATA_LOG} in the other one.`,
    )
  if (found !== undefined) {
    const move = `to move it, stop the node, and move ${found}/${METADATA_LOG} into ${metadataDir}`
    log.warn({ directory: found }, `the metadata log is in ${found} and stays there; ${move}`)
    return found
  }
  const [leftOut] = await withMetadataLog(disk, await formerDirectories(disk, [metadataDir, ...others], nodeId))
  if (leftOut === undefined) return metadataDir
  throw foreignDirectoryError(
    `The metadata log of this node is in ${leftOut}, which is not in log.dirs or metadata.log.dir any more.`,
    `Set metadata.log.dir=${leftOut}, or move the directory ${leftOut}/${METADATA_LOG} into ${metadataDir}.`,
  )
}

/**
 * Evidence from the log directories that this node already belongs to a cluster. It keeps a controller that has lost
 * its metadata log from creating a new cluster.
 */
export type ClusterEvidence = Required<Pick<QuorumConfig, 'bootstrapBlocker' | 'known'>>

/** What is known about a node apart from the contents of its directories. */
interface NodeSetup {
  readonly properties: Properties
  readonly missingMounts: readonly string[]
}

export async function findClusterEvidence(
  { disk }: World,
  directories: readonly FormattedDirectory[],
  setup: NodeSetup,
): Promise<ClusterEvidence> {
  const paths = directories.filter(({ failure }) => failure === null).map(({ path }) => path)
  const known = await new Promise<ClusterEvidence['known']>((resolve) => readControllers(disk, paths, resolve))
  if (directories.some(({ clusterId }) => clusterId !== null)) return { known, bootstrapBlocker: null }
  return { known, bootstrapBlocker: (await bootstrapBlocker(disk, directories)) ?? missingDiskError(setup) }
}

/** Returns an error if the directories seem to be empty only because the node lacks its disk, and otherwise null. */
function missingDiskError({ properties, missingMounts: [mount] }: NodeSetup): MillraceError | null {
  if (!parseBoolean(brokerConfigValue(properties, 'auto.create.cluster.enable')))
    return foreignDirectoryError(
      'This node would create a new cluster, because its directories are empty, but auto.create.cluster.enable is false.',
      'Mount its disk, or correct log.dirs. For a new cluster, start it once with --override auto.create.cluster.enable=true.',
    )
  if (mount === undefined) return null
  return foreignDirectoryError(
    `This node would create a new cluster, but ${mount} is listed in /etc/fstab and is not mounted.`,
    'Mount the disk, or remove its line from /etc/fstab.',
  )
}

/**
 * Checks whether it is safe to bootstrap a new cluster. Returns an error if a directory holds partitions or is
 * unreadable, and otherwise null.
 */
async function bootstrapBlocker(disk: Disk, directories: readonly FormattedDirectory[]): Promise<MillraceError | null> {
  for (const { path, failure } of directories) {
    if (failure !== null)
      return foreignDirectoryError(
        `This node would create a new cluster, but cannot read the directory ${path}, which may belong to one: ${failure.message}`,
        'Mount or repair its disk, or take the directory out of log.dirs.',
      )
    const entries = await fromCallback<readonly DirEntry[]>((done) => disk.list(path, done))
    const partition = entries.find(({ name, kind }) => kind === 'directory' && /-\d+$/.test(name))
    if (partition !== undefined)
      return foreignDirectoryError(
        `This node would create a new cluster, but the directory ${path} has the data of one (${partition.name}).`,
        'Name the directory or the controllers that have its metadata log, in metadata.log.dir or controller.quorum.voters. For a new cluster set empty directories in log.dirs.',
      )
  }
  return null
}

/** Whether the directory holds a metadata log, or null if the disk cannot be read. */
export async function hasMetadataLog(disk: Disk, path: string): Promise<boolean | null> {
  const directory = `${path}/${METADATA_LOG}`
  const identity = await fromCallback<{ kind: string }>((done) => readIdentity(disk, directory, done)).catch(() => null)
  return identity === null ? null : identity.kind !== 'absent'
}

async function withMetadataLog(disk: Disk, paths: readonly string[]): Promise<readonly string[]> {
  const found: string[] = []
  for (const path of paths) if ((await hasMetadataLog(disk, path)) === true) found.push(path)
  return found
}

/** Returns the log directories that were in use at the previous startup but are missing from `paths`. */
async function formerDirectories(disk: Disk, paths: readonly string[], nodeId: number): Promise<readonly string[]> {
  const former = new Set<string>()
  for (const path of paths) {
    // Ignore errors here, since `openDirectories` reports them.
    const meta = await readMeta(disk, path, nodeId).catch(() => null)
    for (const known of meta?.known ?? []) if (!paths.includes(known.path)) former.add(known.path)
  }
  return [...former]
}
