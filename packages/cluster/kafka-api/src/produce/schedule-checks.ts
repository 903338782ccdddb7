// The broker validates records before they enter a schedule topic. A producer thus learns of an invalid record when
// sending it, whichever client library it uses.
import { ErrorCode, scheduleTargetProblem, type StateOwner } from '@millrace/base'
import { type BatchVerdict, type RecordError, type RecordReader, scheduleProblem } from '@millrace/records'
import type { HandlerDeps } from '../handler-deps.ts'
import type { ProducePartition } from './produce-partition.ts'

const MAX_RECORD_ERRORS = 100

interface ScheduledBatch {
  readonly target: string
  readonly partition: ProducePartition
  readonly bytes: number
  readonly owner: StateOwner | null
}

/**
 * Checks the records of a batch that is scheduled for delivery to `target`. Tombstones are always accepted, because
 * they are how a delivered or cancelled record is removed from the schedule.
 */
export function checkScheduledRecords(
  { broker, settings, isScheduleFull, admitScheduled }: HandlerDeps,
  { target, partition, bytes, owner }: ScheduledBatch,
  records: RecordReader,
): BatchVerdict & { readonly hasValues?: boolean } {
  const { image, world } = broker
  const ofTarget = settings.topic(target).limits
  const { timestampBeforeMaxMs, timestampAfterMaxMs, maxMessageBytes, segmentBytes } = ofTarget
  const limits = {
    nowMs: world.clock.wallMs(),
    partitions: image.topicByName(target)?.partitions.length ?? 0,
    isCompacted: ofTarget.compacted,
    ...(ofTarget.timestampType === 'CreateTime' && { timestampBeforeMaxMs, timestampAfterMaxMs }),
  }
  const ofTopic =
    scheduleTargetProblem(target) ??
    (limits.partitions === 0 ? 'it does not exist' : null) ??
    layoutProblem(partition, image.configs({ kind: 'topic', name: partition.topic }).get('cleanup.policy'))
  const maxBatchBytes = Math.min(maxMessageBytes, segmentBytes)
  // Accept any record that fits the target's batch size limit, even above `max.decompressed.message.bytes`. The
  // scheduler delivers such a record uncompressed, so that setting does not apply to it.
  const maxRecordBytes = Math.max(maxBatchBytes, ofTarget.maxDecompressedMessageBytes ?? Infinity)
  let values = 0
  const isFull = isScheduleFull(target)
  const recordErrors: RecordError[] = []
  for (let index = 0; recordErrors.length < MAX_RECORD_ERRORS && records.next(); index++) {
    if (records.value === null && partition.index === 0) continue
    values++
    // Reject the whole batch. Producers then split it until they have isolated any oversized record.
    if (bytes > maxBatchBytes) {
      const setting = maxBatchBytes === maxMessageBytes ? 'max.message.bytes' : 'segment.bytes'
      const message = `the batch has ${bytes} bytes, more than ${setting} of topic ${target} (${maxBatchBytes})`
      return { error: ErrorCode.MESSAGE_TOO_LARGE, message }
    }
    const ofSize = records.bodyBytes > maxRecordBytes ? 'the record exceeds max.decompressed.message.bytes' : null
    const problem = ofTopic ?? ofSize ?? (isFull ? FULL : scheduleProblem(records, limits))
    if (problem !== null) recordErrors.push({ index, message: `cannot schedule for topic ${target}: ${problem}` })
  }
  const [first] = recordErrors
  if (first !== undefined) return { error: ErrorCode.INVALID_RECORD, message: first.message, recordErrors }
  if (values > 0 && owner !== null && !admitScheduled(target, owner, values))
    return { error: ErrorCode.NOT_ENOUGH_REPLICAS, message: `cannot schedule for topic ${target}: ${NO_MEMORY}` }
  return { error: ErrorCode.NONE, hasValues: values > 0 }
}

/** This comes with an error that all producers retry, because the batch may itself be a retry of a stored one. */
const NO_MEMORY = 'the memory budget for schedules has no room; cancel waiting records, or give the brokers more memory'
const FULL = 'too many records are waiting; raise scheduler.max.records of the topic'

/**
 * Checks that the schedule topic is compacted and that the batch is for partition 0. This can fail only if an operator
 * created or altered the topic.
 */
function layoutProblem({ topic, index }: ProducePartition, cleanupPolicy: string | undefined): string | null {
  if (index !== 0) return `only partition 0 of ${topic} is delivered`
  return cleanupPolicy?.trim() === 'compact' ? null : `${topic} must have cleanup.policy=compact`
}
