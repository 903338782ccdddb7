import type { Disk, IoError } from '@millrace/base'
import type { FlushMode } from '../types.ts'
import { PARTITION_METADATA } from './file-names.ts'
import type { IoScheduler } from './io-scheduler.ts'
import { ScheduledDisk } from './scheduled-disk.ts'
import type { IoPolicy } from './scheduled-file.ts'

/** One view of a log directory's disk for each kind of work, each with its own I/O scheduling policy. */
export type DiskViews = Readonly<
  Record<'general' | 'journal' | 'segments' | 'compaction' | 'moves' | 'handover' | 'remover' | 'scrub', Disk>
>

export interface DiskViewsOptions {
  readonly flushMode: FlushMode
  /** Called when the writeback of a segment fails, which must take the directory offline. */
  readonly failed: (error: IoError) => void
}

export function diskViews(disk: Disk, io: IoScheduler, { flushMode, failed }: DiskViewsOptions): DiskViews {
  const general: IoPolicy = {
    names: 'metadata',
    removals: 'checkpoint',
    reads: 'read',
    writes: 'copy',
    // Syncs that clients wait for use the `metadata` I/O class, which is exempt from the limit on bytes in flight.
    // Clients wait for the sync of a new log's `partition.metadata`, and for all syncs if there is no journal.
    syncs: (path) => (flushMode === 'pagecache' || path.includes(PARTITION_METADATA) ? 'metadata' : 'checkpoint'),
  }
  const view = (policy: Partial<IoPolicy>): Disk => new ScheduledDisk(disk, io, { ...general, ...policy })
  return {
    general: view({}),
    remover: view({ removals: 'removal' }),
    journal: view({ names: 'commit', writes: 'commit' }),
    segments: view(flushMode === 'fsync' ? { writeback: { ioClass: 'writeback', failed } } : {}),
    compaction: view({
      reads: 'compaction',
      syncs: () => 'compaction',
      writeback: { ioClass: 'compaction', pacesReads: true },
    }),
    scrub: view({ reads: 'scrub' }),
    moves: view({ reads: 'copy', syncs: () => 'copy' }),
    // The last copy pass of a move between disks is not throttled. Appends are blocked while it runs, and it copies
    // only a small amount of recent data.
    handover: view({ reads: 'cached', syncs: () => 'metadata' }),
  }
}
