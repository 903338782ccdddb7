import { existsSync, constants } from 'node:fs'
import { rm, copyFile, link, mkdir, readdir } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { MillraceError } from '@millrace/base'
import { ClassicLevel } from 'classic-level'
import type { StoreChange, StoredValue } from '../task/store.ts'
import type { RestoreCounts } from './restore-counts.ts'

/** The position of a task's state. It is written in the same batch as the data. */
export interface StatePosition {
  /** By topic: the offset after the last record that the state contains. Empty while it has later changelog records. */
  readonly offsets: Readonly<Record<string, number>>
  /** By store: the offset in its changelog after the last change that the state contains. */
  readonly changelogs: Readonly<Record<string, number>>
  /** The IDs of these topics. Offsets are meaningless in a recreated topic. */
  readonly topicIds: Readonly<Record<string, string>>
  /** `StoreStartOffsets`, under their stored name. Missing where that is the beginning, and in states of earlier versions. */
  readonly begins?: Readonly<Record<string, number>>
  /** The restore counts when the state was last opened. Missing in states of earlier versions. */
  readonly restores?: RestoreCounts
  /** When the state was last caught up with its changelogs, in milliseconds since 1970. */
  readonly completeAt: number
}

type PositionChange = Partial<Omit<StatePosition, 'offsets'> & { readonly offsets: StatePosition['offsets'] | null }>

const NOTHING: StatePosition = { offsets: {}, changelogs: {}, topicIds: {}, completeAt: 0 }
const ENCODINGS = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
/** No store has an empty name. */
const POSITION = Buffer.from('\0position')
const TIMESTAMP_BYTES = 8
const REOPEN_TRIES = 50
const REOPEN_MS = 20

/** Marks directories that do not belong to a task. Tasks are named after topics, whose names cannot contain it. */
export const SUFFIX_SEPARATOR = '@'

/** Entries of a store between two keys, at most `limit`. */
export interface KeyRange {
  readonly gte?: Uint8Array
  readonly gt?: Uint8Array
  readonly lte?: Uint8Array
  readonly lt?: Uint8Array
  readonly limit: number
  readonly reverse?: boolean
}

export interface StateEntry extends StoredValue {
  readonly key: Uint8Array
}

/** Creates a state directory from another source, such as a snapshot, or does nothing. */
export type FillDirectory = (path: string) => Promise<void>

/**
 * The state of a task in its own directory: a LevelDB database, which only one process can open. A key is the name of the store, a zero byte and the key
 * of the changelog; a value is the timestamp as a 64-bit float and the value of the changelog.
 */
export class State implements AsyncDisposable {
  readonly path: string
  position: StatePosition
  private readonly level: ClassicLevel<Buffer, Buffer>
  private readonly prefixes = new Map<string, Buffer>()
  private isDamaged = false
  /** While the database is closed for a checkpoint. */
  private pause: Promise<void> | null = null
  private readonly queries = new Set<Promise<unknown>>()

  private constructor(path: string, level: ClassicLevel<Buffer, Buffer>, position: StatePosition) {
    this.path = path
    this.level = level
    this.position = position
  }

  /**
   * Opens the directory, or creates it, optionally with `fill`. A corrupt database is deleted, because the changelogs have it all. Rejects with DIRECTORY_LOCKED
   * while another process has it open.
   */
  static async open(path: string, fill: FillDirectory = async () => undefined): Promise<State> {
    if (!State.exists(path)) await fill(path)
    try {
      return await State.read(path)
    } catch (error) {
      if (errorCode(error) !== 'LEVEL_CORRUPTION') throw openError(path, error)
    }
    await rm(path, { recursive: true, force: true })
    await fill(path)
    return State.read(path)
  }

  /** Whether the directory has a database. */
  static exists(path: string): boolean {
    return existsSync(`${path}/CURRENT`)
  }

