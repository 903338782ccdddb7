import type { Disk, IoError } from '@millrace/base'
import type { FlushMode } from '../types.ts'
import { PARTITION_METADATA } from './file-names.ts'
import type { IoScheduler } from './io-scheduler.ts'
import { ScheduledDisk } from './scheduled-disk.ts'
import type { IoPolicy } from './scheduled-file.ts'

/** The disk of a log directory as each kind of work uses it. */
export type DiskViews = Readonly<Record<'general' | 'journal' | 'segments' | 'compaction' | 'moves' | 'handover', Disk>>

export interface DiskViewsOptions {
  readonly flushMode: FlushMode
  /** The writeback of a segment has failed, so that the directory must go offline. */
  readonly failed: (error: IoError) => void
}

export function diskViews(disk: Disk, io: IoScheduler, { flushMode, failed }: DiskViewsOptions): DiskViews {
  const general: IoPolicy = {
    names: 'metadata',
    reads: 'read',
    writes: 'copy',
    // The creation of a log waits for the sync of its topic ID. Without a journal, clients wait for any sync.
    syncs: (path) => (flushMode === 'pagecache' || path.includes(PARTITION_METADATA) ? 'metadata' : 'checkpoint'),
  }
  const view = (policy: Partial<IoPolicy>): Disk => new ScheduledDisk(disk, io, { ...general, ...policy })
  return {
    general: view({}),
    journal: view({ names: 'commit', writes: 'commit' }),
    segments: view(flushMode === 'fsync' ? { writeback: { ioClass: 'writeback', failed } } : {}),
    compaction: view({
      reads: 'compaction',
      syncs: () => 'compaction',
      writeback: { ioClass: 'compaction', pacesReads: true },
    }),
    moves: view({ reads: 'copy', syncs: () => 'copy' }),
    // The last pass of a move copies the little that was just written, while the partition accepts no records.
    handover: view({ reads: 'cached', syncs: () => 'metadata' }),
  }
}
