import { MillraceError, type Uuid, type World } from '@millrace/base'
import { type FormattedDirectory, writeClusterId } from './directories.ts'
import { markFinalized } from './meta-properties.ts'
import type { NodeConfig } from './node-config.ts'

export interface DirectoryMarksDeps {
  readonly world: World
  readonly config: NodeConfig
  readonly isRunning: () => boolean
}

/** Writes what a running node learns about its cluster into the `meta.properties` of its directories. */
export class DirectoryMarks {
  private readonly deps: DirectoryMarksDeps
  private directories: readonly FormattedDirectory[]
  /** Resolves when the latest write to the metadata directory's meta.properties has ended. Never rejects. */
  private metadataDirWrite: Promise<void> = Promise.resolve()
  private level = 0

  constructor(deps: DirectoryMarksDeps, directories: readonly FormattedDirectory[]) {
    this.deps = deps
    this.directories = directories
  }

  get all(): readonly FormattedDirectory[] {
    return this.directories
  }

  /**
   * The cluster ID, taken from any directory that has it. Checking only the metadata log's directory is not enough,
   * because that directory may be new and have no cluster ID yet.
   */
  get clusterId(): Uuid | null {
    return this.directories.find(({ clusterId }) => clusterId !== null)?.clusterId ?? null
  }

  at(path: string): FormattedDirectory {
    return this.directories.find((directory) => directory.path === path) as FormattedDirectory
  }

  learnClusterId(id: Uuid): void {
    const unmarked = this.directories.filter(({ clusterId, failure }) => clusterId !== id && failure === null)
    if (unmarked.length === 0) return
    this.directories = this.directories.map((directory) => ({ ...directory, clusterId: id }))
    const { world, config, isRunning } = this.deps
    for (const { path } of unmarked) {
      const write = writeClusterId(world, { path, nodeId: config.nodeId, clusterId: id }, isRunning).catch(
        (error: unknown) => {
          // Report the failure from a timer. The report may call `world.fatal`, which can throw, and throwing here
          // would cause an unhandled rejection.
          if (isRunning()) world.timers.after(0, () => this.clusterIdNotWritten(path, error))
        },
      )
      if (path === config.metadataDir) this.metadataDirWrite = write
    }
  }

  /**
   * Marks the metadata directory after an upgrade is finalized, so that earlier versions refuse it with a clear
   * message. Safety does not depend on this mark, because they would stop at the finalization record anyway.
   */
  learnFinalization(level: number): void {
    const { world, config, isRunning } = this.deps
    const { metadataDir: directory, nodeId } = config
    if (level <= this.level) return
    this.level = level
    this.metadataDirWrite = this.metadataDirWrite
      .then(() => (isRunning() ? markFinalized(world.disk, directory, { nodeId, level }) : undefined))
      .catch((error: unknown) => {
        world.log.warn({ directory, error }, `cannot mark ${directory} as finalized; the next start tries again`)
      })
  }

  /**
   * Handles a failure to write the cluster ID to a directory. The failure is fatal if the directory holds the metadata
   * log, is the only log directory, or belongs to another node or cluster. Otherwise the failure is only logged.
   */
  private clusterIdNotWritten(path: string, error: unknown): void {
    const { world, config } = this.deps
    const isForeign = error instanceof MillraceError && error.code === 'DIRECTORY_FOREIGN'
    if (path === config.metadataDir || config.logDirs.length === 1 || isForeign) world.fatal('disk-failed', error)
    world.log.error({ directory: path, error }, `cannot write the cluster id to log directory ${path}`)
  }
}