  private static async read(path: string): Promise<State> {
    const level = new ClassicLevel<Buffer, Buffer>(path, ENCODINGS)
    await level.open()
    const position = await level.get(POSITION)
    const stored = JSON.parse(position?.toString() ?? '{}') as Partial<StatePosition>
    return new State(path, level, { ...NOTHING, ...stored })
  }

  /** False after a checkpoint that could not reopen the database. */
  get isOpen(): boolean {
    return this.level.status === 'open'
  }

  /** How many changelog records the state has applied: of two copies, the one with more is newer. */
  get changes(): number {
    return Object.values(this.position.changelogs).reduce((sum, offset) => sum + offset, 0)
  }

  /** Synchronous, because an awaited read for each record is ten times slower. */
  get(store: string, key: Uint8Array): StoredValue | undefined {
    try {
      const found = this.level.getSync(this.encodeKey(store, key))
      return found && decodeValue(found)
    } catch (error) {
      this.isDamaged = errorCode(error) === 'LEVEL_CORRUPTION'
      throw stateError(this.path, 'read', error, this.isDamaged)
    }
  }

  /** All keys of a store. */
  async keys(store: string): Promise<Uint8Array[]> {
    const { length } = this.storePrefix(store)
    return (await this.level.keys(this.range(store)).all()).map((key) => key.subarray(length))
  }

  /** Committed entries of a store in the order of their keys, for queries. */
  async entries(store: string, { limit, reverse = false, ...bounds }: KeyRange): Promise<StateEntry[]> {
    const { length } = this.storePrefix(store)
    const { gte, lt } = this.range(store)
    const range = {
      ...(bounds.gte === undefined && bounds.gt === undefined ? { gte } : {}),
      ...(bounds.lte === undefined && bounds.lt === undefined ? { lt } : {}),
      ...Object.fromEntries(Object.entries(bounds).map(([name, key]) => [name, this.encodeKey(store, key)])),
    }
    const found = await this.query(() => this.level.iterator({ ...range, limit, reverse }).all())
    return found.map(([key, value]) => ({ key: key.subarray(length), ...decodeValue(value) }))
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
          return this.level.approximateSize(gte, lt)
        }),
      ),
    )
  }

  /** Writes the changes and the new position atomically. With `null`, the offsets of the state are cleared. */
  async write(changes: readonly StoreChange[], position: PositionChange): Promise<void> {
    const { offsets, changelogs, topicIds, begins } = this.position
    const next = {
      offsets: position.offsets === null ? {} : { ...offsets, ...position.offsets },
      changelogs: { ...changelogs, ...position.changelogs },
      topicIds: { ...topicIds, ...position.topicIds },
      begins: { ...begins, ...position.begins },
      restores: { ...this.position.restores, ...position.restores },
      completeAt: position.completeAt ?? this.position.completeAt,
    }
    const batch = changes.map(({ store, key, value, timestamp }) =>
      value === null
        ? ({ type: 'del', key: this.encodeKey(store, key) } as const)
        : ({ type: 'put', key: this.encodeKey(store, key), value: encodeValue(value, timestamp) } as const),
    )
    try {
      await this.level.batch([...batch, { type: 'put', key: POSITION, value: Buffer.from(JSON.stringify(next)) }])
    } catch (error) {
      throw stateError(this.path, 'written', error)
    }
    this.position = next
  }

  /** Deletes all entries of a store, and its position. */
  async clear(store: string): Promise<void> {
    const { [store]: _, ...changelogs } = this.position.changelogs
    this.position = { ...this.position, changelogs }
    await this.write([], {})
    await this.level.clear(this.range(store))
  }

  /**
   * Creates a checkpoint of the state in a new directory, with hard links to its SSTables. LevelDB has a consistent set of files only while it is closed,
   * so nothing may read or write meanwhile, apart from queries, which wait.
   */
  async checkpoint(directory: string): Promise<void> {
    this.pause = this.copyTo(directory)
    try {
      await this.pause
    } finally {
      this.pause = null
    }
  }

  async close(): Promise<void> {
    await Promise.allSettled(this.queries)
    await this.level.close()
    if (this.isDamaged) await rm(this.path, { recursive: true, force: true })
  }

  /** Closes the state and deletes it. */
  discard(): Promise<void> {
    this.isDamaged = true
    return this.close()
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close()
  }

  private async copyTo(directory: string): Promise<void> {
    await Promise.allSettled(this.queries)
    await this.level.close()
    try {
      await copyClosed(this.path, directory)
    } finally {
      await this.reopen()
    }
  }

  /** A worker that has just started may be inspecting the directory at this moment. */
  private async reopen(): Promise<void> {
    for (let tries = 1; ; tries++)
      try {
        return await this.level.open()
      } catch (error) {
        if (errorCode(error) !== 'LEVEL_LOCKED' || tries === REOPEN_TRIES) throw openError(this.path, error)
        await sleep(REOPEN_MS)
      }
  }

  private async query<T>(read: () => Promise<T>): Promise<T> {
    while (this.pause !== null) await this.pause.catch(() => undefined)
    if (!this.isOpen)
      throw new MillraceError('REQUEST_REFUSED', `The task ${basename(this.path)} has stopped on this worker.`, {
        retriable: true,
        fix: 'Retry in a moment: it restarts on this worker or another one.',
      })
    const result = read()
    this.queries.add(result)
    return result.finally(() => this.queries.delete(result))
  }

  private range(store: string): { readonly gte: Buffer; readonly lt: Buffer } {
    return { gte: this.storePrefix(store), lt: Buffer.from(`${store}\u0001`) }
  }

  private encodeKey(store: string, key: Uint8Array): Buffer {
    return Buffer.concat([this.storePrefix(store), key])
  }

  private storePrefix(store: string): Buffer {
    let prefix = this.prefixes.get(store)
    if (prefix === undefined) this.prefixes.set(store, (prefix = Buffer.from(`${store}\0`)))
    return prefix
  }
}

