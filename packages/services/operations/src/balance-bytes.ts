import type { Steps } from '@millrace/base'
import type { BrokerSlot, Layout, PartitionSlot } from './layout.ts'

/**
 * The fraction by which a broker's stored bytes may deviate from the average before data is moved. A deviation below
 * `MIN_SLACK_BYTES` is always tolerated.
 */
const SLACK = 0.1
const MIN_SLACK_BYTES = 100e6
/**
 * A swap is worth the copying only if it reduces the imbalance by at least this fraction of the tolerated deviation.
 */
const MIN_GAIN = 0.25
/** The search for a swap considers only this many of the smallest replicas and of the emptiest brokers. */
const MAX_TRIED = 20
const MAX_BROKERS = 3

/** A large replica that moves from a full broker to an emptier one, and a small one that moves back. */
interface Swap {
  readonly from: BrokerSlot
  readonly to: BrokerSlot
  readonly large: PartitionSlot
  /**
   * The small replica that moves back to `from`, to keep the replica counts balanced. Null if none needs to, because
   * `from` has more replicas than `to`.
   */
  readonly small: PartitionSlot | null
}

/** Swaps replicas between brokers until each stores about the same number of bytes. Replica counts stay balanced. */
export function* balanceBytes(layout: Layout): Steps {
  for (let next = yield* nextSwap(layout); next !== null; next = yield* nextSwap(layout)) {
    const { from, to, large, small } = next
    layout.move(large, from.id, to.id)
    if (small !== null) layout.move(small, to.id, from.id)
  }
}

function* nextSwap(layout: Layout): Steps<Swap | null> {
  const ascending = layout.open.toSorted((a, b) => a.bytes - b.bytes || a.id - b.id)
  const average = ascending.reduce((sum, { bytes }) => sum + bytes, 0) / ascending.length
  const slack = Math.max(MIN_SLACK_BYTES, average * SLACK)
  for (const from of ascending.toReversed())
    for (const to of ascending.slice(0, MAX_BROKERS)) {
      if (from.bytes <= average + slack && to.bytes >= average - slack) continue
      const found = bestSwap(layout, { from, to, minGain: slack * MIN_GAIN })
      if (found !== null) return found
      yield
    }
  return null
}

interface Pair {
  readonly from: BrokerSlot
  readonly to: BrokerSlot
  readonly minGain: number
}

/** Finds the swap that best reduces the imbalance while moving the least data. */
function bestSwap(layout: Layout, { from, to, minGain }: Pair): Swap | null {
  const gap = from.bytes - to.bytes
  if (gap < 2 * minGain) return null
  const returned: (PartitionSlot | null)[] = to.replicas
    .list()
    .filter((slot) => layout.mayMove(slot, to.id, from.id))
    .toSorted(bySize)
    .slice(0, MAX_TRIED)
  if (from.replicas.size > to.replicas.size) returned.unshift(null)
  let best: Swap | null = null
  let bestScore = Number.NEGATIVE_INFINITY
  const movable = from.replicas.list().filter(({ bytes }) => bytes >= minGain)
  for (const large of movable.toSorted(bySize)) {
    if (!layout.mayMove(large, from.id, to.id)) continue
    for (const small of returned) {
      const back = small?.bytes ?? 0
      const gain = Math.min(large.bytes - back, gap - large.bytes + back)
      const score = 2 * gain - large.bytes - back
      if (gain < minGain || score <= bestScore) continue
      best = { from, to, large, small }
      bestScore = score
    }
  }
  return best
}

/** Orders partitions by size, then by name, so that the plan does not depend on the order of the metadata. */
function bySize({ bytes, planned }: PartitionSlot, other: PartitionSlot): number {
  const { topic, partition } = other.planned
  if (bytes !== other.bytes) return bytes - other.bytes
  return planned.topic === topic ? planned.partition - partition : planned.topic < topic ? -1 : 1
}
