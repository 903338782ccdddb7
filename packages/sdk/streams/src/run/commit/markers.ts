import { MillraceError } from '@millrace/base'
import { type Marker, markerHeaders } from '../../task/event-time.ts'
import { rejectionReason } from '../../task/topic-limits.ts'
import type { CommitRecord } from './outputs.ts'
import type { PartitionCounts } from '../topics.ts'
import type { WrittenTopics } from './written-topics.ts'
import type { World } from '../world.ts'

/**
 * Adds a task's watermark markers to its commits. They tell the readers of repartition topics how far event time has
 * advanced.
 */
export class MarkerWriter {
  private readonly world: Pick<World, 'wallMs'>
  private readonly counts: PartitionCounts
  private readonly written: Pick<WrittenTopics, 'limits'>
  /**
   * The topics whose readers have been told that this task is active. Other readers may still consider it idle from an
   * earlier run.
   */
  private readonly active = new Set<string>()

  constructor(world: Pick<World, 'wallMs'>, counts: PartitionCounts, written: Pick<WrittenTopics, 'limits'>) {
    this.world = world
    this.counts = counts
    this.written = written
  }

  /**
   * Adds a marker to a commit. A task that was idle also sends a marker ahead of its records. Otherwise markers from
   * other tasks could advance the watermark in between and make the remaining records late.
   */
  add(records: CommitRecord[], topic: string, marker: Marker): void {
    if (!marker.isIdle && !this.active.has(topic) && records.some((record) => record.topic === topic))
      records.unshift(...this.broadcast(topic, { from: marker.from, time: null, isIdle: false }))
    records.push(...this.broadcast(topic, marker))
    if (marker.isIdle) this.active.delete(topic)
    else this.active.add(topic)
  }

  private broadcast(topic: string, marker: Marker): CommitRecord[] {
    const record = { topic, key: null, value: null, headers: markerHeaders(marker), timestamp: this.world.wallMs() }
    const problem = rejectionReason(this.written.limits(topic), record, record.timestamp)
    if (problem === null)
      return Array.from({ length: this.counts.get(topic) ?? 0 }, (_, partition) => ({ ...record, partition }))
    const message = `The internal topic ${topic} rejects watermark markers: the record ${problem}.`
    throw new MillraceError('CONFIG_INVALID', message, { fix: 'Remove that setting from the topic.' })
  }
}
