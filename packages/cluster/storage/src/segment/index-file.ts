import { detachedBytes, type Disk, type File } from '@millrace/base'
import { tryIo } from '../disk/flow.ts'
import { IndexTable } from './index-table.ts'

/**
 * One index of a segment: the entries in its file, and newer ones that are only in memory. Entries are written to the
 * file from time to time, so that the index of a large segment needs little memory. Code that loads the file must check
 * it, and rebuild it if it is damaged.
 */
export class IndexFile {
  readonly path: string
  readonly entryBytes: number
  /** The number of entries in the file. */
  fileCount: number
  /** The file's entries, or null if they are not loaded. */
  loaded: IndexTable | null
  tail: IndexTable
  /** Whether the file has changed since its last sync began. */
  dirty = false
  private exists: boolean
  /** Whether the file may have extra bytes after its valid entries. */
  private untrimmed: boolean
  /**
   * Whether a failed write left the file with an invalid size. The next flush must repair the file, even if a
   * truncation has since removed the entries that failed to be written.
   */
  private torn = false

  /**
   * `bytes` is the size of the file, or null if it is missing. A missing file, or one of an invalid size, is rebuilt
   * from the log.
   */
  constructor(path: string, entryBytes: number, bytes: number | null) {
    this.path = path
    this.entryBytes = entryBytes
    this.exists = bytes !== null
    this.untrimmed = bytes !== null && bytes % entryBytes !== 0
    this.fileCount = bytes === null || this.untrimmed ? 0 : bytes / entryBytes
    this.loaded = bytes === 0 ? new IndexTable(entryBytes) : null
    this.tail = new IndexTable(entryBytes)
  }

  /** Whether the file is missing, lacks entries, or has too many. Kafka's tools need the file even if it is empty. */
  get isOutdated(): boolean {
    return !this.exists || this.untrimmed || this.torn || this.tail.count > 0
  }

  /** Whether the file still has entries for truncated records. */
  get hasTruncatedEntries(): boolean {
    return this.untrimmed && !this.needsRebuild
  }

  /** Whether the file is missing or has an invalid size. */
  get needsRebuild(): boolean {
    return !this.exists || (this.fileCount === 0 && this.loaded === null)
  }

  get count(): number {
    return this.fileCount + this.tail.count
  }

  /** The size of the file; null if it is missing, or has bytes that are not entries. */
  get fileBytes(): number | null {
    return this.exists && !this.untrimmed && !this.torn ? this.fileCount * this.entryBytes : null
  }

  /**
   * Counts the leading entries whose key (at byte `at` of each entry) is at most `key`. Returns null if the file must
   * be loaded first.
   */
  countUpTo(key: number, at: number, wide = false): number | null {
    const { tail } = this
    if (tail.count > 0 && (wide ? tail.int64(0, at) : tail.int32(0, at)) <= key)
      return this.fileCount + tail.countUpTo(key, at, wide)
    return this.loaded === null ? null : this.loaded.countUpTo(key, at, wide)
  }

  int32(entry: number, at: number): number {
    return entry >= this.fileCount
      ? this.tail.int32(entry - this.fileCount, at)
      : (this.loaded as IndexTable).int32(entry, at)
  }

  int64(entry: number, at: number): number {
    return entry >= this.fileCount
      ? this.tail.int64(entry - this.fileCount, at)
      : (this.loaded as IndexTable).int64(entry, at)
  }

  /** Caches the file's entries, which the caller has validated. */
  cache(entries: IndexTable): void {
    this.loaded = entries
  }

  unload(): void {
    if (this.fileCount > 0) this.loaded = null
  }

  markDirty(): void {
    this.dirty = true
  }

  beginSync(): void {
    this.dirty = false
  }

  /**
   * Writes the in-memory entries to the file, and returns whether the file was created. If it throws `IoError`, nothing
   * has changed.
   */
  flush(disk: Disk): boolean {
    if (!this.isOutdated) return false
    const created = !this.exists
    const bytes = this.fileCount * this.entryBytes
    withFile(disk, this.path, 'append', (file) => {
      // Remove bytes after the valid entries, which would be read as entries.
      if (file.size !== bytes) file.truncateBlocking(bytes)
      if (this.tail.count > 0) this.append(file, bytes)
    })
    // A new file without entries needs no sync of its own; its name is synced with the directory.
    this.dirty ||= this.untrimmed || this.torn || this.tail.count > 0
    this.exists = true
    this.untrimmed = false
    this.torn = false
    if (this.fileCount === 0) this.loaded = new IndexTable(this.entryBytes)
    if (this.tail.count === 0) return created
    this.fileCount += this.tail.count
    this.loaded = null
    this.tail = new IndexTable(this.entryBytes)
    return created
  }