/** All entries of a range, in pages of `limit`. The last page is shorter, and can be empty. */
export async function* paginate(
  read: (range: KeyRange) => Promise<readonly StateEntry[]>,
  range: KeyRange,
): AsyncGenerator<readonly StateEntry[], void> {
  for (let rest = range; ;) {
    const page = await read(rest)
    yield page
    const last = page.at(-1)
    if (last === undefined || page.length < range.limit) return
    const { gte, lte, ...others } = rest
    rest =
      range.reverse === true
        ? { ...others, ...(gte && { gte }), lt: last.key }
        : { ...others, ...(lte && { lte }), gt: last.key }
  }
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
  const { code } = ((error as Error).cause ?? error) as NodeJS.ErrnoException
  return code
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
  const reason = ((cause as Error).cause ?? cause) as Error
  return new MillraceError('IO_FAILED', `The state in ${path} cannot be ${what}: ${reason.message}`, {
    cause,
    retriable,
    fix: 'Check that the disk has free space and that this process can write to the directory. Then restart the worker: it resumes from the last commit.',
  })
}

/** The info logs of the current and the previous run, and the lock file. */
const LEFT_OUT = /^(LOG|LOG\.old|LOCK)$/

/** Copies a closed database into a new directory. SSTables are immutable and are hard-linked, so gigabytes take milliseconds. */
async function copyClosed(from: string, to: string): Promise<void> {
  await rm(to, { recursive: true, force: true })
  await mkdir(to, { recursive: true })
  const names = (await readdir(from)).filter((name) => !LEFT_OUT.test(name))
  const transfer = (name: string): Promise<void> => {
    const copy = (): Promise<void> => copyFile(join(from, name), join(to, name), constants.COPYFILE_FICLONE)
    // Not all file systems support hard links.
    return name.endsWith('.ldb') ? link(join(from, name), join(to, name)).catch(copy) : copy()
  }
  await Promise.all(names.map(transfer))
}
