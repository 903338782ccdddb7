import type { PartitionImage } from '@millrace/metadata'
import type { QuarantineReports } from '../controller-link/quarantine-reports.ts'
import type { LogDirectories } from '../directories/log-directories.ts'
import type { LogDirectory } from '../directories/log-directory.ts'
import { assignedDirectory, isReliedOn } from './partition-state.ts'
import type { Quarantine, ReplicaSlot } from './replica-slots.ts'
import type { PartitionLogger } from '../partition-logger.ts'

// These reasons are sent to the controller and appear in its log.
export const LOG_MISSING = 'its log directory does not contain it'
export const NOT_IN_BACKUP = 'its log directory was restored from a backup that does not contain it'
export const REPAIRED = 'its log was repaired, and other replicas may have the records that it lacks'
const DIRECTORY_FAILED = 'its log directory failed'
const EMPTY = 'its log is empty, and the partition has no leader'

/** Reports to the controller which replicas of this broker it must not rely on. */
export class ReplicaReports {
  private readonly nodeId: number
  private readonly directories: LogDirectories
  private readonly quarantines: QuarantineReports

  constructor(nodeId: number, directories: LogDirectories, quarantines: QuarantineReports) {
    this.nodeId = nodeId
    this.directories = directories
    this.quarantines = quarantines
  }

  /**
   * Reports a replica whose log is in a failed directory, although the metadata says that it is elsewhere. This can
   * happen after a manual move. Without the report, the controller would leave the replica in the ISR.
   */
  reportMisplaced(image: PartitionImage, failed: LogDirectory): void {
    // Do not report the last in-sync replica. Its partition has to wait for the directory to return.
    if (assignedDirectory(image, this.nodeId) === failed.directoryId || image.isr.length < 2) return
    this.quarantine(image, { reason: DIRECTORY_FAILED, blank: false })
  }

  /**
   * Reports an empty log to the controller, if the partition has no leader and our replica is outside the ISR and ELR.
   * If all replicas turn out to be empty, the controller can safely elect any of them.
   *
   * We report a log only if it definitely never had records: recovery did not truncate it, and it is in the assigned
   * directory rather than on a replacement disk.
   */
  reportIfEmpty({ image, found }: ReplicaSlot): void {
    const { topicId, partition, leader, replicas } = image
    if (leader !== -1 || isReliedOn(image, this.nodeId)) return this.done(image)
    const { damaged } = this.directories
    const isTruncated = damaged.some((log) => log.topicId === topicId && log.partition === partition)
    const isEmpty = found?.log.endOffset === 0 && found.directory.directoryId === assignedDirectory(image, this.nodeId)
    if (isEmpty && !isTruncated && this.directories.areAllOnline && replicas.length > 1)
      this.quarantine(image, { reason: EMPTY, blank: true })
  }

  quarantine(
    { topicId, partition, partitionEpoch, leaderEpoch }: PartitionImage,
    { reason, blank, hasAcked = false }: Omit<Quarantine, 'leaderEpoch'>,
    since = leaderEpoch,
  ): void {
    const hasNotLed = leaderEpoch > since
    const report = { topicId, partition, partitionEpoch, reason, blank, hasNotLed, revokesAcks: hasAcked && !hasNotLed }
    this.quarantines.report(report)
  }

  done({ topicId, partition }: PartitionImage): void {
    this.quarantines.done(topicId, partition)
  }
}

export function logQuarantine(
  logger: PartitionLogger,
  { found, image }: ReplicaSlot,
  { reason, blank }: Quarantine,
): void {
  const { topic, partition, leaderEpoch: epoch, replicas } = image
  const until = found === null && replicas.length === 1 ? 'after an unclean election' : 'once another replica leads'
  const event = `replica quarantined: ${reason}; it is replaced ${until}`
  logger.error({ topic, partition, epoch, blank }, event, 'replica quarantined')
}
