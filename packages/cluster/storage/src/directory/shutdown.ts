import { type Done, type IoError, isResourceShortage, LIMITS, retryWhile, replaceSmallFile } from '@millrace/base'
import { CLEAN_SHUTDOWN } from '../disk/file-names.ts'
import { eachLimited, inOrder } from '../disk/flow.ts'
import { removeJournal } from '../journal/files.ts'
import type { LogDeps } from '../log/log-deps.ts'
import type { Compactor } from '../compaction/compactor.ts'
import { encodeCleanShutdown } from './checkpoint-text.ts'
import type { DirectoryCheckpoints } from './checkpoints.ts'
import type { PartitionDirs } from './partition-dirs.ts'
import type { DirectoryErasure } from '../erasure/directory-erasure.ts'

/**
 * How many writes may fail from a resource shortage before `close` gives up. Giving up is safe, because startup does
 * not require the files written at shutdown.
 */
export const CLOSE_ATTEMPTS = 4
/** How often to poll whether the last truncations are on disk. */
export const TRUNCATION_POLL_US = 10_000

/** The parts of a log directory that shutdown uses. */
export interface ShutdownDeps extends LogDeps {
  readonly path: string
  readonly dirs: PartitionDirs
  readonly compactor: Compactor
  readonly erasure: DirectoryErasure
  readonly checkpoints: DirectoryCheckpoints
  /** Whether any truncation has yet to be journaled or applied to the files. */
  readonly isTruncating: boolean
}

/** Syncs all logs, writes the checkpoints and the clean shutdown marker, and removes the journal. */
export function closeCleanly(directory: ShutdownDeps, done: Done<void>): void {
  const { journal } = directory
  const { disk } = directory.world
  // On a full disk, free the reserved space so that the shutdown can write its files.
  if (directory.space.full) directory.space.release()
  const steps = [
    (ended: Done<void>) => directory.erasure.end(() => ended(null)),
    (ended: Done<void>) => directory.compactor.end(() => ended(null)),
    (ended: Done<void>) => drain(directory, ended),
    (ended: Done<void>) => stopLogs(directory, ended),
    (ended: Done<void>) => directory.checkpoints.write(ended, true),
    replaceSmallFile(disk, directory.path, CLEAN_SHUTDOWN, encodeCleanShutdown(-1)),
  ]
  // After a clean shutdown the segments have everything, so the journal is not needed.
  if (journal !== null)
    steps.push(
      (ended) => journal.close(ended),
      (ended) => removeJournal(disk, directory.path, ended),
    )
  let tries = CLOSE_ATTEMPTS
  const shouldRetry = (error: IoError): boolean => isResourceShortage(error) && --tries > 0
  // Skip the remaining steps once the directory has failed, because the clean shutdown marker would be wrong.
  const retried = steps.map((step) =>
    retryWhile<void>(directory.world.timers, shouldRetry, (ended) =>
      directory.failed === null ? step(ended) : ended(directory.failed),
    ),
  )
  inOrder(retried, done)
}

/** Rejects further appends, and takes the last snapshots. */
function stopLogs(directory: ShutdownDeps, done: Done<void>): void {
  const logs = [...directory.dirs.logs()]
  for (const log of logs) log.stop()
  const take = ({ snapshots }: (typeof logs)[number], ended: Done<void>): void =>
    snapshots === null ? ended(null) : snapshots.takeLast(() => ended(null))
  eachLimited(logs, LIMITS.parallelLogs, take, done)
}

/** Writes and syncs the journal and all segments. */
function drain(directory: ShutdownDeps, done: Done<void>): void {
  const { journal, scheduler } = directory
  const sync = (error: IoError | null): void => {
    const rejected = error ?? directory.writeBuffer?.writeBuffered() ?? null
    if (rejected !== null) return done(rejected)
    for (const log of directory.dirs.logs()) log.flushIndexes()
    scheduler.drain((syncError) => {
      const rejection = syncError ?? directory.failed
      if (rejection !== null) done(rejection)
      else if (journal?.idle === false) drain(directory, done)
      // Wait until all truncations have reached the files. A failed truncation is retried, and eventually either
      // succeeds or takes the directory offline.
      else if (directory.isTruncating) directory.world.timers.after(TRUNCATION_POLL_US, () => drain(directory, done))
      else done(null)
    })
  }
  if (journal === null) sync(null)
  else journal.flush(sync)
}
