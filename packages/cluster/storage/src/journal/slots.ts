import type { Disk, Done } from '@millrace/base'
import { journalFileName, parseJournalName } from '../disk/file-names.ts'
import { eachLimited } from '../disk/flow.ts'
import { hasJournalPrefix, JOURNAL_PREFIX_BYTES } from './format.ts'

/** The directory entries that are named like journal files, by slot (file number). */
export interface Slots {
  /** Files that a journal has written. Only these are overwritten and removed. */
  readonly own: readonly number[]
  /**
   * The slots whose files are named like journal files but do not begin like one. They may be unrelated files, or
   * journal files with a damaged start.
   */
  readonly unrecognized: readonly number[]
  /**
   * The slots that cannot be used because something else has their file name, ignoring case. For example, an older
   * release may have created `journal-0` for a topic named "journal".
   */
  readonly taken: ReadonlySet<number>
}

/**
 * The hard limit on the size of a journal file. A file can exceed its normal size, because a group always holds at
 * least one whole batch.
 */
export const MAX_FILE_BYTES = 1024 * 1024 * 1024

export function listSlots(disk: Disk, path: string, done: Done<Slots>): void {
  const slots = { own: [] as number[], unrecognized: [] as number[], taken: new Set<number>() }
  disk.list(path, (error, entries) => {
    if (error !== null) return done(error, slots)
    const classify = ({ name, kind, size }: (typeof entries)[number], ended: Done<void>): void => {
      const slot = parseJournalName(name.toLowerCase())
      if (slot === null) return ended(null)
      if (kind !== 'file' || name !== journalFileName(slot) || size > MAX_FILE_BYTES) {
        slots.taken.add(slot)
        return ended(null)
      }
      isJournalFile(disk, `${path}/${name}`, (failed, isOwn) => {
        if (isOwn) slots.own.push(slot)
        else slots.unrecognized.push(slot)
        if (!isOwn) slots.taken.add(slot)
        ended(failed)
      })
    }
    eachLimited(entries, 1, classify, (failed) => done(failed, slots))
  })
}

function isJournalFile(disk: Disk, path: string, done: Done<boolean>): void {
  disk.open(path, 'read', (error, file) => {
    if (error !== null) return done(error, false)
    const beginning = new Uint8Array(JOURNAL_PREFIX_BYTES)
    file.read(0, beginning, (failed) => file.close(() => done(failed, hasJournalPrefix(beginning))))
  })
}
