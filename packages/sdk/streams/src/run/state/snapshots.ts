import { createHash } from 'node:crypto'
import { basename, join } from 'node:path'
import type { Logger } from '@millrace/base'
import type { SnapshotStorage } from './snapshot-storage.ts'
import { SUFFIX_SEPARATOR, type State, type StatePosition } from './state.ts'
import { restoreLogger } from '../worker-log.ts'
import type { World } from '../world.ts'

/**
 * A file in a snapshot. Its content is stored under its SHA-256 hash, so an SSTable that is part of several snapshots
 * is uploaded only once.
 */
interface SnapshotFile {
  readonly name: string
  readonly size: number
  readonly hash: string
}

/** The list of a snapshot's files. It is uploaded last, so it refers only to objects that exist. */
interface Manifest {
  readonly format: 1
  readonly createdAt: number
  readonly position: StatePosition
  readonly files: readonly SnapshotFile[]
}

export interface SnapshotsOptions {
  readonly world: World
  readonly storage: SnapshotStorage
  /** The directory of the task in the storage. */
  readonly directory: string
  readonly everyMs: number
  readonly log: Logger
  /** Aborts uploads and downloads. */
  readonly signal: AbortSignal
}

/** The number of snapshots to keep. The older one is a fallback in case objects of the newest are missing. */
const KEPT = 2
const CONCURRENCY = 8
/** The backoff after a failure. */
const RETRY_MS = 60_000
const ENDING_MS = 500
/** Captures the task ID, which follows the application's name. */
const TASK_DIRECTORY = /^[^/]+\/([^/]+-\d+)(?:\/|$)/

/** The snapshots of one task. */
export class Snapshots {
  private readonly world: World
  private readonly options: SnapshotsOptions
  private dueAt = Infinity
  /** Resolves when no upload is in progress. */
  uploaded: Promise<void> = Promise.resolve()
  /** The purge of which all stored snapshots are known to be. */
  purgeId: string | undefined
  private readonly closing = new AbortController()
  private readonly signal: AbortSignal

  constructor(options: SnapshotsOptions) {
    this.world = options.world
    this.options = options
    this.signal = AbortSignal.any([options.signal, this.closing.signal])
  }

  get isDue(): boolean {
    return this.world.wallMs() >= this.dueAt
  }

  /**
   * Deletes the snapshots from before the state's last purge. Schedules the next snapshot relative to the latest stored
   * one, which another worker may have taken.
   */
  async begin(purgeId?: string): Promise<void> {
    const { storage, directory } = this.options
    try {
      if (purgeId !== undefined) await this.deleteOld(new Set(await storage.list(`${directory}/files`)), purgeId)
      const [last] = await this.manifests()
      // Schedule the next snapshot relative to the last one. If the last snapshot is dated in the future, because its
      // worker's clock was ahead, count from now instead.
      this.dueAt = last === undefined ? 0 : Math.min(manifestTime(last), this.world.wallMs()) + this.options.everyMs
    } catch (error) {
      this.dueAt = this.world.wallMs() + RETRY_MS
      this.warn(error, 'cannot list the snapshots')
    }
  }

  /**
   * Takes a snapshot: copies the state, which takes milliseconds, and uploads the copy in the background. The state
   * must not be used until the promise resolves. `isComplete` confirms that the state has all changelog records, which
   * keeps a zombie worker from uploading stale state.
   */
  async take(state: State, isComplete: () => Promise<boolean>): Promise<void> {
    const { log, directory: task, everyMs } = this.options
    const copy = `${state.path}${SUFFIX_SEPARATOR}snapshot-${this.world.uuid()}`
    const failed = (error: unknown): void => {
      this.dueAt = this.world.wallMs() + Math.min(everyMs, RETRY_MS)
      if (!this.signal.aborted) this.warn(error, 'cannot take a snapshot')
    }
    this.dueAt = Infinity
    const completeAt = this.world.wallMs()
    try {
      if (!(await isComplete())) throw new Error('the changelogs have changes that this worker has not applied')
      await state.write([], { completeAt })
      const since = this.world.now()
      await state.checkpoint(copy)
      log.debug({ task, pauseMs: Math.round(this.world.now() - since) }, 'state copied for a snapshot')
    } catch (error) {
      await deleteCopy(this.world, copy)
      if (!state.isOpen) throw error
      return failed(error)
    }
    this.uploaded = this.upload(copy, state.position)
      .then(() => void (this.dueAt = this.world.wallMs() + everyMs), failed)
      .then(() => deleteCopy(this.world, copy))
  }

