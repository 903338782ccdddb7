import {
  type Disk,
  type Done,
  type File,
  isResourceShortage,
  LIMITS,
  replaceSmallFile,
  type World,
} from '@millrace/base'
import { crc32c } from '@millrace/records'
import { journalFileName, JOURNAL_ID } from '../disk/file-names.ts'
import { eachLimited, inOrder } from '../disk/flow.ts'
import type { IoScheduler } from '../disk/io-scheduler.ts'
import { BLOCK_BYTES, JOURNAL_ID_BYTES } from './format.ts'
import { listSlots, type Slots } from './slots.ts'

/** The size at which a journal file is full. */
export const JOURNAL_FILE_BYTES = 32 * 1024 * 1024

/** One file of the journal. */
interface JournalFile {
  readonly path: string
  readonly file: File
  /** The file position of the next group. */
  position: number
  /** The number of the last group (journal write) in the file. */
  last: number
  /** Set if the file takes no more groups, and will be removed instead of reused. */
  isRetired?: true
}

/** The position of a group in a file. */
export interface GroupPosition {
  readonly file: File
  readonly at: number
  /** Bytes to write after the group, so that the file grows in large steps. */
  readonly growth: number
}

export interface JournalFilesOptions {
  readonly disk: Disk
  readonly path: string
  readonly fileBytes: number
}

/**
 * The files of a journal: the active one, full ones that a replay may need, and free ones. A full file becomes free
 * once no replay needs it. Free files are overwritten in place, which saves the file system from allocating blocks.
 */
export class JournalFiles {
  /** Whether any file may still hold records from an earlier process. */
  hasInherited = false
  private readonly options: JournalFilesOptions
  private active: JournalFile | null = null
  private full: JournalFile[] = []
  private free: JournalFile[] = []
  /** The paths of closed files whose removal has failed. */
  private readonly unremoved: string[] = []
  /** The bytes written in small groups since the last large group. */
  private smallBytes = Infinity
  private nextSlot = 0
  private taken: ReadonlySet<number> = new Set()

  constructor(options: JournalFilesOptions) {
    this.options = options
  }

  /** Number of full files, which wait for a checkpoint. */
  get fullCount(): number {
    return this.full.length
  }

  /** Opens the files that an earlier journal left, to reuse them. */
  adopt({ own, taken }: Slots, done: Done<void>): void {
    const { disk, path, fileBytes } = this.options
    this.taken = taken
    this.hasInherited = own.length > 0
    this.nextSlot = own.reduce((max, slot) => Math.max(max, slot + 1), 0)
    const openOne = (slot: number, ended: Done<void>): void => {
      const name = `${path}/${journalFileName(slot)}`
      disk.open(name, 'overwrite', (error, file) => {
        if (error !== null) return ended(error)
        const adopted = { path: name, file, position: 0, last: 0 }
        if (this.free.length < LIMITS.journalFreeFiles && file.size <= fileBytes) this.free.push(adopted)
        else return this.drop(adopted, ended)
        ended(null)
      })
    }
    eachLimited(own, 1, openOne, done)
  }

  /** The position of the next group in the active file; null if a new file must begin. */
  nextPosition(bytes: number, shares: IoScheduler['shares']): GroupPosition | null {
    const { active } = this
    if (active === null || active.isRetired === true) return null
    if (active.position > 0 && active.position + bytes > this.options.fileBytes) return null
    const { position, file } = active
    const end = position + bytes
    // Do not preallocate for a large write. Filling the file with zeros would double the bytes written, and gain
    // little, because a few large writes would use up the preallocated space.
    if (end <= file.size || isLarge(bytes)) return { file, at: position, growth: 0 }
    const grown = Math.min(
      Math.ceil(end / LIMITS.journalGrowthBytes) * LIMITS.journalGrowthBytes,
      Math.max(this.options.fileBytes, end),
    )
    const growth = shares.piece('commit', Math.min(grown - end, 4 * (this.smallBytes + bytes)))
    return { file, at: position, growth: growth - (growth % BLOCK_BYTES) }
  }

  /** Call this when the group from `nextPosition` is on disk. */
  wrote(bytes: number, number: number): void {
    const active = this.active as JournalFile
    active.position += bytes
    active.last = number
    this.smallBytes = isLarge(bytes) ? 0 : this.smallBytes + bytes
  }

  /**
   * Switches to another journal file, reusing a free one if possible. Calls `done` once the file's directory entry is
   * durable. May be called again after an error.
   */
  roll(done: Done<void>): void {
    if (this.active !== null) this.full.push(this.active)
    this.active = this.free.shift() ?? null
    if (this.active !== null) {
      this.active.position = 0
      return done(null)
    }
    this.create(done)
  }

  /** Creates a journal file. Skips names that are already taken, even if they were taken after startup. */
  private create(done: Done<void>): void {
    const { disk, path } = this.options
    while (this.taken.has(this.nextSlot)) this.nextSlot++
    const name = `${path}/${journalFileName(this.nextSlot)}`
    const skip = (): void => {
      this.nextSlot++
      this.create(done)
    }
    disk.open(name, 'overwrite', (error, file) => {
      if (error !== null && isResourceShortage(error)) return done(error)
      if (error !== null)
        return listSlots(disk, path, (listError, { taken }) =>
          listError === null && taken.has(this.nextSlot) ? skip() : done(error),
        )
      if (file.size > 0) return file.close(skip)
      disk.syncDir(path, (syncError) => {
        if (syncError === null) {
          this.nextSlot++
          this.active = { path: name, file, position: 0, last: 0 }
        } else file.close(() => undefined)
        done(syncError)
      })
    })
  }

