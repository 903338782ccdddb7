import { type ClusterImage, neededInSync, type PartitionImage, type TierHead } from '@millrace/metadata'

/** Settings and metadata that the checks of all partitions use. */
export interface PartitionCheckDeps {
  /** Whether brokers sync before they acknowledge. */
  readonly fsync: boolean
  /** Whether unclean leader elections are enabled for this topic. */
  uncleanElection(topic: string): boolean
  minInsyncReplicas(topic: string): number
  /**
   * The `min.insync.replicas` values of pending config requests. The controller may be partway through applying such a
   * request, because a change can span several metadata entries.
   */
  nextMinimums(topic: string): readonly number[]
  /** Whether the topic has a retention limit, in which case replicas advance their log starts independently. */
  limited(topic: string): boolean
  tierHead(partition: PartitionImage): TierHead | null
  deletedEnd(partition: PartitionImage): number
  /** The epoch of the registered broker. */
  brokerEpoch(id: number): number | undefined
  /** Whether the broker's replica is in a full log directory. */
  isFull(partition: PartitionImage, id: number): boolean
  /** Called when a partition continues under a leader that has lost committed records to disk damage. */
  damageCost(partition: string): void
  readonly counts: PartitionCounts
}

export interface PartitionCounts {
  batches: number
  commits: number
  elections: number
  uncleanElections: number
  elrElections: number
  leaderless: number
  belowMinimum: number
  truncations: number
  quarantines: number
}

export interface InvariantCounts extends PartitionCounts {
  /** The number of checked events. */
  readonly events: number
  readonly raftCommits: number
  readonly raftElections: number
  /** How often a metadata log resumed from a snapshot, and how often that snapshot came from another node. */
  readonly raftSnapshots: number
  readonly raftTransfers: number
  readonly promises: number
  readonly images: number
  /**
   * `ruledEntries` counts the metadata entries with a `brokersLeave` record. A broker's departure can span several
   * entries. `interruptedDecisions` counts how often a new Raft term began partway through a departure.
   */
  readonly ruledEntries: number
  readonly interruptedDecisions: number
}

export function zeroCounts(): PartitionCounts {
  return {
    batches: 0,
    commits: 0,
    elections: 0,
    uncleanElections: 0,
    elrElections: 0,
    leaderless: 0,
    belowMinimum: 0,
    truncations: 0,
    quarantines: 0,
  }
}

/** Counts the rare paths that a controller decision has taken. */
export function countChange(deps: PartitionCheckDeps, now: PartitionImage, old: PartitionImage): void {
  const { counts } = deps
  const enough = neededInSync(now, deps.minInsyncReplicas(now.topic))
  if (now.leader === -1 && old.leader !== -1) counts.leaderless++
  if (now.leader !== -1 && !old.isr.includes(now.leader) && old.elr.includes(now.leader)) counts.elrElections++
  if (now.isr.length < enough && old.isr.length >= enough) counts.belowMinimum++
}

export function hasRetention(image: ClusterImage, topic: string): boolean {
  const settings = image.configs({ kind: 'topic', name: topic })
  return ['retention.ms', 'retention.bytes'].some((name) => (settings.get(name) ?? '-1') !== '-1')
}

/**
 * Whether unclean leader elections are enabled for a topic; null if neither the topic nor the cluster default sets it.
 */
export function allowsUncleanElection(image: ClusterImage, topic: string): boolean | null {
  const name = 'unclean.leader.election.enable'
  const set =
    image.configs({ kind: 'topic', name: topic }).get(name) ?? image.configs({ kind: 'broker', name: '' }).get(name)
  return set === undefined ? null : set === 'true'
}