  /**
   * Aborts any upload in progress. It waits only briefly for the upload to stop, because another worker may be waiting
   * for the task. The next snapshot reuses the files that were already uploaded.
   */
  async close(): Promise<void> {
    this.closing.abort()
    const { promise: timeout, resolve } = Promise.withResolvers<void>()
    const timer = this.world.after(ENDING_MS, resolve)
    await Promise.race([this.uploaded, timeout])
    timer.cancel()
  }

  /**
   * Creates a state directory from the newest usable snapshot. `isUsable` checks that the changelogs still have all
   * changes made since a snapshot. If no snapshot is usable, this does nothing, and the state is restored from the
   * changelogs alone.
   */
  async restore(path: string, isUsable: (position: StatePosition) => boolean): Promise<void> {
    const names = await this.manifests().catch((error: unknown) => {
      this.warn(error, 'cannot list the snapshots, replaying the whole changelog')
      return []
    })
    for (const name of names)
      try {
        const manifest = await this.manifest(name)
        if (manifest === null || !isUsable(manifest.position)) continue
        await this.download(path, manifest)
        return
      } catch (error) {
        this.signal.throwIfAborted()
        this.warn(error, `the snapshot ${name} cannot be used`)
      }
  }

  private async upload(copy: string, position: StatePosition): Promise<void> {
    const { storage, directory, log } = this.options
    const stored = new Set(await storage.list(`${directory}/files`))
    const files: SnapshotFile[] = []
    let uploadedBytes = 0
    await this.each(await this.world.disk.list(copy), async (name) => {
      // Every file is hashed again, because LevelDB reuses the names of files from an interrupted compaction.
      const content = await this.world.disk.readFile(join(copy, name))
      const hash = sha256(content)
      const object = `${directory}/files/${hash}`
      files.push({ name, size: content.length, hash })
      if (stored.has(object)) return
      await storage.put(object, content)
      uploadedBytes += content.length
    })
    const createdAt = this.world.wallMs()
    const manifest: Manifest = { format: 1, createdAt, position, files }
    // The new manifest's name must sort last, even if the clock was ahead when the previous snapshot was taken.
    const [last] = await this.manifests()
    const order = Math.max(createdAt, last === undefined ? 0 : manifestTime(last) + 1)
    const name = `${directory}/manifests/${String(order).padStart(15, '0')}-${this.world.uuid()}.json`
    await storage.put(name, Buffer.from(JSON.stringify(manifest)))
    log.info({ task: directory, uploadedBytes, files: files.length }, 'snapshot made')
    await this.deleteOld(stored, position.purgeId)
  }

  /**
   * Deletes all but the newest `KEPT` snapshots of a purge, and the objects in `stored` that the remaining ones do not
   * use. `stored` lists the objects that existed before the current upload.
   */
  private async deleteOld(stored: ReadonlySet<string>, purgeId: string | undefined): Promise<void> {
    const { storage, directory } = this.options
    const names = await this.manifests()
    const newest = await Promise.all(names.slice(0, KEPT).map((name) => this.manifest(name)))
    if (newest.includes(null)) return
    const kept = newest.map((manifest) => (manifest?.position.purgeId === purgeId ? manifest : null))
    const used = new Set(
      kept.flatMap((manifest) => (manifest?.files ?? []).map(({ hash }) => `${directory}/files/${hash}`)),
    )
    this.signal.throwIfAborted()
    await storage.delete(names.filter((_, at) => !kept[at]))
    await storage.delete([...stored].filter((name) => !used.has(name)))
    this.purgeId = purgeId
  }

