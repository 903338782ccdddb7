import { MillraceError } from '@millrace/base'
import { type Marker, markerHeaders } from '../../task/event-time.ts'
import { rejectionReason } from '../../task/topic-limits.ts'
import type { CommitRecord } from './outputs.ts'
import type { PartitionCounts } from '../topics.ts'
import type { WrittenTopics } from './written-topics.ts'
import type { World } from '../world.ts'

/** Adds the markers of a task to its commits. */
export class MarkerWriter {
  private readonly world: Pick<World, 'wallMs'>
  private readonly counts: PartitionCounts
  private readonly written: Pick<WrittenTopics, 'limits'>
  /** The topics whose readers know that the task is active. In an earlier run it may have reported that it is idle. */
  private readonly active = new Set<string>()

  constructor(world: Pick<World, 'wallMs'>, counts: PartitionCounts, written: Pick<WrittenTopics, 'limits'>) {
    this.world = world
    this.counts = counts
    this.written = written
  }

  /** A task that was idle also reports before its records. The markers of other tasks can arrive among them, and would make the rest late. */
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
