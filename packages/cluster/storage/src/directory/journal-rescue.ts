import { type Disk, type Done, publishFile } from '@millrace/base'
import { nextOffset, splitBatches } from '@millrace/records'
import { rescuedFileName } from '../disk/file-names.ts'
import { attempted, eachLimited } from '../disk/flow.ts'
import type { JournalPiece, LogChanges } from '../journal/changes.ts'
import { readPiece } from './journal-replay.ts'

/**
 * Copies the journal's changes of a quarantined log to a file in its directory, where a repair finds them. They cannot be replayed, and the
 * journal may have the only copy of acknowledged records. The file has plain batches, and its name indicates what a truncation has removed.
 */
// oxlint-disable-next-line max-params -- a directory, its changes and a callback.
export function rescueChanges(disk: Disk, dir: string, changes: LogChanges, done: Done<void>): void {
  const baseOffset = changes.pieces[0]?.from ?? changes.end
  if (baseOffset === null) return done(null)
  const path = `${dir}/${rescuedFileName({ baseOffset, tailEpoch: changes.removedEpoch + 1 })}`
  disk.open(`${path}.tmp`, 'create', (error, file) => {
    if (error !== null) return done(error)
    const copy = (piece: JournalPiece, ended: Done<void>): void =>
      readPiece(disk, piece, (unread, bytes) => {
        if (unread !== null) return ended(unread)
        const batches = splitBatches(bytes).filter((batch) => nextOffset(batch, 0) <= piece.end)
        ended(attempted(() => file.appendNow(batches)))
      })
    eachLimited(changes.pieces, 1, copy, (failed) => {
      if (failed === null) publishFile(disk, file, path, done)
      else file.close(() => done(failed))
    })
  })
}
