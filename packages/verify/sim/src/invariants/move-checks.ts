import { type ClusterImage, isCordoned, isReassigning } from '@millrace/metadata'
import type { MoveTarget } from '@millrace/operations'
import { assertInvariant } from './assert-invariant.ts'
import type { PartitionObserver } from './invariants.ts'

/**
 * Checks the reassignment status that operators see against the committed metadata. Time is measured in metadata log
 * indexes.
 */
export class MoveChecks implements PartitionObserver {
  private readonly image: ClusterImage
  private readonly replicas = new Map<string, readonly number[]>()
  /**
   * For each pair of partition and replica set, the last metadata index at which the partition had those replicas and
   * was not being moved.
   */
  private readonly settledAt = new Map<string, number>()
  private readonly cordoned = new Set<number>()
  private readonly uncordonedAt = new Map<number, number>()

  constructor(image: ClusterImage) {
    this.image = image
  }

  get now(): number {
    return this.image.index
  }

  decided(): void {
    for (const { partitions } of this.image.topics.values())
      for (const current of partitions) {
        const { topicId, topic, partition, replicas } = current
        const before = this.replicas.get(`${topicId}-${partition}`) ?? []
        const closed = replicas.find((id) => !before.includes(id) && this.cordoned.has(id))
        assertInvariant(
          closed === undefined,
          'cordon-holds',
          () => `cordoned broker ${closed} got ${topic}-${partition}`,
        )
        this.replicas.set(`${topicId}-${partition}`, replicas)
        if (!isReassigning(current)) this.settledAt.set(targetText({ topic, partition, to: replicas }), this.now)
      }
    for (const id of this.image.brokers.keys())
      if (isCordoned(this.image, id)) this.cordoned.add(id)
      else if (this.cordoned.delete(id)) this.uncordonedAt.set(id, this.now)
  }

  wrote(): void {}

  replicaRan(): void {}

  /**
   * Checks that a broker has no replicas left after its drain reported success. Skips the check if the broker was
   * uncordoned after metadata index `since`.
   */
  drained(id: number, since: number): void {
    if ((this.uncordonedAt.get(id) ?? -1) > since) return
    const [left] = this.image.partitionsOf(id)
    assertInvariant(
      left === undefined,
      'drained-is-empty',
      () => `broker ${id} still has ${left?.topic}-${left?.partition}`,
    )
  }

  /** Checks a move that was reported as complete. */
  moved(move: MoveTarget, since: number): void {
    const text = targetText(move)
    assertInvariant((this.settledAt.get(text) ?? -1) >= since, 'moved-has-arrived', () => `there was no ${text}`)
  }

  /** The throttle settings of all brokers and topics. */
  throttles(): string {
    const { image } = this
    const resources = [
      ...[...image.brokers.keys()].map((id) => ({ kind: 'broker', name: String(id) }) as const),
      ...[...image.topics.values()].map(({ name }) => ({ kind: 'topic', name }) as const),
    ]
    return resources
      .flatMap((resource) =>
        [...image.configs(resource)]
          .filter(([name, value]) => name.includes('.throttled.') && value !== '')
          .map(([name, value]) => `${resource.kind} ${resource.name} ${name}=${value}`),
      )
      .toSorted()
      .join('; ')
  }
}

function targetText({ topic, partition, to }: MoveTarget): string {
  return `${topic}-${partition} on ${to.toSorted((a, b) => a - b).join(', ')}`
}
