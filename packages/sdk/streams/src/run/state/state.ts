import { basename, dirname, join } from 'node:path'
import { errorMessage, type Logger, MillraceError } from '@millrace/base'
import { sleep } from '@millrace/client/internal'
import type { StoreChange, StoredValue } from '../../task/store.ts'
import type { RestoreCounts } from '../resume/restore-counts.ts'
import type { Database, DatabaseChange, KeyRange, World } from '../world.ts'
import { countWrites, linkWrite } from './write-chain.ts'

/** Records which input and changelog offsets a task's local state reflects. It is written atomically with the data. */
export interface StatePosition {
  /**
   * For each input topic, the offset after the last record that the state reflects. The map is cleared when the state
   * is updated from its changelogs, because the matching input offsets are then unknown.
   */
  readonly offsets: Readonly<Record<string, number>>
  /** For each store, the changelog offset after the last change that the state contains. */
  readonly changelogs: Readonly<Record<string, number>>
  /** The IDs of the input and changelog topics, because offsets are meaningless in a recreated topic. */
  readonly topicIds: Readonly<Record<string, string>>
  /**
   * The offset at which each store's records begin in its changelog (see `StoreStartOffsets`). A missing entry means
   * the start of the changelog. Earlier library releases do not write this field.
   */
  readonly begins?: Readonly<Record<string, number>>
  /**
   * How many times each topic had been restored from a backup when this state was last opened. Earlier library releases
   * omit this field.
   */
  readonly restores?: RestoreCounts
  /** The ID of the last purge (see `State.purge`). */
  readonly purgeId?: string | undefined
  /** When the state was last caught up with its changelogs, in milliseconds since 1970. */
  readonly completeAt: number
}

type PositionChange = Partial<
  Omit<StatePosition, 'offsets' | 'purgeId'> & { readonly offsets: StatePosition['offsets'] | null }
>

const NOTHING: StatePosition = { offsets: {}, changelogs: {}, topicIds: {}, completeAt: 0 }
/**
 * The database key under which the `StatePosition` is stored. Other keys start with a store name followed by a zero
 * byte, so a key that starts with a zero byte cannot collide with them.
 */
const POSITION = Buffer.from('\0position')
/** The headers of a store's values are kept under its name with this suffix, where earlier releases do not look. */
const HEADERS = ' headers'
const TIMESTAMP_BYTES = 8
const PAGE_SIZE = 2_000
const REOPEN_TRIES = 50
const REOPEN_MS = 20

/**
 * Marks the names of auxiliary directories, such as snapshot copies. A task directory is named after a topic, so its
 * name never contains this character.
 */
export const SUFFIX_SEPARATOR = '@'

export interface StateDeps {
  readonly world: World
  readonly log: Logger
}

export interface StateEntry extends StoredValue {
  readonly key: Uint8Array
}

/** Creates a state directory from another source, such as a snapshot, or does nothing. */
export type FillDirectory = (path: string) => Promise<void>

/**
 * The state of a task: a LevelDB database in its own directory, which only one process can open.
 *
 * A database key is the store name, a zero byte and the changelog key. A database value is the timestamp (float64)
 * followed by the changelog value.
 */
export class State implements AsyncDisposable {
  readonly path: string
  position: StatePosition
  private readonly world: World
  private database: Database
  private writes: number
  private readonly prefixes = new Map<string, Buffer>()
  private isDamaged = false
  /** Set while the database is closed for a checkpoint or a purge. */
  private pause: Promise<void> | null = null
  private readonly queries = new Set<Promise<unknown>>()

  private constructor(world: World, path: string, { database, writes }: { database: Database; writes: number }) {
    this.writes = writes
    this.world = world
    this.path = path
    this.database = database
    this.position = {
      ...NOTHING,
      ...(JSON.parse(database.get(POSITION)?.toString() ?? '{}') as Partial<StatePosition>),
    }
  }

  /**
   * Opens the state in a directory, like `find`, but creates it if it is missing. `fill` can supply the initial files,
   * for example from a snapshot. Without `fill`, new state starts empty.
   */
  static async open(deps: StateDeps, path: string, fill?: FillDirectory): Promise<State> {
    const found = await State.find(deps, path)
    if (found !== null) return found
    await fill?.(path)
    return (await State.read(deps, path)) ?? State.open(deps, path)
  }

  /**
   * Opens existing state, or resolves with null if there is none. Damaged state is deleted, because it can be restored
   * from the changelogs. Rejects with DIRECTORY_LOCKED while another worker has the state open.
   */
  static async find(deps: StateDeps, path: string): Promise<State | null> {
    return deps.world.disk.hasDatabase(path) ? State.read(deps, path) : null
  }

