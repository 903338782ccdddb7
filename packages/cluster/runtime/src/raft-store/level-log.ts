import { IoError, LIMITS } from '@millrace/base'
import type { Entry } from '@millrace/base'
import { Level } from 'level'
import { ioError } from '../io-error.ts'
import { LEVEL_FAILURES, currentSystem } from '../system.ts'
import { LogExtent } from './log-extent.ts'
import { decodeEntry, entryIndex, entryKey } from './stored-entry.ts'
import { decodeState } from './stored-state.ts'
import type { StoredState } from './stored-state.ts'

/** One operation of a LevelDB batch. */
export type LevelStep = { type: 'put'; key: Buffer; value: Buffer } | { type: 'del'; key: Buffer }

/** The LevelDB key under which the `StoredState` is kept. It sorts after the keys of all log entries. */
export const STATE_KEY = Buffer.from('s')

const ENCODINGS = { keyEncoding: 'buffer', valueEncoding: 'buffer' } as const
/** No compression, because entries are small and the log is short. */
const OPTIONS = { ...ENCODINGS, compression: false } as const
const READ_BATCH_ENTRIES = 256
const READ_AHEAD_BYTES = 1024 * 1024
/** The number of trimmed entries to delete at a time, so that a write never waits long. */
const CLEAR_BATCH_ENTRIES = 2000

/**
 * The last log index that a read in progress expects to find. It is mutable, so that a concurrent truncation can lower
 * it.
 */
export interface ReadEnd {
  last: number
}

/** Thrown if log entries are missing or corrupt, or do not match the `StoredState` that was saved with them. */
export class LogDamaged extends Error {
  override readonly name = 'LogDamaged'
}

/** The LevelDB database of a Raft store. It holds the log entries, keyed by index, and the `StoredState`. */
export class LevelLog {
  private readonly path: string
  private readonly level: Level<Buffer, Buffer>

  constructor(path: string, level: Level<Buffer, Buffer>) {
    this.path = path
    this.level = level
  }

  /**
   * Opens the database, or creates it if `create` is set. Rejects with `LogDamaged` if the database is corrupt, and
   * with `IoError` on any other failure.
   */
  static async open(path: string, create: boolean): Promise<LevelLog> {
    const level = new Level<Buffer, Buffer>(path, {
      ...OPTIONS,
      writeBufferSize: LIMITS.raftStoreBufferBytes,
      createIfMissing: create,
    })
    try {
      await level.open()
    } catch (error) {
      throw levelFailure(path, error)
    }
    return new LevelLog(path, level)
  }

  /** Applies all steps or none. They are on disk when the promise is fulfilled. */
  batch(steps: LevelStep[]): Promise<void> {
    return this.level.batch(steps, { sync: true })
  }

  close(): Promise<void> {
    return this.level.close()
  }

  /** Closes the database and opens it again from its files. Rejects as `open` does. */
  async reopen(): Promise<LevelLog> {
    await this.level.close()
    return LevelLog.open(this.path, false)
  }

  /** The stored state. Rejects with `LogDamaged` if it is missing or corrupt. */
  async state(): Promise<StoredState> {
    let value: Buffer | undefined
    try {
      value = (await this.level.get(STATE_KEY)) as Buffer | undefined
    } catch (error) {
      throw levelFailure(this.path, error)
    }
    const state = value === undefined ? null : decodeState(value)
    if (state === null)
      throw new LogDamaged(value === undefined ? 'the log has no state' : "the log's state is corrupt")
    return state
  }

  /**
   * Reads every entry and checks the log against its stored state, because LevelDB silently skips unreadable entries.
   */
  async extent(state: StoredState): Promise<LogExtent> {
    let extent: LogExtent
    try {
      extent = await this.scan(state.firstIndex)
    } catch (error) {
      throw error instanceof LogDamaged ? error : levelFailure(this.path, error)
    }
    if (extent.lastIndex !== state.lastIndex || extent.lastTerm !== state.lastTerm) {
      throw new LogDamaged(`the log ends at entry ${extent.lastIndex}, but its state at entry ${state.lastIndex}`)
    }
    return extent
  }

