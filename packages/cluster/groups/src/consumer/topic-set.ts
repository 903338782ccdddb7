import type { Uuid } from '@millrace/base'
import type { PartitionCounts } from '../assignors/assignment.ts'
import type { TopicsView } from '../config.ts'

interface TopicShape {
  readonly id: Uuid
  readonly partitions: number
}

/** The existing topics of a group's subscriptions at one point in time. */
export class TopicSet {
  private readonly shapes: ReadonlyMap<string, TopicShape>

  constructor(names: Iterable<string> = [], view: Pick<TopicsView, 'byName'> | null = null) {
    const shapes = new Map<string, TopicShape>()
    for (const name of names) {
      // Skip duplicates, which occur when several regular expressions match a topic.
      if (shapes.has(name)) continue
      const topic = view?.byName(name) ?? null
      if (topic !== null) shapes.set(name, { id: topic.id, partitions: topic.partitions })
    }
    this.shapes = shapes
  }

  idOf(name: string): Uuid | null {
    return this.shapes.get(name)?.id ?? null
  }

  counts(): PartitionCounts {
    return new Map([...this.shapes.values()].map(({ id, partitions }) => [id, partitions]))
  }

  /**
   * Hashes the topics' names, IDs and partition counts to a number below 2^53, regardless of their order. When the hash
   * changes, the group needs a new assignment.
   */
  hash(): number {
    let low = 0
    let high = 0
    for (const [name, { id, partitions }] of this.shapes) {
      const one = fnv(fnv(fnv(0x811c9dc5, name), id), String(partitions))
      low = (low + one) >>> 0
      high = (high + Math.imul(one ^ (one >>> 15), 0x2c1b3c6d)) >>> 0
    }
    return (high & 0x1f_ffff) * 0x1_0000_0000 + low
  }

  /** Describes the changes since `before`, for the first few topics. */
  differenceFrom(before: TopicSet): string {
    const changes: string[] = []
    for (const [name, { id, partitions }] of this.shapes) {
      const was = before.shapes.get(name)
      if (was === undefined) changes.push(`${name} was added (partitions: ${partitions})`)
      else if (was.id !== id) changes.push(`${name} was recreated`)
      else if (was.partitions !== partitions)
        changes.push(`${name} has ${partitions} partitions instead of ${was.partitions}`)
    }
    for (const name of before.shapes.keys()) if (!this.shapes.has(name)) changes.push(`${name} was deleted`)
    const rest = changes.length - LISTED_TOPICS
    return changes.slice(0, LISTED_TOPICS).join(', ') + (rest > 0 ? `, and ${rest} more` : '')
  }
}

const LISTED_TOPICS = 3

function fnv(seed: number, text: string): number {
  let hash = seed
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return Math.imul(hash ^ 0xff, 0x01000193) >>> 0
}
