import { LIMITS } from '@millrace/base'
import { scheduled } from '../disk/scheduled-file.ts'
import type { LogState } from './log-state.ts'

/**
 * Implements `PartitionLog.admit`. Once a log's dirty bytes fill its share of the I/O window, writers must wait for a
 * sync to start. The limit exists because a sync sends all dirty bytes to the disk at once, so a large sync would delay
 * the journal writes of every log.
 */
export function admitBytes(log: LogState, firstBytes: number, totalBytes: number): number {
  const { journal, io, files, caughtUp } = log.deps
  if (journal === null || !log.isUsable) return totalBytes
  const queuedBytes = journal.bytesOf(log)
  const backlogRoom = journal.backlogRoom(log)
  if (backlogRoom < firstBytes) return 0
  const wanted = Math.min(totalBytes, backlogRoom)
  // Admit small appends without waiting for writeback, which has to take turns with other logs.
  if (queuedBytes + wanted < LIMITS.largeAppendBytes) return wanted
  const file = files.peek(log.active)
  const syncs = file === null ? null : scheduled(file).syncs
  const dirtyBytes = syncs?.dirtyBytes ?? 0
  const room = io.shares.fit('append', dirtyBytes + wanted) - dirtyBytes
  if (syncs === null || room >= Math.min(firstBytes, dirtyBytes)) return Math.max(room, firstBytes)
  syncs.awaitWriteback(caughtUp)
  return 0
}