  private async scan(firstIndex: number): Promise<LogExtent> {
    const extent = new LogExtent(firstIndex)
    const range = { gte: entryKey(firstIndex), lt: STATE_KEY }
    const iterator = this.level.iterator({ ...range, highWaterMarkBytes: READ_AHEAD_BYTES })
    try {
      for (;;) {
        const found = await iterator.nextv(READ_BATCH_ENTRIES)
        if (found.length === 0) return extent
        for (const [key, value] of found) addChecked(extent, entryIndex(key), value)
      }
    } finally {
      await iterator.close()
    }
  }

  /** Whether entries below `firstIndex` are still there. */
  async hasTrimmed(firstIndex: number): Promise<boolean> {
    const iterator = this.level.keys({ gte: entryKey(0), lt: entryKey(firstIndex), limit: 1 })
    try {
      return (await iterator.next()) !== undefined
    } finally {
      await iterator.close()
    }
  }

  /**
   * Deletes a batch of entries below `firstIndex`, oldest first. No sync is needed, because the stored state already
   * excludes them.
   */
  clearTrimmed(firstIndex: number): Promise<void> {
    return this.level.clear({ gte: entryKey(0), lt: entryKey(firstIndex), limit: CLEAR_BATCH_ENTRIES })
  }

  /**
   * Reads entries from `from` to `end`, up to `maxBytes` but at least one. Rejects with EIO if an entry is missing or
   * corrupt.
   */
  async read(from: number, end: ReadEnd, maxBytes: number): Promise<Entry[]> {
    const entries: Entry[] = []
    const to = end.last
    const highWaterMarkBytes = Math.min(maxBytes, READ_AHEAD_BYTES)
    const iterator = this.level.values({ gte: entryKey(from), lte: entryKey(to), highWaterMarkBytes })
    try {
      for (let bytes = 0; ;) {
        const found = await iterator.nextv(Math.min(READ_BATCH_ENTRIES, to - from + 1))
        if (found.length === 0) break
        for (const value of found) {
          const entry = decodeEntry(value, from + entries.length)
          if (entry === null) throw new IoError('EIO', this.path, `entry ${from + entries.length} is corrupt`)
          bytes += entry.payload.length
          if (bytes > maxBytes && entries.length > 0) return entries
          entries.push(entry)
        }
      }
    } finally {
      await iterator.close()
    }
    if (entries.length <= end.last - from)
      throw new IoError('EIO', this.path, `entry ${from + entries.length} is missing`)
    return entries
  }
}

function addChecked(extent: LogExtent, index: number, value: Buffer): void {
  if (index !== extent.lastIndex + 1) throw new LogDamaged(`entry ${extent.lastIndex + 1} is missing`)
  const entry = decodeEntry(value, index)
  if (entry === null) throw new LogDamaged(`entry ${index} is corrupt`)
  if (entry.term < extent.lastTerm) throw new LogDamaged(`entry ${index} has a lower term than the entry before it`)
  extent.add(index, entry.term)
}

/**
 * Classifies a LevelDB error by its message. Environment errors become an `IoError`: a held lock, a missing permission,
 * a full disk, too many open files, or no memory. Other errors count as log corruption.
 *
 * Some operating systems translate their error messages. There, an unrecognized I/O error is not treated as corruption,
 * because it could be an environment error in another language.
 */
function levelFailure(path: string, error: unknown): Error {
  const { cause } = error as Error
  const { message, code } = (cause instanceof Error ? cause : error) as NodeJS.ErrnoException
  if (code === 'LEVEL_LOCKED') return new IoError('EACCES', path, 'another process has opened this metadata log', error)
  for (const [words, known] of LEVEL_FAILURES)
    if (message.includes(words)) return new IoError(known, path, message, error)
  const isUnknown =
    code === 'LEVEL_IO_ERROR' && currentSystem().translatesErrors && !message.includes('cannot find the')
  if (isUnknown) return new IoError('EOTHER', path, message, error)
  return new LogDamaged(`LevelDB cannot read the log: ${message}`, { cause: error })
}

/** Converts a LevelDB or system error from a write to an `IoError`. */
export function writeFailure(path: string, error: unknown): IoError {
  const byCode = ioError(path, error)
  const byText = byCode.code === 'EOTHER' ? levelFailure(path, error) : byCode
  return byText instanceof IoError ? byText : byCode
}
