import { LIMITS } from '@millrace/base'
import { scheduled } from '../disk/scheduled-file.ts'
import type { LogState } from './log-state.ts'

/**
 * Implements `PartitionLog.admit`. A sync sends all dirty pages of a segment to the disk, ahead of the next commit of
 * any log. So a log gets no more of them than the I/O window, and its writer waits until their sync has begun.
 */
export function admitBytes(log: LogState, firstBytes: number, totalBytes: number): number {
  const { journal, io, files, caughtUp } = log.deps
  if (journal === null || !log.isUsable) return totalBytes
  const queuedBytes = journal.bytesOf(log)
  const backlogRoom = journal.backlogRoom(log)
  if (backlogRoom < firstBytes) return 0
  const wanted = Math.min(totalBytes, backlogRoom)
  // Writeback takes turns with other logs, so small appends never wait for it.
  if (queuedBytes + wanted < LIMITS.largeAppendBytes) return wanted
  const file = files.peek(log.active)
  const syncs = file === null ? null : scheduled(file).syncs
  const dirtyBytes = syncs?.dirtyBytes ?? 0
  const room = io.shares.fit('append', dirtyBytes + wanted) - dirtyBytes
  if (syncs === null || room >= Math.min(firstBytes, dirtyBytes)) return Math.max(room, firstBytes)
  syncs.awaitWriteback(caughtUp)
  return 0
}
