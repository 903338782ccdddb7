import { afterTicks, IoError, MillraceError, type Timers, type World } from '@millrace/base'
import { type FormattedDirectory, type WithTimeout, type LockDirectory, openDirectories } from './directories.ts'
import { findMetadataLog } from './metadata-log.ts'
import type { NodeConfig } from './node-config.ts'

/** The timeout for each startup step that makes a few disk calls. */
const SECONDS = 20

export interface NodeDirectories {
  readonly directories: readonly FormattedDirectory[]
  /** The directory that holds the metadata log. */
  readonly metadataDir: string
}

/**
 * Opens a node's directories, and finds the directory that holds the metadata log. A directory whose disk hangs is
 * treated as offline.
 */
export async function openNodeDirectories(
  world: World,
  config: NodeConfig,
  lock?: LockDirectory,
): Promise<NodeDirectories> {
  const limit: WithTimeout = (path, work) => withDiskTimeout(world.timers, path, work)
  const metadataDir = config.controller
    ? await limit(config.metadataDir, findMetadataLog(world, config))
    : config.metadataDir
  const paths = [...new Set([...config.logDirs, config.metadataDir])]
  const directories = await openDirectories(world, paths, config.nodeId, lock, limit)
  if (config.controller) for (const path of [metadataDir, config.metadataDir]) checkMetadataDirectory(directories, path)
  return { directories, metadataDir }
}

/**
 * Throws if the metadata log's directory has failed. A controller must not start without its stored Raft votes and log
 * entries, because the quorum could then lose committed changes.
 */
function checkMetadataDirectory(directories: readonly FormattedDirectory[], metadataDir: string): void {
  const failure = directories.find(({ path }) => path === metadataDir)?.failure ?? null
  if (failure === null) return
  const message = `The directory ${metadataDir} of the metadata log cannot be used: ${failure.message}`
  throw new MillraceError('IO_FAILED', `${message}. A controller cannot start without it.`, {
    cause: failure,
    fix: 'Repair its disk. If the disk is lost and most other controllers are running, set an empty directory in metadata.log.dir: this node then copies the metadata log from them.',
  })
}

/**
 * Rejects with an `IoError` if work on the directory `path` times out because the disk hangs. The timeout is counted in
 * one-second ticks, so a long pause of the process counts as one tick and is not mistaken for a hung disk.
 */
export function withDiskTimeout<T>(timers: Timers, path: string, work: Promise<T>): Promise<T> {
  return new Promise((resolve, reject) => {
    const timer = afterTicks(timers, { delayUs: SECONDS * 1_000_000, tickUs: 1_000_000 }, () =>
      reject(new IoError('EOTHER', path, `the disk has not responded for ${SECONDS} seconds`)),
    )
    work.finally(() => timer.cancel()).then(resolve, reject)
  })
}
