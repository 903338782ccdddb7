import { MillraceError } from '@millrace/base'
import { type Marker, markerHeaders } from '../../task/event-time.ts'
import { rejectionReason } from '../../task/topic-limits.ts'
import type { CommitRecord } from './outputs.ts'
import type { PartitionCounts } from '../partitions/counts.ts'
import type { WrittenTopics } from './written-topics.ts'
import type { World } from '../world.ts'

/**
 * Adds watermark markers to a task's commits. A marker is a record in a repartition topic that tells downstream tasks
 * how far this task's event time has advanced.
 */
export class MarkerWriter {
  private readonly world: Pick<World, 'wallMs'>
  private readonly counts: PartitionCounts
  private readonly written: Pick<WrittenTopics, 'limits'>
  /**
   * The repartition topics in which this task's last marker had `isIdle: false`. The set starts empty, because the
   * task's previous run may have ended with an idle marker.
   */
  private readonly active = new Set<string>()

  constructor(world: Pick<World, 'wallMs'>, counts: PartitionCounts, written: Pick<WrittenTopics, 'limits'>) {
    this.world = world
    this.counts = counts
    this.written = written
  }

  /**
   * Appends a watermark marker to a commit.
   *
   * If the task was idle, an extra marker goes before the records, to announce that the task is active again.
   * Downstream tasks ignore idle tasks when they compute the watermark. Without the extra marker, their watermark could
   * advance in the middle of this commit, making its remaining records late.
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
