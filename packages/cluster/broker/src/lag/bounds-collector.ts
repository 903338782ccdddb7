import type { BrokerReplica } from '../replicas/replica.ts'
import { followerBounds, leaderBounds } from './log-bounds.ts'
import {
  type RequestedPartition,
  queryLeader,
  type BoundsFound,
  type OffsetStreamsDeps,
  type PartitionId,
} from './offset-streams.ts'

/** The maximum number of partitions in one request. */
const MAX_PARTITIONS = 10_000
/**
 * The maximum number of committed offsets that we send to the leader per partition. For each offset, the leader finds
 * the next readable record. If there are too many, we send the highest: those groups are closest to the log end, and
 * may turn out to have no lag.
 */
const MAX_OFFSETS = 100

/**
 * A partition and the offsets that groups have committed for it. More offsets can be added to the set until the leaders
 * are queried.
 */
interface CollectedLog extends PartitionId {
  readonly offsets: ReadonlySet<number>
}

export interface BoundsCollectorDeps extends OffsetStreamsDeps {
  readonly config: { readonly nodeId: number }
}

/**
 * Collects the start and end offsets of logs. They are read from the local replica if it is the leader or in the ISR.
 * For the remaining logs, one request is sent to each leader.
 */
export class BoundsCollector {
  private readonly deps: BoundsCollectorDeps
  private readonly found: BoundsFound
  private readonly remote = new Map<number, CollectedLog[]>()
  private cancels: (() => void)[] = []

  constructor(deps: BoundsCollectorDeps, found: BoundsFound) {
    this.deps = deps
    this.found = found
  }

  /** If the local replica knows the log's bounds, reports them and returns that replica. */
  lookUpLocal({ topicId, partition }: PartitionId): BrokerReplica | null {
    const { nodeId } = this.deps.config
    const replica = this.deps.slots.local(topicId, partition)
    const bounds = leaderBounds(replica) ?? followerBounds(replica, nodeId)
    if (bounds !== null) this.found({ topicId, partition }, bounds)
    return bounds === null ? null : replica
  }

  /** Reports the bounds now, or after `queryLeaders` if only the leader knows them. */
  lookUp(id: CollectedLog): void {
    const { deps, remote } = this
    const leader = deps.membership.image.topics.get(id.topicId)?.partitions[id.partition]?.leader ?? -1
    if (leader === -1 || this.lookUpLocal(id) !== null || leader === deps.config.nodeId) return
    const asked = remote.get(leader) ?? []
    if (asked.length < MAX_PARTITIONS) asked.push(id)
    remote.set(leader, asked)
  }

  /** Asks the leaders. Calls `done` when all have responded or timed out. */
  queryLeaders(done: () => void): void {
    let open = this.remote.size
    if (open === 0) return done()
    const { found } = this
    const completed = (): void => {
      if (--open > 0) return
      this.cancels = []
      done()
    }
    this.cancels = [...this.remote].map(([leader, partitions]) =>
      queryLeader(this.deps, leader, partitions.map(requestFor), { found, done: completed }),
    )
    this.remote.clear()
  }

  end(): void {
    for (const cancel of this.cancels) cancel()
    this.cancels = []
  }
}

function requestFor({ topicId, partition, offsets }: CollectedLog): RequestedPartition {
  return { topicId, partition, offsets: [...offsets].sort((a, b) => b - a).slice(0, MAX_OFFSETS) }
}