  private static async read({ world, log }: StateDeps, path: string): Promise<State | null> {
    let database: Database | undefined
    try {
      database = await world.disk.openDatabase(path)
      return new State(world, path, { database, writes: await countWrites(database) })
    } catch (error) {
      await database?.close()
      if (errorCode(error) !== 'LEVEL_CORRUPTION') throw openError(path, error)
      log.warn({ task: basename(path), error }, 'the local state is damaged, so it is deleted and rebuilt')
      await world.disk.remove(path)
      return null
    }
  }

  /** False after a checkpoint that could not reopen the database. */
  get isOpen(): boolean {
    return this.database.isOpen
  }

  /** How many changelog records the state has applied: of two copies, the one with more is newer. */
  get changes(): number {
    return Object.values(this.position.changelogs).reduce((sum, offset) => sum + offset, 0)
  }

  /** Reads a key synchronously, because awaiting a read for each record is ten times slower. */
  get(store: string, key: Uint8Array): StoredValue | undefined {
    try {
      const found = this.database.get(this.encodeKey(store, key))
      return found && decodeValue(found)
    } catch (error) {
      throw this.failure('read', error)
    }
  }

  getWithHeaders(store: string, key: Uint8Array): StoredValue | undefined {
    const found = this.get(store, key)
    const headers = found && this.get(store + HEADERS, key)
    // The timestamps differ if a version that keeps no headers has replaced the value.
    return found && headers?.timestamp === found.timestamp ? { ...found, rowHeaders: headers.value } : found
  }

  /** Committed keys of a store, in order. */
  async keys(store: string, range: KeyRange): Promise<Uint8Array[]> {
    return (await this.scan(store, range, { values: false })).map(([key]) => key)
  }

  /** Committed entries of a store in the order of their keys, for queries. */
  async entries(store: string, range: KeyRange): Promise<StateEntry[]> {
    return (await this.scan(store, range, { values: true })).map(([key, value]) => ({ key, ...decodeValue(value) }))
  }

  private async scan(
    store: string,
    { limit, reverse = false, ...bounds }: KeyRange,
    { values }: { readonly values: boolean },
  ): Promise<[key: Buffer, value: Buffer][]> {
    const { length } = this.storePrefix(store)
    const { gte, lt } = this.range(store)
    const range = {
      ...(bounds.gte === undefined && bounds.gt === undefined ? { gte } : {}),
      ...(bounds.lte === undefined && bounds.lt === undefined ? { lt } : {}),
      ...Object.fromEntries(Object.entries(bounds).map(([name, key]) => [name, this.encodeKey(store, key)])),
    }
    const found = await this.query(() => this.database.entries({ ...range, limit, reverse, values }))
    return found.map(([key, value]) => [key.subarray(length), value])
  }

  /** All entries of a range of a store. See `paginate`. */
  pages(store: string, range: KeyRange): AsyncGenerator<readonly StateEntry[], void> {
    return paginate((rest) => this.entries(store, rest), range)
  }

  /** The approximate size of each store on disk. */
  sizes(stores: readonly string[]): Promise<readonly number[]> {
    return this.query(() =>
      Promise.all(
        stores.map((store) => {
          const { gte, lt } = this.range(store)
          return this.database.size(gte, lt)
        }),
      ),
    )
  }

  /** Writes the changes and the new position atomically. Calls must not overlap. `offsets: null` clears the offsets. */
  async write(changes: readonly StoreChange[], position: PositionChange): Promise<void> {
    const { offsets, changelogs, topicIds, begins } = this.position
    const next = {
      offsets: position.offsets === null ? {} : { ...offsets, ...position.offsets },
      changelogs: { ...changelogs, ...position.changelogs },
      topicIds: { ...topicIds, ...position.topicIds },
      begins: { ...begins, ...position.begins },
      restores: { ...this.position.restores, ...position.restores },
      purgeId: this.position.purgeId,
      completeAt: position.completeAt ?? this.position.completeAt,
    }
    const batch = changes.map(({ store, key, value, timestamp }): DatabaseChange => [
      this.encodeKey(store, key),
      value && encodeValue(value, timestamp),
    ])
    for (const { store, key, rowHeaders, timestamp } of changes)
      if (rowHeaders !== undefined)
        batch.push([this.encodeKey(store + HEADERS, key), rowHeaders && encodeValue(rowHeaders, timestamp)])
    batch.push([POSITION, Buffer.from(JSON.stringify(next))], ...linkWrite(++this.writes))
    try {
      await this.database.write(batch)
    } catch (error) {
      throw this.failure('written', error)
    }
    this.position = next
  }