  /**
   * Appends the in-memory entries to the file. If the write fails, the file is deliberately set to an invalid size, so
   * that it is never mistaken for a complete index.
   */
  private append(file: File, bytes: number): void {
    try {
      file.appendBlocking([this.tail.content])
    } catch (error) {
      this.torn = true
      tryIo(() => file.truncateBlocking(bytes + 1))
      throw error
    }
  }

  /** Keeps only the first `count` entries. The rest stay in the file until `trim` is called. */
  truncateToEntries(count: number): void {
    this.tail.truncate(Math.max(0, count - this.fileCount))
    if (count >= this.fileCount) return
    this.fileCount = count
    this.untrimmed = true
    this.loaded = count === 0 ? new IndexTable(this.entryBytes) : null
  }

  /** Truncates the file to match an earlier `truncateToEntries`. Throws `IoError`. */
  trim(disk: Disk): void {
    if (!this.untrimmed) return
    withFile(disk, this.path, 'append', (file) => file.truncateBlocking(this.fileCount * this.entryBytes))
    this.exists = true
    this.untrimmed = false
    this.dirty = true
  }

  /** Reads the entries of the file synchronously. Throws `IoError`. */
  readBlocking(disk: Disk): IndexTable {
    if (this.loaded !== null) return this.loaded
    return withFile(disk, this.path, 'read', (file) => {
      const bytes = new Uint8Array(this.fileCount * this.entryBytes)
      return new IndexTable(this.entryBytes, bytes.subarray(0, file.readBlocking(0, bytes)))
    })
  }

  /** Reads only the last entry of the file, synchronously. The table is empty if there is none. Throws `IoError`. */
  readLastBlocking(disk: Disk): IndexTable {
    if (this.fileCount === 0) return new IndexTable(this.entryBytes)
    return withFile(disk, this.path, 'read', (file) => {
      const bytes = new Uint8Array(this.entryBytes)
      return new IndexTable(
        this.entryBytes,
        bytes.subarray(0, file.readBlocking((this.fileCount - 1) * this.entryBytes, bytes)),
      )
    })
  }

  /** See `SegmentIndex.savepoint`. */
  savepoint(): () => void {
    const { fileCount, loaded, untrimmed, entryBytes } = this
    const tail = Uint8Array.from(this.tail.content)
    return () => Object.assign(this, { fileCount, loaded, untrimmed, tail: new IndexTable(entryBytes, tail) })
  }

  /** Drops all entries. The next write replaces the file's content. */
  reset(): void {
    this.untrimmed ||= this.fileCount > 0
    this.fileCount = 0
    this.loaded = new IndexTable(this.entryBytes)
    this.tail = new IndexTable(this.entryBytes)
  }

  /** Replaces the file's entries with rebuilt ones. The newer in-memory entries are kept. */
  adopt(rebuilt: IndexTable): void {
    const tail = this.tail.content
    const joined = new Uint8Array(rebuilt.content.length + tail.length)
    joined.set(rebuilt.content)
    joined.set(tail, rebuilt.content.length)
    this.reset()
    this.tail = new IndexTable(this.entryBytes, joined)
  }

  /** Call this after the file was replaced by one that contains all in-memory entries. */
  published(): void {
    this.exists = true
    this.untrimmed = false
    this.torn = false
    this.fileCount = this.tail.count
    this.loaded = new IndexTable(this.entryBytes, detachedBytes(this.tail.content))
    this.tail = new IndexTable(this.entryBytes)
  }
}

/** Opens a file for one use. Throws `IoError`. */
export function withFile<T>(disk: Disk, path: string, how: 'read' | 'append' | 'create', use: (file: File) => T): T {
  const file = disk.openBlocking(path, how)
  try {
    return use(file)
  } finally {
    // Close synchronously where possible, because thousands of calls in a row can open files faster than the thread
    // pool closes them.
    if ((how === 'read' || file.size === 0) && file.closeBlocking !== undefined) file.closeBlocking()
    else file.close(() => undefined)
  }
}
