import {
  type DirEntry,
  type Disk,
  diskErrorAdvice,
  type Done,
  freeSpaceForStartup,
  fromCallback,
  IoError,
  type IoErrorCode,
  MillraceError,
  parentPath,
  randomUuid,
  retryWhileDiskFull,
  type Uuid,
  type World,
  ZERO_UUID,
} from '@millrace/base'
import { DIRECTORY_LOCK, SYSTEM_FILES } from '@millrace/runtime'
import { REMOTE_CACHE } from '@millrace/storage'
import {
  foreignDirectoryError,
  type KnownDirectory,
  META,
  type MetaProperties,
  readMeta,
  writeMeta,
} from './meta-properties.ts'

/** The name of the subdirectory that holds the metadata log. */
export const METADATA_LOG = '__cluster_metadata'

/** A directory of `log.dirs` with the ids in its `meta.properties`. */
export interface FormattedDirectory {
  readonly path: string
  /**
   * The directory's ID, or all zeros if it is unreadable. Formatting creates a new ID, so a wiped directory never keeps
   * its old one.
   */
  readonly directoryId: Uuid
  /** The cluster ID, or null until the node has joined or formed its cluster. */
  readonly clusterId: Uuid | null
  /** The cluster's metadata level, if the directory is marked with it. */
  readonly finalizedLevel?: number
  /** Why the directory cannot be used; null if it can. */
  readonly failure: IoError | null
}

/** Locks a directory against other processes, or rejects with a `MillraceError` DIRECTORY_LOCKED. */
export type LockDirectory = (path: string) => Promise<unknown>

/** Rejects with an `IoError` if work on a directory takes too long. */
export type WithTimeout = <T>(path: string, work: Promise<T>) => Promise<T>

/**
 * Entries that an unformatted directory may contain. `nodes` holds the directories of the extra nodes of
 * `millrace server --nodes`.
 */
const IGNORED_FILES: readonly string[] = [
  'nodes',
  'kafka-defaults',
  `${META}.tmp`,
  DIRECTORY_LOCK,
  REMOTE_CACHE,
  ...SYSTEM_FILES,
]
/**
 * Errors that mean that a directory is inaccessible, read-only or missing. This process cannot have created anything in
 * such a directory, so a failure to sync it is safe to ignore.
 */
const NOT_WRITABLE: ReadonlySet<IoErrorCode> = new Set<IoErrorCode>(['EACCES', 'EROFS', 'ENOENT'])
/** Errors caused by the process (too many open files, out of memory) rather than by a directory. */
const PROCESS_ERRORS: ReadonlySet<IoErrorCode> = new Set<IoErrorCode>(['EMFILE', 'ENOMEM'])

const WITH_SLASHES = String.raw`It begins an escape there. Write C:/data/millrace or C:\\data\\millrace.`

