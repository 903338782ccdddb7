import { baseName, type Done, IoError, replaceSmallFile } from '@millrace/base'
import { dirName, FUTURE_REPLICAS, parseSuffixedDirName, TOPIC_NAME } from '../disk/file-names.ts'
import { inOrder, type Step } from '../disk/flow.ts'
import { SegmentedLog } from '../log/partition-log.ts'
import { type CreationDeps, NO_LOG } from './log-creation.ts'
import { openPartitionDir } from './log-loader.ts'

/** A complete, synced copy of a log in `future-replicas/`, with the offsets that a checkpoint would record for it. */
export type CopiedLog = Pick<
  SegmentedLog,
  'dir' | 'topic' | 'topicId' | 'partition' | 'config' | 'logStart' | 'endOffset' | 'highWatermark' | 'cleanedEnd'
>

/**
 * Replaces the empty partition directory `dir` by the copy, in one rename, and opens it like a log that was closed
 * cleanly.
 */
export function installCopy(deps: CreationDeps, copy: CopiedLog, dir: string, done: Done<SegmentedLog>): void {
  const { disk } = deps.world
  const isShortened = parseSuffixedDirName(baseName(dir))?.isShortened === true
  const syncCopies: Step = (ended) => disk.syncDir(`${deps.path}/${FUTURE_REPLICAS}`, ended)
  const steps: readonly Step[] = [
    ...(isShortened ? [replaceSmallFile(disk, copy.dir, TOPIC_NAME, new TextEncoder().encode(copy.topic))] : []),
    // Make the copy's name durable first, or a power loss could undo its rename.
    syncCopies,
    (ended) => disk.remove(dir, ended),
    // Sync the removal of `dir` before renaming the copy to that name. Otherwise, a concurrent move that syncs
    // `future-replicas/` could make the rename durable before the removal.
    (ended) => disk.syncDir(deps.path, ended),
    (ended) => disk.rename(copy.dir, dir, ended),
    (ended) => disk.syncDir(deps.path, ended),
    syncCopies,
  ]
  inOrder(steps, (error) => (error === null ? openCopy(deps, { ...copy, dir }, done) : done(error, NO_LOG)))
}

function openCopy(deps: CreationDeps, copy: CopiedLog, done: Done<SegmentedLog>): void {
  const { world, files, remover, background, flushMode, observe } = deps
  const { dir, topic, partition, endOffset } = copy
  const name = dirName(topic, partition)
  const checkpoints = {
    recoveryPoints: new Map([[name, endOffset]]),
    highWatermarks: new Map([[name, copy.highWatermark]]),
    logStarts: new Map([[name, copy.logStart]]),
    cleanedEnds: new Map([[name, copy.cleanedEnd]]),
    sizes: new Map<string, number>(),
  }
  const request = { world, files, remover, background, flushMode, dir, name, topic, partition, checkpoints }
  const closedCleanly = { clean: true, wasSynced: true, settled: null, changes: () => null }
  const beforeRecovery: Step = (ended) => ended(null)
  const invalid = (reason: string): IoError => new IoError('ECLOSED', dir, `the copy cannot be used: ${reason}`)
  openPartitionDir(
    { ...request, ...closedCleanly, beforeRecovery, known: () => true, topicOf: () => topic },
    (error, opened) => {
      if (error !== null || opened.kind !== 'log') return done(error ?? invalid('it is not a log'), NO_LOG)
      const log = new SegmentedLog(deps, opened.state, copy.config)
      log.offsets.markReleased(endOffset)
      const restored: Done<void> = (readError) => {
        const problem = log.quarantined ?? (log.endOffset === endOffset ? null : `it ends at offset ${log.endOffset}`)
        const rejected = readError ?? (problem === null ? null : invalid(problem))
        if (rejected !== null) log.release()
        done(rejected, log)
      }
      if (observe === null || log.quarantined !== null) return restored(null)
      log.observe(observe(), opened.listing).open(opened.listing.snapshots, endOffset, restored)
    },
  )
}