  /** Frees the files whose groups are all below `firstNeeded`. */
  release(firstNeeded: number): void {
    while ((this.full[0]?.last ?? firstNeeded) < firstNeeded) {
      const freed = this.full.shift() as JournalFile
      const isReusable = freed.isRetired !== true && freed.file.size <= this.options.fileBytes
      if (isReusable && this.free.length < LIMITS.journalFreeFiles) this.free.push(freed)
      else this.drop(freed, () => undefined)
    }
  }

  /** Removes each of the current files as soon as no replay needs it. */
  retire(): void {
    this.hasInherited = false
    for (const path of this.unremoved.splice(0)) this.remove(path, () => undefined)
    for (const file of this.free.splice(0)) this.drop(file, () => undefined)
    for (const file of this.full) file.isRetired = true
    if (this.active !== null) this.active.isRetired = true
  }

  private drop(dropped: JournalFile, done: Done<void>): void {
    dropped.file.close(() => this.remove(dropped.path, done))
  }

  private remove(path: string, done: Done<void>): void {
    this.options.disk.remove(path, (error) => {
      if (error !== null && error.code !== 'ENOENT') this.unremoved.push(path)
      done(error)
    })
  }

  /** Closes all files, once the writes in progress complete. */
  close(done: Done<void>): void {
    const files = [...this.full, ...this.free]
    if (this.active !== null) files.push(this.active)
    this.active = null
    this.full = []
    this.free = []
    eachLimited(files, files.length, ({ file }, ended) => file.close(ended), done)
  }
}

function isLarge(groupBytes: number): boolean {
  return groupBytes >= LIMITS.journalGrowthBytes / 4
}

/** Writes a new journal ID. Once it is on disk, startup never replays the writes of an earlier journal. */
export function replaceJournalId(disk: Disk, path: string, journalId: Uint8Array): (done: Done<void>) => void {
  return replaceSmallFile(disk, path, JOURNAL_ID, new TextEncoder().encode(journalIdText(journalId)))
}

/** Parses the journal ID file. Returns null if it is invalid. */
export function parseJournalId(bytes: Uint8Array): Uint8Array | null {
  const text = new TextDecoder().decode(bytes)
  const digits = /^0\n([0-9a-f]{32})\n/.exec(text)?.[1]
  if (digits === undefined) return null
  const journalId = Uint8Array.from({ length: JOURNAL_ID_BYTES }, (_, i) =>
    Number.parseInt(digits.slice(i * 2, i * 2 + 2), 16),
  )
  return text === journalIdText(journalId) ? journalId : null
}

/**
 * Formats the journal ID with a CRC. An undetected error in the ID would make startup silently ignore the whole
 * journal.
 */
function journalIdText(journalId: Uint8Array): string {
  return `0\n${hex(journalId)}\n${crc32c(journalId).toString(16).padStart(8, '0')}\n`
}

/**
 * Removes the journal of a directory that no longer uses journaling. A new journal ID is written first. This
 * invalidates all old groups at once, so that a crash during the removal cannot cause a partial replay.
 */
export function retireJournal(world: World, path: string, done: Done<void>): void {
  const { disk, random } = world
  listJournal(disk, path, (error, names) => {
    if (error !== null || names.length === 0) return done(error)
    const journalId = new Uint8Array(JOURNAL_ID_BYTES)
    random.fill(journalId)
    inOrder([replaceJournalId(disk, path, journalId), (ended) => removeJournal(disk, path, ended)], done)
  })
}

/**
 * Removes a journal that is no longer needed. The ID file is removed last, because startup treats journal files without
 * an ID file as corruption.
 */
export function removeJournal(disk: Disk, path: string, done: Done<void>): void {
  const remove = (name: string, ended: Done<void>): void =>
    disk.remove(`${path}/${name}`, (error) => ended(error?.code === 'ENOENT' ? null : error))
  listJournal(disk, path, (error, names) => {
    if (error !== null || names.length === 0) return done(error)
    const files = names.filter((name) => name !== JOURNAL_ID)
    inOrder(
      [
        (ended) => eachLimited(files, 1, remove, ended),
        (ended) => disk.syncDir(path, ended),
        (ended) => remove(JOURNAL_ID, ended),
        (ended) => disk.syncDir(path, ended),
      ],
      done,
    )
  })
}

function listJournal(disk: Disk, path: string, done: Done<readonly string[]>): void {
  listSlots(disk, path, (error, { own }) => {
    if (error !== null) return done(error, [])
    disk.open(`${path}/${JOURNAL_ID}`, 'read', (openError, file) => {
      const names = own.map(journalFileName)
      if (openError === null) file.close(() => done(null, [...names, JOURNAL_ID]))
      else done(openError.code === 'ENOENT' ? null : openError, names)
    })
  })
}

function hex(bytes: Uint8Array): string {
  return Array.from(bytes, (byte) => byte.toString(16).padStart(2, '0')).join('')
}