  /** Downloads into a sibling directory, reusing the files of an earlier attempt. */
  private async download(path: string, { files, createdAt }: Manifest): Promise<void> {
    const { log, directory: task } = this.options
    const part = `${path}${SUFFIX_SEPARATOR}download`
    const { disk } = this.world
    await disk.mkdir(part)
    const wanted = new Set(files.map(({ name }) => name))
    for (const name of await disk.list(part)) if (!wanted.has(name)) await disk.remove(join(part, name))
    log.info({ task, snapshot: new Date(createdAt).toISOString() }, 'downloading state from a snapshot')
    const logProgress = restoreLogger(this.options, task, 'bytes')
    let left = files.reduce((sum, { size }) => sum + size, 0)
    logProgress(left)
    await this.each(files, async (file) => {
      await this.downloadFile(join(part, file.name), file)
      logProgress((left -= file.size))
    })
    await disk.remove(path)
    await disk.rename(part, path)
  }

  private async downloadFile(path: string, { hash }: SnapshotFile): Promise<void> {
    const present = await this.world.disk.readFile(path).catch(() => null)
    if (present !== null && sha256(present) === hash) return
    const content = await this.options.storage.get(`${this.options.directory}/files/${hash}`)
    if (content === null) throw new Error(`the object ${hash} is missing`)
    if (sha256(content) !== hash) throw new Error(`the object ${hash} is damaged`)
    // `writeFile` syncs the file to disk. This matters because LevelDB assumes that its SSTables are complete, even
    // after a power failure.
    await this.world.disk.writeFile(path, content)
  }

  /** Lists the names of the manifests, newest first. */
  private async manifests(): Promise<string[]> {
    const names = await this.options.storage.list(`${this.options.directory}/manifests`)
    return names
      .filter((name) => name.endsWith('.json'))
      .toSorted()
      .toReversed()
  }

  private async manifest(name: string): Promise<Manifest | null> {
    const content = await this.options.storage.get(name)
    if (content === null) return null
    const manifest = JSON.parse(Buffer.from(content).toString()) as Manifest
    if (manifest.format !== 1)
      throw new Error(`it has format ${String(manifest.format)}, which this version does not support`)
    return manifest
  }

  /** Calls `run` for each item with limited concurrency, and starts no more calls after the first error. */
  private async each<T>(items: readonly T[], run: (item: T) => Promise<void>): Promise<void> {
    const left = items.values()
    const errors: unknown[] = []
    const worker = async (): Promise<void> => {
      for (const item of left) {
        this.signal.throwIfAborted()
        if (errors.length > 0) return
        await run(item)
      }
    }
    await Promise.all(Array.from({ length: CONCURRENCY }, () => worker().catch((error: unknown) => errors.push(error))))
    if (errors.length > 0) throw errors[0]
  }

  private warn(error: unknown, what: string): void {
    this.options.log.warn({ task: this.options.directory, error }, what)
  }
}

/** Deletes the snapshots of all but these tasks. Earlier versions of the application may have had others. */
export async function deleteOtherSnapshots(
  storage: SnapshotStorage,
  application: string,
  tasks: readonly string[],
): Promise<void> {
  const stored = (await storage.list(application)).flatMap((name) => TASK_DIRECTORY.exec(name)?.[1] ?? [])
  for (const task of new Set(stored).difference(new Set(tasks)))
    for (const kind of ['manifests', 'files'])
      await storage.delete(await storage.list(`${application}/${task}/${kind}`))
}

/** Deletes a temporary copy. Errors are ignored, because workers delete leftovers at startup. */
async function deleteCopy({ disk }: World, path: string): Promise<void> {
  await disk.remove(path).catch(() => undefined)
}

function sha256(content: Uint8Array): string {
  return createHash('sha256').update(content).digest('hex')
}

function manifestTime(manifest: string): number {
  return Number(basename(manifest).split('-')[0])
}