  /** Deletes all entries of a store, and its position. */
  async clear(store: string): Promise<void> {
    const { [store]: _, ...changelogs } = this.position.changelogs
    this.position = { ...this.position, changelogs }
    for await (const page of this.pages(store, { limit: PAGE_SIZE })) {
      const deletions = page.map(({ key, timestamp }) => ({ store, key, value: null, timestamp, rowHeaders: null }))
      await this.write(deletions, {})
    }
  }

  /**
   * Creates a checkpoint of the state in a new directory, with hard links to its SSTables. The database is closed
   * meanwhile, because only then are LevelDB's files consistent. The caller must not read or write the state until this
   * resolves. Interactive queries wait automatically.
   */
  checkpoint(directory: string): Promise<void> {
    return this.whileClosed(() => this.world.disk.copyDatabase(this.path, directory))
  }

  /**
   * Removes all deleted values from the disk, unless that was done for this ID. LevelDB has no deadline for them, so
   * the entries are copied into a new database. The caller must not read or write the state until this resolves.
   */
  async purge(purgeId: string | undefined, signal?: AbortSignal): Promise<void> {
    if (purgeId === undefined) return
    const { world, path } = this
    // A state from a snapshot can be purged although a crash has left older copies beside it.
    await removeAuxiliary(world, path)
    if (purgeId === this.position.purgeId) return
    const copy = `${path}${SUFFIX_SEPARATOR}purge`
    const position = { ...this.position, purgeId }
    const writes = await this.copyEntries(copy, position, signal)
    await this.whileClosed(async () => {
      // The old files go first, so that no crash leaves them beside a state that counts as purged.
      await removeDirectory(world, path)
      await world.disk.rename(copy, path)
      this.writes = writes
    }).catch(async (error: unknown) => {
      await this.database.close()
      throw stateError(path, 'purged', error, true)
    })
    this.position = position
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.queries)
    await this.database.close()
    if (this.isDamaged) await this.world.disk.remove(this.path)
  }

  /** Closes the state and deletes it. */
  discard(): Promise<void> {
    this.isDamaged = true
    return this.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private async whileClosed(run: () => Promise<void>): Promise<void> {
    const closeAndRun = async (): Promise<void> => {
      await Promise.allSettled(this.queries)
      await this.database.close()
      try {
        await run()
      } finally {
        await this.reopen()
        await this.checkReopened()
      }
    }
    await (this.pause = closeAndRun()).finally(() => (this.pause = null))
  }

  /** Resolves with the number of writes that the copy has had. */
  private async copyEntries(directory: string, position: StatePosition, signal?: AbortSignal): Promise<number> {
    const read = async (range: KeyRange): Promise<{ key: Buffer; value: Buffer }[]> =>
      (await this.query(() => this.database.entries(range))).map(([key, value]) => ({ key, value }))
    const copy = await this.world.disk.openDatabase(directory)
    let writes = 0
    const write = (changes: readonly DatabaseChange[]): Promise<void> =>
      copy.write([...changes, ...linkWrite(++writes)]).catch((error: unknown) => {
        throw stateError(directory, 'written', error)
      })
    try {
      for await (const page of paginate(read, { gte: Buffer.of(1), limit: PAGE_SIZE })) {
        signal?.throwIfAborted()
        await write(page.map(({ key, value }) => [key, value]))
      }
      await write([[POSITION, Buffer.from(JSON.stringify(position))]])
      return writes
    } finally {
      await copy.close()
    }
  }

  /** Reopens the database with retries, because a starting worker may briefly lock the directory to inspect it. */
  private async reopen(): Promise<void> {
    for (let tries = 1; ; tries++)
      try {
        this.database = await this.world.disk.openDatabase(this.path)
        return
      } catch (error) {
        if (errorCode(error) !== 'LEVEL_LOCKED' || tries === REOPEN_TRIES) throw openError(this.path, error)
        await sleep(this.world, REOPEN_MS)
      }
  }

  /** A closed database is not locked, so a worker that shares the directory may have deleted it as unused. */
  private async checkReopened(): Promise<void> {
    if ((await countWrites(this.database).catch(() => null)) === this.writes) return
    await this.database.close()
    throw stateError(this.path, 'reopened', 'another worker has deleted or changed it', true)
  }

  private async query<T>(read: () => Promise<T>): Promise<T> {
    while (this.pause !== null) await this.pause.catch(() => undefined)
    if (!this.isOpen)
      throw new MillraceError('REQUEST_REFUSED', `The task ${basename(this.path)} has stopped on this worker.`, {
        retriable: true,
        fix: 'Retry in a moment: it restarts on this worker or another one.',
      })
    const result = read().catch((error: unknown) => Promise.reject(this.failure('read', error)))
    this.queries.add(result)
    return result.finally(() => this.queries.delete(result))
  }

  /**
   * Wraps a database error. Corruption is marked as retriable: the damaged state is deleted when it is closed, and the
   * next attempt restores it from the changelogs.
   */
  private failure(what: string, error: unknown): MillraceError {
    this.isDamaged ||= errorCode(error) === 'LEVEL_CORRUPTION'
    return stateError(this.path, what, error, this.isDamaged)
  }

  private range(store: string): { readonly gte: Buffer; readonly lt: Buffer } {
    return { gte: this.storePrefix(store), lt: Buffer.from(`${store}\u0001`) }
  }

  private encodeKey(store: string, key: Uint8Array): Buffer {
    const prefix = this.storePrefix(store)
    const bytes = Buffer.allocUnsafe(prefix.length + key.length)
    bytes.set(prefix)
    bytes.set(key, prefix.length)
    return bytes
  }

  private storePrefix(store: string): Buffer {
    let prefix = this.prefixes.get(store)
    if (prefix === undefined) this.prefixes.set(store, (prefix = Buffer.from(`${store}\0`)))
    return prefix
  }
}

