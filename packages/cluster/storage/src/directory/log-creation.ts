import { type Disk, type Done, type File, type IoError, replaceSmallFile, type Uuid } from '@millrace/base'
import type { BatchObserver, CreateLog } from '../types.ts'
import { dirName, PARTITION_METADATA, partitionOfMarkedDir, segmentFileName, TOPIC_NAME } from '../disk/file-names.ts'
import { attempted, eachLimited, inOrder, type Step } from '../disk/flow.ts'
import { Segment } from '../segment/segment.ts'
import { journalKey } from '../journal/format.ts'
import { EpochHistory } from '../log/epoch-history.ts'
import { SegmentedLog } from '../log/partition-log.ts'
import { ProducerSnapshots } from '../log/producer-snapshots.ts'
import type { LogServices } from '../log/services.ts'
import { encodePartitionMetadata } from './checkpoint-text.ts'
import type { PartitionDirClaims } from './dir-claims.ts'

/** The value passed with an error; callers check the error first. */
export const NO_LOG = null as unknown as SegmentedLog

/** The log directory in which a log is created. */
export interface CreationServices extends LogServices {
  readonly path: string
  /** Creates the observer of a log's batches; null if there is none. */
  readonly observe: (() => BatchObserver) | null
}

/** What creating a log needs from the other partitions of its log directory. */
export interface Siblings {
  readonly claims: PartitionDirClaims
  /** Syncs the log directory. */
  readonly syncNames: Step
}

/** Creates a log's directory, first segment and metadata. All of it is on disk when `done` is called. */
// oxlint-disable-next-line max-params -- the directory, the request and the callback.
export function createLog(
  services: CreationServices,
  siblings: Siblings,
  request: CreateLog,
  done: Done<SegmentedLog>,
): void {
  const { topic, topicId, partition, startOffset } = request
  const { journal } = services
  const claim: Done<void> = (unwritten) => {
    if (unwritten !== null) return done(unwritten, NO_LOG)
    siblings.claims.claim(topic, partition, (error, dir) =>
      error === null ? fillDir(services, siblings, { ...request, dir }, done) : done(error, NO_LOG),
    )
  }
  // Begin with the journal. Otherwise a replay could add records of an earlier log of the same partition.
  if (journal === null) claim(null)
  else journal.begins(journalKey(topicId, partition), startOffset, claim)
}

// oxlint-disable-next-line max-params -- the second half of `createLog`.
function fillDir(
  services: CreationServices,
  { claims, syncNames }: Siblings,
  request: CreateLog & { readonly dir: string },
  done: Done<SegmentedLog>,
): void {
  const { topic, topicId, partition, startOffset, dir } = request
  const { files, world } = services
  const isShortened = partitionOfMarkedDir(dir.slice(services.path.length + 1))?.isShortened === true
  const segment = Segment.empty(dir, startOffset, world.clock.wallMs())
  segment.writable = true
  const makeSegment = (): void => {
    files.keep(segment, world.disk.openNow(`${dir}/${segmentFileName(startOffset, 'log')}`, 'create'))
    segment.index.spill(world.disk)
  }
  const syncDir: Step = (ended) => world.disk.syncDir(dir, ended)
  const steps = [
    ...(isShortened ? [replaceSmallFile(world.disk, dir, TOPIC_NAME, new TextEncoder().encode(topic))] : []),
    (ended: Done<void>) => ended(attempted(makeSegment)),
    (ended: Done<void>) => writeMetadata(world.disk, dir, topicId, ended),
    (ended: Done<void>) => eachLimited([syncDir, syncNames], 2, (sync, synced) => sync(synced), ended),
  ]
  inOrder(steps, (error) => {
    if (error === null) return done(null, newLog(services, request, segment))
    files.close(segment)
    // The caller may never retry. A directory without metadata would stay until the next startup, which moves it aside if it can't be removed now.
    claims.abandon(dirName(topic, partition), dir, () => done(error, NO_LOG))
  })
}

/**
 * Like `replaceSmallFile`, but waits only for the sync. A log directory has few calls in flight, and each takes a turn of the event loop: a busy
 * node would need minutes for a hundred logs.
 */
// oxlint-disable-next-line max-params -- a directory, its topic and a callback.
function writeMetadata(disk: Disk, dir: string, topicId: Uuid, done: Done<void>): void {
  const path = `${dir}/${PARTITION_METADATA}`
  let file: File
  try {
    file = disk.openNow(`${path}.tmp`, 'create')
  } catch (error) {
    return done(error as IoError)
  }
  const end: Done<void> = (error) => {
    // The sync has reported all errors of the write.
    file.close(() => undefined)
    done(error ?? attempted(() => disk.renameNow(file.path, path)))
  }
  const rejected = attempted(() => file.appendNow([encodePartitionMetadata(topicId)]))
  if (rejected === null) file.sync(end)
  else end(rejected)
}

function newLog(services: CreationServices, request: CreateLog, segment: Segment): SegmentedLog {
  const { topic, topicId, partition, startOffset, config, events } = request
  const state = {
    topic,
    topicId,
    partition,
    dir: segment.dir,
    segments: [segment],
    epochs: new EpochHistory(),
    logStart: startOffset,
    endOffset: startOffset,
    durableEnd: startOffset,
    highWatermark: startOffset,
    quarantined: null,
  }
  const log = new SegmentedLog(services, state, config)
  log.attach(events)
  if (services.observe !== null) log.snapshots = new ProducerSnapshots(log, services.observe())
  return log
}