/** Patterns that indicate a mistake in a directory name, each with a description. */
const NAME_MISTAKES: readonly (readonly [name: RegExp, what: string, fix?: string])[] = [
  // Matches `C:\data` and `data\n1` after their backslash was parsed as an escape.
  [/^[a-z]:(?![\\/]|$)|[\t\n\r\f]/i, 'a single backslash', WITH_SLASHES],
  [/^["'“”‘’]|["'“”‘’]$/, 'a quotation mark'],
  [/^~(\/|$)/, '~'],
  [/\$(\{|\(|[A-Z_]+\b)/, '$'],
  [/\s#/, 'a comment after a value'],
]

/**
 * Returns an error if a directory name uses shell syntax, which properties files do not interpret. Returns null for a
 * plain name.
 */
export function directoryNameError(path: string): MillraceError | null {
  const [, what, fix] = NAME_MISTAKES.find(([name]) => name.test(path)) ?? []
  if (what === undefined) return null
  return foreignDirectoryError(
    `There is no directory ${path}, and ${what} has no meaning in log.dirs.`,
    fix ?? 'Write the plain path. If this is its name, create the directory first.',
  )
}

/** The state of one `log.dirs` directory during startup. */
interface DirectoryState {
  readonly path: string
  readonly meta: MetaProperties | null
  /**
   * Why meta.properties must be written: the directory is new, or the file was damaged and is being restored from the
   * other directories.
   */
  readonly unwritten: 'new' | 'restored' | null
  readonly mountPoint: string | null
  readonly failure: IoError | null
}

type Step = (dir: DirectoryState) => Promise<Partial<DirectoryState>>

/**
 * Reads and locks all directories, and formats the empty ones. An unreadable or unwritable directory is returned with
 * its error.
 *
 * Rejects if all directories have failed, or if any directory contains unrelated files or belongs to Apache Kafka,
 * another node or another cluster.
 */
export async function openDirectories(
  world: World,
  paths: readonly string[],
  nodeId: number,
  lock: LockDirectory = async () => undefined,
  limit: WithTimeout = (_, work) => work,
): Promise<readonly FormattedDirectory[]> {
  return new DirectoryStart(world, nodeId, { lock, limit }).run(paths)
}

class DirectoryStart {
  private readonly world: World
  private readonly disk: Disk
  private readonly nodeId: number
  private readonly lock: LockDirectory
  private readonly limit: WithTimeout
  /** The directories in use at the previous startup, according to the readable meta.properties files. */
  private known: readonly KnownDirectory[] = []
  private clusterId: Uuid | null = null
  /**
   * Whether any directory is already formatted for this node. If so, a metadata log in an unformatted directory is
   * accepted, because the operator may have moved it there.
   */
  private isFormatted = false

  constructor(world: World, nodeId: number, { lock, limit }: { lock: LockDirectory; limit: WithTimeout }) {
    this.world = world
    this.disk = world.disk
    this.nodeId = nodeId
    this.lock = lock
    this.limit = limit
  }

  async run(paths: readonly string[]): Promise<readonly FormattedDirectory[]> {
    const dirs = paths.map((path) => ({ path, meta: null, unwritten: null, mountPoint: null, failure: null }))
    const seen = await this.each(dirs, async ({ path }) => ({ meta: await readMeta(this.disk, path, this.nodeId) }))
    this.isFormatted = seen.some(({ meta }) => meta !== null)
    this.known = seen.flatMap(({ meta }) => meta?.known ?? [])
    this.clusterId = seen.find(({ meta }) => meta !== null && meta.clusterId !== null)?.meta?.clusterId ?? null
    const restored = seen.map((dir) => this.restoreDamaged(dir))
    const identified = await this.each(restored, async ({ path, meta }) =>
      meta === null ? this.checkUnformatted(path) : {},
    )
    const opened = await this.each(identified, (dir) => this.open(dir))
    checkConsistency(opened)
    const known = this.knownDirectories(opened)
    const written = await this.each(opened, (dir) => this.write(dir, known))
    const broken = written.filter(({ failure }) => failure !== null)
    if (broken.length === written.length) throw noneUsable(written)
    for (const dir of broken) this.report(dir)
    return written.map(({ path, meta, failure }) => ({
      path,
      directoryId: meta?.directoryId ?? this.knownAt(path)?.directoryId ?? ZERO_UUID,
      clusterId: meta?.clusterId ?? null,
      ...(meta?.finalizedLevel !== undefined && { finalizedLevel: meta.finalizedLevel }),
      failure,
    }))
  }

  /**
   * Runs a step for each directory that has not failed. A disk error or hang fails only that directory. Any other error
   * aborts startup.
   */
  private async each(dirs: readonly DirectoryState[], step: Step): Promise<readonly DirectoryState[]> {
    const next: DirectoryState[] = []
    for (const dir of dirs)
      try {
        next.push(dir.failure === null ? { ...dir, ...(await this.limit(dir.path, step(dir))) } : dir)
      } catch (error) {
        next.push({ ...dir, failure: diskFailure(dir.path, error) })
      }
    return next
  }

  private restoreDamaged(dir: DirectoryState): DirectoryState {
    const damage = dir.failure?.cause
    const meta = damage instanceof MillraceError && damage.code === 'STORE_DAMAGED' ? this.knownMeta(dir.path) : null
    return meta === null ? dir : { ...dir, failure: null, meta, unwritten: 'restored' }
  }

  /** Returns the IDs that the other directories have recorded for this path, or null if they have none. */
  private knownMeta(path: string): MetaProperties | null {
    const before = this.knownAt(path)
    return before === undefined ? null : { directoryId: before.directoryId, clusterId: this.clusterId, known: [] }
  }

  private async open({ path, meta }: DirectoryState): Promise<Partial<DirectoryState>> {
    if (meta !== null) await new Promise<void>((ready) => freeSpaceForStartup(this.disk, path, ready))
    await this.lock(path)
    const mountPoint = await this.findMountPoint(path)
    // Read the file again, because the previous holder of the lock may have formatted the directory.
    const formatted = meta ?? (await readMeta(this.disk, path, this.nodeId))
    if (formatted === null) {
      // Sync the parent directories before writing meta.properties, so that a power failure cannot remove a formatted
      // directory.
      await syncNames(this.disk, path)
      const fresh = { directoryId: randomUuid(this.world.random), clusterId: null, known: [] }
      return { meta: fresh, unwritten: 'new', mountPoint }
    }
    // The process that wrote meta.properties may have died before syncing the directory. Sync it now, or a power
    // failure could remove the file.
    await fromCallback<void>((done) => this.disk.syncDir(path, done))
    return { meta: formatted, mountPoint }
  }

  /**
   * Checks whether a directory without meta.properties may be formatted, and creates the directory if it is missing.
   * Nothing is changed if the check fails.
   */
  private async checkUnformatted(path: string): Promise<Partial<DirectoryState>> {
    const before = this.knownAt(path)
    if (before !== undefined) await this.checkMounted(before)
    else await this.checkName(path)
    const ignored = this.isFormatted ? [...IGNORED_FILES, METADATA_LOG] : IGNORED_FILES
    const [foreignFile] = (await listOrCreate(this.disk, path)).filter(({ name }) => !ignored.includes(name))
    const meta = this.knownMeta(path)
    if (foreignFile !== undefined && meta !== null) return { meta, unwritten: 'restored' }
    if (foreignFile !== undefined)
      throw foreignDirectoryError(
        `The directory ${path} has no ${META}, but it is not empty (${foreignFile.name}).`,
        `Set an empty directory in log.dirs, or restore ${META} if it was lost.`,
      )
    const fields = { directory: path, directoryId: before?.directoryId }
    const event = `log directory ${path} was emptied since the last start; its replicas are copied from other brokers`
    if (before !== undefined) this.world.log.warn(fields, event)
    return {}
  }

  private async checkName(path: string): Promise<void> {
    const error = directoryNameError(path)
    if (error !== null && !(await exists(this.disk, path))) throw error
  }

  /**
   * Fails if the directory's disk is not mounted. The directory then looks empty, but formatting it would create second
   * copies of the replicas that are on the unmounted disk.
   */
  private async checkMounted({ path, mountPoint }: KnownDirectory): Promise<void> {
    if (mountPoint === null) return
    const now = await this.findMountPoint(path)
    if (now !== null && now.length < mountPoint.length)
      throw new IoError('ENOENT', path, `no disk is mounted on ${mountPoint}`)
  }

  private knownAt(path: string): KnownDirectory | undefined {
    return this.known.find((directory) => directory.path === path)
  }

  private async findMountPoint(path: string): Promise<string | null> {
    const { disk } = this
    return disk.mountPoint === undefined ? null : fromCallback<string>((done) => disk.mountPoint?.(path, done))
  }

  /**
   * Returns the list of all directories, or an empty list if there is only one. Every directory stores this list, so
   * that a missing one can be identified.
   */
  private knownDirectories(dirs: readonly DirectoryState[]): readonly KnownDirectory[] {
    if (dirs.length === 1) return []
    return dirs.flatMap(({ path, meta, mountPoint, failure }) => {
      if (failure === null && meta !== null) return [{ path, directoryId: meta.directoryId, mountPoint }]
      return this.knownAt(path) ?? []
    })
  }

  private async write(
    { path, meta, unwritten }: DirectoryState,
    known: readonly KnownDirectory[],
  ): Promise<Partial<DirectoryState>> {
    const next = { ...(meta as MetaProperties), known }
    if (unwritten === null && JSON.stringify(meta?.known) === JSON.stringify(known)) return {}
    try {
      await writeMeta(this.disk, path, this.nodeId, next)
    } catch (error) {
      // Tolerate a full disk if the existing file is valid and only its list of directories is outdated.
      if (unwritten !== null || !(error instanceof IoError) || error.code !== 'ENOSPC') throw error
    }
    const fields = { directory: path, directoryId: next.directoryId }
    if (unwritten === 'new') this.world.log.info(fields, `formatted the new log directory ${path}`)
    if (unwritten === 'restored')
      this.world.log.warn(
        fields,
        `the ${META} of log directory ${path} was missing or damaged; it was restored from the other log directories`,
      )
    return { meta: next }
  }

  private report({ path, failure }: DirectoryState): void {
    const error = failure as IoError
    this.world.log.error({ directory: path, error }, `log directory ${path} is offline: ${diskErrorAdvice(error)}`)
  }
}

/** Returns the error if it affects only this directory, and rethrows it otherwise. */
function diskFailure(path: string, error: unknown): IoError {
  if (error instanceof IoError && !PROCESS_ERRORS.has(error.code)) return error
  if (error instanceof MillraceError && (error.code === 'IO_FAILED' || error.code === 'STORE_DAMAGED'))
    return new IoError('EIO', path, error.message, error)
  throw error
}

function noneUsable(dirs: readonly DirectoryState[]): MillraceError {
  const [first] = dirs
  const cause = first?.failure as IoError
  if (dirs.length === 1 && cause.cause instanceof MillraceError) return cause.cause
  if (dirs.length === 1)
    return new MillraceError('IO_FAILED', `The log directory ${first?.path} cannot be used: ${cause.message}`, {
      cause,
      fix: `Reason: ${diskErrorAdvice(cause)}.`,
    })
  const details = dirs.map(({ path, failure }) => `${path}: ${failure?.message}`).join('\n')
  return new MillraceError('IO_FAILED', `None of the log directories can be used.\n${details}`, {
    cause,
    fix: 'Repair one of the disks, or set another directory in log.dirs.',
  })
}

/** Rejects directories that cannot belong to the same node. */
function checkConsistency(dirs: readonly DirectoryState[]): void {
  const found = dirs.flatMap(({ meta, failure }) => (meta === null || failure !== null ? [] : [meta]))
  const paths = dirs.map(({ path }) => path).join(', ')
  const clusters = new Set(found.flatMap(({ clusterId }) => clusterId ?? []))
  if (clusters.size > 1)
    throw foreignDirectoryError(
      `The directories ${paths} belong to different clusters (${[...clusters].join(', ')}).`,
      'Set only directories of the same cluster in log.dirs.',
    )
  const ids = new Set(found.map(({ directoryId }) => directoryId))
  if (ids.size < found.length)
    throw foreignDirectoryError(
      `Two of the directories ${paths} have the same directory.id.`,
      'One is a copy of the other. Remove the copy from log.dirs.',
    )
}

/**
 * Durably writes the cluster ID to a directory's meta.properties. On a full disk, it retries while `shouldRetry`
 * returns true. Rejects if the directory belongs to another cluster, because overwriting that ID would lose that
 * cluster's data.
 */
export async function writeClusterId(
  { disk, timers }: World,
  { path, nodeId, clusterId }: { readonly path: string; readonly nodeId: number; readonly clusterId: Uuid },
  shouldRetry: () => boolean,
): Promise<void> {
  const meta = await readMeta(disk, path, nodeId)
  if (meta === null || meta.clusterId === clusterId) return
  if (meta.clusterId !== null)
    throw foreignDirectoryError(
      `The directory ${path} belongs to cluster ${meta.clusterId}, but this node to cluster ${clusterId}.`,
      'Set only directories of the same cluster in log.dirs.',
    )
  const write = (done: Done<void>): void =>
    void writeMeta(disk, path, nodeId, { ...meta, clusterId }).then(() => done(null), done)
  await fromCallback(retryWhileDiskFull(timers, shouldRetry, write))
}

/**
 * Syncs all ancestor directories of `path`. A power failure could otherwise remove a new directory with all its files,
 * even files that were synced. Inaccessible and read-only ancestors are skipped, because this process cannot have
 * created anything there.
 */
async function syncNames(disk: Disk, path: string): Promise<void> {
  for (let dir = path; parentPath(dir) !== dir; dir = parentPath(dir)) {
    const parent = parentPath(dir)
    await fromCallback<void>((done) =>
      disk.syncDir(parent, (error) => done(error !== null && NOT_WRITABLE.has(error.code) ? null : error)),
    )
  }
}

async function exists(disk: Disk, path: string): Promise<boolean> {
  return new Promise((resolve) => disk.list(path, (error) => resolve(error?.code !== 'ENOENT')))
}

async function listOrCreate(disk: Disk, path: string): Promise<readonly DirEntry[]> {
  await fromCallback<void>((done) => disk.mkdir(path, done))
  return fromCallback<readonly DirEntry[]>((done) => disk.list(path, done))
}