/** Deletes the auxiliary directories of a state, such as the copies for snapshots that a crash has left. */
export async function removeAuxiliary(world: World, path: string): Promise<void> {
  for (const name of await world.disk.list(dirname(path)))
    if (name.startsWith(basename(path) + SUFFIX_SEPARATOR)) await removeDirectory(world, join(dirname(path), name))
}

/** Renames a directory before it deletes it, so that nobody can take a part of its files for the whole. */
async function removeDirectory(world: World, path: string): Promise<void> {
  const away = `${path}${SUFFIX_SEPARATOR}deleted-${world.uuid()}`
  await world.disk.rename(path, away).catch((error: unknown) => {
    // Another worker that shares the directory has deleted it.
    if (errorCode(error) !== 'ENOENT') throw error
  })
  await world.disk.remove(away)
}

/** All entries of a range, in pages of `limit`. The last page is shorter, and can be empty. */
export async function* paginate<E extends Pick<StateEntry, 'key'>>(
  read: (range: KeyRange) => Promise<readonly E[]>,
  range: KeyRange,
): AsyncGenerator<readonly E[], void> {
  for (let rest = range; ;) {
    const page = await read(rest)
    yield page
    const last = page.at(-1)
    if (last === undefined || page.length < range.limit) return
    rest = rangeAfter(rest, last.key)
  }
}

/** Returns the part of a range that follows a key. */
export function rangeAfter({ gte, lte, ...others }: KeyRange, key: Uint8Array): KeyRange {
  return others.reverse === true
    ? { ...others, ...(gte && { gte }), lt: key }
    : { ...others, ...(lte && { lte }), gt: key }
}

function encodeValue(value: Uint8Array, timestamp: number): Buffer {
  const bytes = Buffer.allocUnsafe(TIMESTAMP_BYTES + value.length)
  bytes.writeDoubleBE(timestamp)
  bytes.set(value, TIMESTAMP_BYTES)
  return bytes
}

function decodeValue(bytes: Buffer): StoredValue {
  return { value: bytes.subarray(TIMESTAMP_BYTES), timestamp: bytes.readDoubleBE() }
}

function errorCode(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException).code
}

function openError(path: string, cause: unknown): MillraceError {
  if (errorCode(cause) !== 'LEVEL_LOCKED') return stateError(path, 'opened', cause)
  return new MillraceError('DIRECTORY_LOCKED', `${path} is in use by another worker.`, {
    cause,
    retriable: true,
    fix: 'Wait until that worker has stopped the task, or give each worker a stateDir of its own.',
  })
}

function stateError(path: string, what: string, cause: unknown, retriable = false): MillraceError {
  return new MillraceError('IO_FAILED', `The state in ${path} cannot be ${what}: ${errorMessage(cause)}`, {
    cause,
    retriable,
    fix: 'Check that the disk has free space and that this process can write to the directory. Then restart the worker: it resumes from the last commit.',
  })
}
