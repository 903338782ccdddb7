// What a broker checks before a record enters a schedule topic, so that clients in any language get their error at the send.
import { ErrorCode, scheduleTargetProblem } from '@millrace/base'
import { type BatchVerdict, type RecordError, type RecordReader, scheduleProblem } from '@millrace/records'
import type { HandlerDeps } from '../handler-deps.ts'
import type { ProducePartition } from './produce-partition.ts'

const MAX_RECORD_ERRORS = 100

interface ScheduledBatch {
  readonly target: string
  readonly partition: ProducePartition
  readonly bytes: number
}

/** Checks the records of a valid batch for the schedule topic of `target`. Tombstones are always accepted, so that records can be delivered and cancelled. */
export function checkScheduledRecords(
  { broker, settings, isScheduleFull }: HandlerDeps,
  { target, partition, bytes }: ScheduledBatch,
  records: RecordReader,
): BatchVerdict {
  const { image, world } = broker
  const limits = { nowMs: world.clock.wallMs(), partitions: image.topicByName(target)?.partitions.length ?? 0 }
  const ofTopic =
    scheduleTargetProblem(target) ??
    (limits.partitions === 0 ? 'it does not exist' : null) ??
    layoutProblem(partition, image.configs({ kind: 'topic', name: partition.topic }).get('cleanup.policy'))
  const { maxMessageBytes } = settings.topic(target).limits
  const isFull = isScheduleFull(target)
  const recordErrors: RecordError[] = []
  for (let index = 0; recordErrors.length < MAX_RECORD_ERRORS && records.next(); index++) {
    if (records.value === null && partition.index === 0) continue
    // Producers split such a batch, until a record that is too large is alone.
    if (bytes > maxMessageBytes) {
      const message = `the batch has ${bytes} bytes, more than max.message.bytes of topic ${target} (${maxMessageBytes})`
      return { error: ErrorCode.MESSAGE_TOO_LARGE, message }
    }
    const problem = ofTopic ?? (isFull ? FULL : scheduleProblem(records, limits))
    if (problem !== null) recordErrors.push({ index, message: `cannot schedule for topic ${target}: ${problem}` })
  }
  const [first] = recordErrors
  return first === undefined
    ? { error: ErrorCode.NONE }
    : { error: ErrorCode.INVALID_RECORD, message: first.message, recordErrors }
}

const FULL = 'too many records are waiting; raise scheduler.max.records of the topic'

/** Only an operator who has created or changed the schedule topic can cause these. */
function layoutProblem({ topic, index }: ProducePartition, cleanupPolicy: string | undefined): string | null {
  if (index !== 0) return `only partition 0 of ${topic} is delivered`
  return cleanupPolicy?.trim() === 'compact' ? null : `${topic} must have cleanup.policy=compact`
}
