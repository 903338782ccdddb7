import { firstIndex, type Uuid } from '@millrace/base'
import type { ClusterImage } from '../image/image.ts'
import type { ReplicaName } from '../requests.ts'

const GOLDEN_SECTION = 0.618_033_988_75

/**
 * The order in which the balancer visits partitions. Topics are interleaved, so that any part of the sequence contains
 * a proportional share of each topic. If topics were visited one by one, a new broker would get every partition of the
 * first few topics, with all their traffic, and nothing of the other topics.
 */
export class ScanOrder {
  readonly length: number
  private readonly topics: Uuid[] = []
  /** The number of partitions up to and including each topic. */
  private readonly ends: number[] = []
  private readonly stride: number

  constructor(image: ClusterImage) {
    let length = 0
    for (const { id, partitions } of image.topics.values()) {
      this.topics.push(id)
      this.ends.push((length += partitions.length))
    }
    this.length = length
    // A stride that is coprime to the length visits each partition exactly once.
    let stride = Math.max(1, Math.round(length * GOLDEN_SECTION))
    while (gcd(stride, length) !== 1) stride++
    this.stride = stride
  }

  /** Returns the partition at this position. Its topic may have been deleted since the order was built. */
  at(position: number): ReplicaName {
    const { ends } = this
    const index = (position * this.stride) % this.length
    const topic = firstIndex(ends.length, (at) => (ends[at] as number) > index)
    return { topicId: this.topics[topic] as Uuid, partition: index - (ends[topic - 1] ?? 0) }
  }
}

function gcd(a: number, b: number): number {
  return b === 0 ? a : gcd(b, a % b)
}
