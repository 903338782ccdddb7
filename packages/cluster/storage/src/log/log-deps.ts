import type { Done, IoError, World } from '@millrace/base'
import type { BackgroundWork } from '../disk/background-work.ts'
import type { FlushMode } from '../types.ts'
import type { DiskSpace } from '../disk/disk-space.ts'
import type { DiskViews } from '../disk/disk-views.ts'
import type { IoScheduler } from '../disk/io-scheduler.ts'
import type { FileRemover } from '../disk/file-remover.ts'
import type { Step } from '../disk/flow.ts'
import type { OpenFiles } from '../disk/open-files.ts'
import type { SyncScheduler } from '../disk/sync-scheduler.ts'
import type { IndexCache } from '../segment/index-cache.ts'
import type { TailCache } from '../segment/tail-cache.ts'
import type { Journal } from '../journal/journal.ts'
import type { WriteBuffer } from './write-buffer.ts'
import type { MaxTimestampScanner } from './max-timestamp-scanner.ts'

/** What all logs of one directory share. */
export interface LogDeps {
  readonly compactor: { pause(log: object): () => void; isCompacting(log: object): boolean }
  readonly erasure: { isRewriting(log: object): boolean }
  readonly closing: boolean
  readonly world: World
  readonly io: IoScheduler
  /** The disk views for each kind of work. `world.disk` is the `general` view. */
  readonly disks: DiskViews
  readonly flushMode: FlushMode
  readonly files: OpenFiles
  readonly indexes: IndexCache
  readonly tails: TailCache
  readonly background: BackgroundWork
  readonly timestampScanner: MaxTimestampScanner
  readonly scheduler: SyncScheduler
  readonly space: DiskSpace
  /**
   * The journal that makes appends durable in `fsync` mode. It is null until the directory is open, and in page-cache
   * mode, which syncs the segments instead.
   */
  readonly journal: Journal | null
  /** Appends that are in the journal and not in the segment files yet; null without a journal. */
  readonly writeBuffer: WriteBuffer | null
  readonly remover: FileRemover
  /** Whether synchronous calls are rejected, because the disk hangs. */
  readonly stalled: boolean
  /** The disk error that took the directory offline; null while it works. */
  readonly failed: IoError | null
  /** Takes the directory offline after a disk error, and reports it to all its logs once. */
  fail(error: IoError): void
  /** Writes the checkpoints. `done` is called when a write that started after this call has finished or failed. */
  checkpoint(done: Done<void>): void
  /**
   * Wraps a step so that it retries while disk space, file descriptors or memory are exhausted. It gives up only if the
   * directory is closed, or if startup has waited too long for descriptors or memory. Never use it to sync records,
   * because a failed sync must not be retried.
   */
  retryOnExhaustion(step: Step): Step
  /**
   * Whether a call failed for lack of disk space, file descriptors or memory, so that it may succeed later. Logs the
   * shortage.
   */
  isResourceExhausted(error: IoError): boolean
  /** Called when appends that were waiting for the disk can resume. */
  readonly caughtUp: () => void
  /** Writes the checkpoints again because the high watermark on disk is above the end of a truncated log. */
  lowerCheckpoint(done: (error: IoError | null) => void): void
}
