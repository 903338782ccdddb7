import type { Steps } from '@millrace/base'
import type { BrokerSlot, Layout, PartitionSet, PartitionSlot } from './layout.ts'

/** What is evened out between brokers: replicas or leaderships. */
interface Quantity {
  of(broker: BrokerSlot): PartitionSet
  mayTransfer(partition: PartitionSlot, from: BrokerSlot, to: BrokerSlot): boolean
  transfer(partition: PartitionSlot, from: BrokerSlot, to: BrokerSlot): void
}

/** Moves replicas until the brokers' replica counts differ by at most one, as far as racks allow. */
export function balanceReplicas(layout: Layout): Steps {
  return balanceCounts(layout.open, {
    of: ({ replicas }) => replicas,
    mayTransfer: (partition, from, to) => layout.mayMove(partition, from.id, to.id),
    transfer: (partition, from, to) => layout.move(partition, from.id, to.id),
  })
}

/**
 * Changes preferred leaders until leader counts differ by at most one, as far as the assignment allows. Moves no data.
 */
export function balanceLeaders(layout: Layout): Steps {
  return balanceCounts(layout.open, {
    of: ({ leaders }) => leaders,
    mayTransfer: (partition, _from, to) => partition.replicas.includes(to.id) && layout.canFinish(partition),
    transfer: (partition, _from, to) => layout.lead(partition, to.id),
  })
}

/**
 * Evens out the brokers' replica or leader counts by transferring partitions from the most loaded brokers to the least
 * loaded. If no direct transfer is possible, intermediate brokers each take one partition and pass another on.
 */
function* balanceCounts(brokers: readonly BrokerSlot[], quantity: Quantity): Steps {
  for (let isEven = false; !isEven;) {
    isEven = true
    // Remember the brokers from which no transfer is possible, and skip them until the next pass.
    const tried = new Set<BrokerSlot>()
    for (let path = nextPath(brokers, quantity, tried); path !== null; path = nextPath(brokers, quantity, tried)) {
      transferAlong(path, quantity)
      isEven = false
      yield
    }
  }
}

/** The path of brokers along which a transfer goes. */
interface Path {
  readonly brokers: readonly BrokerSlot[]
  /**
   * The partition that the first broker transfers, or null if it has not been chosen yet. It is stored to avoid
   * repeating the search, which is slow with many topics.
   */
  readonly transfer: PartitionSlot | null
}

function transferAlong({ brokers, transfer }: Path, quantity: Quantity): void {
  for (const [at, to] of brokers.entries()) {
    const from = brokers[at - 1]
    const partition =
      from === undefined ? null : at === 1 && transfer !== null ? transfer : bestTransfer(from, to, quantity)
    if (from !== undefined && partition !== null) quantity.transfer(partition, from, to)
  }
}

function nextPath(brokers: readonly BrokerSlot[], quantity: Quantity, tried: Set<BrokerSlot>): Path | null {
  const countOf = (broker: BrokerSlot): number => quantity.of(broker).size
  const ascending = brokers.toSorted((a, b) => countOf(a) - countOf(b) || a.bytes - b.bytes || a.id - b.id)
  for (const from of ascending.toReversed()) {
    const lessLoaded = ascending.filter((to) => countOf(from) - countOf(to) >= 2)
    if (lessLoaded.length === 0) return null
    if (tried.has(from)) continue
    for (const to of lessLoaded) {
      const transfer = bestTransfer(from, to, quantity)
      if (transfer !== null) return { brokers: [from, to], transfer }
    }
    const around = shortestPath(from, { ascending, poorer: lessLoaded, quantity, tried })
    if (around !== null) return { brokers: around, transfer: null }
  }
  return null
}

interface Search {
  readonly ascending: readonly BrokerSlot[]
  readonly poorer: readonly BrokerSlot[]
  readonly quantity: Quantity
  /**
   * The brokers that a failed search has visited. No broker with a low enough load can be reached from them. Later
   * searches start from brokers with the same or a lower load, so they can skip these dead ends.
   */
  readonly tried: Set<BrokerSlot>
}

/** The shortest path to a less loaded broker. */
function shortestPath(from: BrokerSlot, { ascending, poorer, quantity, tried }: Search): readonly BrokerSlot[] | null {
  const before = new Map<BrokerSlot, BrokerSlot | null>([[from, null]])
  for (const via of before.keys())
    for (const to of ascending) {
      if (before.has(to) || tried.has(to) || bestTransfer(via, to, quantity) === null) continue
      before.set(to, via)
      if (!poorer.includes(to)) continue
      const path: BrokerSlot[] = []
      for (let at: BrokerSlot | null = to; at !== null; at = before.get(at) ?? null) path.unshift(at)
      return path
    }
  for (const visited of before.keys()) tried.add(visited)
  return null
}

/**
 * Picks the partition to transfer between two brokers, or returns null if none can move. Prefers the topic in which
 * `from` has the largest surplus over `to`, and then the partition whose size best evens out the two brokers' bytes.
 */
function bestTransfer(from: BrokerSlot, to: BrokerSlot, quantity: Quantity): PartitionSlot | null {
  const [given, taken] = [quantity.of(from), quantity.of(to)]
  const wantedBytes = (from.bytes - to.bytes) / Math.max(1, given.size - taken.size)
  let best: PartitionSlot | null = null
  let bestLacking = Number.NEGATIVE_INFINITY
  let bestDistance = Number.POSITIVE_INFINITY
  for (const [topic, partitions] of given.byTopic) {
    const lacking = partitions.length - taken.countOf(topic)
    if (lacking < bestLacking) continue
    for (const candidate of partitions) {
      const distance = Math.abs(candidate.bytes - wantedBytes)
      const isBetter = lacking > bestLacking || distance < bestDistance
      if (!isBetter || !quantity.mayTransfer(candidate, from, to)) continue
      best = candidate
      bestLacking = lacking
      bestDistance = distance
    }
  }
  return best
}
