import { ErrorCode, getOrInsert } from '@millrace/base'
import { KafkaError } from '../errors.ts'
import { type Acquired, type OffsetRange, TYPES } from './acquired.ts'
import { type Job, sharePartitionKey, type SharePartition } from './job.ts'

/** The acknowledgements that one request carries for one partition. The broker applies them atomically. */
export interface PartitionAcknowledgements {
  readonly sharePartition: SharePartition
  readonly ranges: readonly OffsetRange[]
  readonly finished: readonly Job[]
  readonly renewed: readonly Job[]
  readonly gaps: readonly OffsetRange[]
}

/** The records of one partition that are locked, and whose outcome has not been sent. */
interface Held {
  readonly sharePartition: SharePartition
  readonly jobs: Map<number, Job>
  readonly gaps: OffsetRange[]
}

/**
 * Tracks a share session's locks and unsent acknowledgements. It has no clock and does no I/O. Each job is passed to
 * `ended` exactly once: when the broker responds to its acknowledgement, or when its lock is lost.
 */
export class Locks {
  private readonly partitions = new Map<string, Held>()
  private readonly ended: (job: Job, error: Error | null) => void

  constructor(ended: Locks['ended']) {
    this.ended = ended
  }

  get sharePartitions(): readonly SharePartition[] {
    return Array.from(this.partitions.values(), ({ sharePartition }) => sharePartition)
  }

  /**
   * Returns the earliest lock expiry, the arrival time of the newest unfinished job, and whether acknowledgements are
   * pending.
   */
  summarize(): { readonly expiresMs: number; readonly takenMs: number; readonly hasOutcomes: boolean } {
    let expiresMs = Number.POSITIVE_INFINITY
    let takenMs = Number.NEGATIVE_INFINITY
    let hasOutcomes = false
    for (const { jobs, gaps } of this.partitions.values()) {
      hasOutcomes ||= gaps.length > 0
      for (const job of jobs.values()) {
        expiresMs = Math.min(expiresMs, job.lockedUntilMs)
        if (job.outcome === null) takenMs = Math.max(takenMs, job.acquiredMs)
        else hasOutcomes = true
      }
    }
    return { expiresMs, takenMs, hasOutcomes }
  }

  add(sharePartition: SharePartition, { jobs, gaps }: Acquired): void {
    const key = sharePartitionKey(sharePartition.topicId, sharePartition.partition)
    const held = getOrInsert(this.partitions, key, () => ({ sharePartition, jobs: new Map<number, Job>(), gaps: [] }))
    for (const gap of gaps) held.gaps.push(gap)
    for (const job of jobs) {
      const earlier = held.jobs.get(job.record.offset)
      if (earlier !== undefined) this.drop(held, earlier, lockError(earlier, 'the broker has delivered it again'))
      held.jobs.set(job.record.offset, job)
    }
  }

  /** Removes and returns the pending acknowledgements. With `renews`, adds renewals for all other locks. */
  take({ renews }: { readonly renews: boolean }): readonly PartitionAcknowledgements[] {
    const taken: PartitionAcknowledgements[] = []
    for (const [key, { sharePartition, jobs, gaps }] of this.partitions) {
      const finished: Job[] = []
      const renewed: Job[] = []
      for (const job of jobs.values())
        if (job.outcome !== null) finished.push(job)
        else if (renews) renewed.push(job)
      for (const job of finished) jobs.delete(job.record.offset)
      const ranges = toAckRanges([...finished, ...renewed], gaps)
      if (ranges.length > 0) taken.push({ sharePartition, ranges, finished, renewed, gaps: gaps.splice(0) })
      if (jobs.size === 0) this.partitions.delete(key)
    }
    return taken
  }

  /** Called when the broker has applied the acknowledgements. */
  confirmed({ finished, renewed }: PartitionAcknowledgements, lockedUntilMs: number): void {
    for (const job of renewed) job.lockedUntilMs = lockedUntilMs
    for (const job of finished) this.ended(job, null)
  }

  /** Called when the broker has refused the acknowledgements or has not responded. */
  failed({ sharePartition, finished, renewed }: PartitionAcknowledgements, error: Error): void {
    const held = this.partitions.get(sharePartitionKey(sharePartition.topicId, sharePartition.partition))
    for (const job of renewed) if (held !== undefined && job.loss === null) this.drop(held, job, error)
    for (const job of finished) this.ended(job, error)
  }

  /**
   * Drops the locks that may have expired. Acknowledging an expired lock would make the broker refuse all
   * acknowledgements for that partition.
   */
  expire(nowMs: number): void {
    for (const held of this.partitions.values())
      for (const job of held.jobs.values())
        if (job.lockedUntilMs <= nowMs) this.drop(held, job, lockError(job, 'its lock has expired'))
  }

  /** Gives up the locks of a partition, or all of them. */
  lose(error: Error, sharePartition?: SharePartition): void {
    for (const [key, held] of this.partitions) {
      if (sharePartition !== undefined && key !== sharePartitionKey(sharePartition.topicId, sharePartition.partition))
        continue
      this.partitions.delete(key)
      for (const job of held.jobs.values()) this.drop(held, job, error)
    }
  }

  private drop({ jobs }: Held, job: Job, error: Error): void {
    jobs.delete(job.record.offset)
    job.lose(error)
    this.ended(job, error)
  }
}

function lockError(job: Job, why: string): KafkaError {
  return new KafkaError(ErrorCode.INVALID_RECORD_STATE, job.name, why)
}

/** Builds the acknowledgement ranges in ascending offset order, as the protocol requires. */
function toAckRanges(jobs: Job[], gaps: readonly OffsetRange[]): readonly OffsetRange[] {
  const ranges: OffsetRange[] = []
  for (const { record, outcome, isAtFault } of jobs.sort((a, b) => a.record.offset - b.record.offset)) {
    const type = TYPES[outcome ?? 'renew']
    const last = ranges.at(-1)
    const isUncounted = outcome === 'release' && !isAtFault
    const isAlike = last?.acknowledgeTypes[0] === type && last.isUncounted === isUncounted
    if (isAlike && last.lastOffset === record.offset - 1) last.lastOffset++
    else ranges.push({ firstOffset: record.offset, lastOffset: record.offset, acknowledgeTypes: [type], isUncounted })
  }
  return gaps.length === 0 ? ranges : [...ranges, ...gaps].sort((a, b) => a.firstOffset - b.firstOffset)
}
