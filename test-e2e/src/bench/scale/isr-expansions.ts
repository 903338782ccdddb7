import { LIMITS, type Uuid } from '@millrace/base'
import type { ClusterImage, PartitionImage, RequestedHandover } from '@millrace/metadata'
import type { AlterPartitionItem } from '@millrace/rpc'

type Name = Pick<PartitionImage, 'topicId' | 'partition'>

/**
 * Tracks the partitions whose leaders should add a follower to the ISR. The simulated logs are empty, so a follower
 * counts as caught up as soon as its broker is unfenced.
 */
export class IsrExpansions {
  readonly #image: ClusterImage
  /** The partitions with a pending ISR expansion, by leader and topic. */
  readonly #due = new Map<number, Map<Uuid, Set<number>>>()

  constructor(image: ClusterImage) {
    this.#image = image
  }

  has(leader: number): boolean {
    return (this.#due.get(leader)?.size ?? 0) > 0
  }

  check(state: PartitionImage | null): void {
    if (state === null || state.leader === -1 || this.#joining(state).length === 0) return
    let topics = this.#due.get(state.leader)
    if (topics === undefined) this.#due.set(state.leader, (topics = new Map()))
    topics.set(state.topicId, (topics.get(state.topicId) ?? new Set<number>()).add(state.partition))
  }

  /** Rechecks partitions that have changed or whose AlterPartition request has completed. */
  checkAgain(names: readonly Name[]): void {
    for (const { topicId, partition } of names) this.check(this.#image.partition(topicId, partition))
  }

  /** Takes the items for a leader's next AlterPartition request. */
  take(leader: number): AlterPartitionItem[] {
    const items: AlterPartitionItem[] = []
    const topics = this.#due.get(leader) ?? new Map<Uuid, Set<number>>()
    for (const [topicId, partitions] of topics) {
      for (const partition of partitions) {
        if (items.length === LIMITS.isrChangesPerRequest) return items
        partitions.delete(partition)
        const one = this.#image.partition(topicId, partition)
        if (one?.leader === leader && this.#joining(one).length > 0) items.push(this.#itemOf(one))
      }
      topics.delete(topicId)
    }
    return items
  }

  /** Returns the items with which a leader offers these partitions to their successors. */
  offers(handovers: readonly RequestedHandover[]): AlterPartitionItem[] {
    return handovers.flatMap(({ topicId, partition, leaderEpoch, successor }) => {
      const state = this.#image.partition(topicId, partition)
      return state?.leaderEpoch === leaderEpoch ? { ...this.#itemOf(state, []), successor } : []
    })
  }

  #itemOf(state: PartitionImage, joining = this.#joining(state)): AlterPartitionItem {
    const { topicId, partition, leaderEpoch, partitionEpoch } = state
    const isr = [...state.isr, ...joining].map((brokerId) => ({
      brokerId,
      brokerEpoch: this.#image.brokers.get(brokerId)?.epoch ?? -1,
    }))
    return { topicId, partition, requestId: 1, leaderEpoch, partitionEpoch, isr, resignsTo: [], successor: null }
  }

  #joining({ replicas, isr }: PartitionImage): readonly number[] {
    if (isr.length === replicas.length) return []
    return replicas.filter((id) => {
      const broker = this.#image.brokers.get(id)
      return !isr.includes(id) && broker?.fenced === false && !broker.shuttingDown
    })
  }
}
