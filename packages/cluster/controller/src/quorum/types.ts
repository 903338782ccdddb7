import type { Accepted, Address, Done, Lane, MillraceError, PeerStream, Refusal } from '@millrace/base'
import type { Steps, Uuid, VoterId } from '@millrace/base'
import type { RaftRejection, RaftView, VoterAddress } from '@millrace/raft'
import type { Hello } from '@millrace/rpc'

export interface QuorumConfig {
  readonly nodeId: number
  /** The id of this node's metadata directory. A new directory has another id. */
  readonly directoryId: Uuid
  /** Where the other controllers reach this node. */
  readonly address: Address
  /** From `controller.quorum.voters`. It may lack this node, which is an observer then until an operator makes it a voter. */
  readonly voters: readonly VoterAddress[]
  /** From `controller.quorum.bootstrap.servers`: where a node asks for the controllers if it is connected to none. */
  readonly bootstrap?: readonly Address[]
  /** The directory of the Raft log and the snapshots. */
  readonly directory: string
  /** From `meta.properties`; null until the node belongs to a cluster. */
  readonly clusterId: Uuid | null
  /** The controllers that the log directories of this node name, in case it has lost the metadata log. */
  readonly known?: readonly VoterAddress[]
  /** No other node can know this one yet. So it creates a cluster at once, and does not wait for connections from others. */
  readonly isNew?: boolean
  /** Why this node must stop instead of creating a cluster: its directories may hold data of an existing one. */
  readonly bootstrapBlocker?: MillraceError | null
  readonly electionTimeoutMs: number
  readonly heartbeatMs: number
  readonly snapshotMaxBytes: number
  /** The metadata level that another controller must support. By default, any level is accepted. */
  readonly oldestReader?: () => number
}

/** The callbacks of the quorum. They come in the order of the log. */
export interface QuorumListener {
  /** The cluster was created, or this node joined an existing one. The id must be written into `meta.properties`. */
  clusterId(id: Uuid): void
  /**
   * A committed data entry. Each entry comes once per start of the node, in order. `term` is the entry's term. Returns the work that it took, in
   * changed partitions, because a short entry may change thousands.
   */
  committed(index: number, term: number, payload: Uint8Array): number
  /**
   * Replaces the whole state by this snapshot, which includes the entry `index`. No entry comes before the last step. The steps are
   * abandoned if a newer snapshot arrives, so only the last one may change the state.
   */
  restore(snapshot: Uint8Array, index: number, term: number): Steps
  /** The state at this call, after the last `committed` or `restore`. One part is taken in each turn, while further entries are committed. */
  takeSnapshot(): Iterable<Uint8Array>
  /**
   * `leader`: this node is the leader of `term`, and all entries committed before have been passed to `committed`. `other`: this node is
   * not the leader. Its proposals that have not been passed to `committed` are lost, or will be committed by another leader.
   */
  leadership(state: Leadership): void
}

export type Leadership =
  | { readonly kind: 'leader'; readonly term: number }
  | { readonly kind: 'other'; readonly term: number; readonly leader: number | null }

export interface QuorumReplica {
  readonly id: number
  readonly directoryId: Uuid
  /** The index after the last entry that the replica is known to have; -1 if unknown, as on a node that is not the leader. */
  readonly logEnd: number
  /** Wall time; -1 if unknown. */
  readonly lastFetchMs: number
  readonly lastCaughtUpMs: number
}

export interface QuorumStatus {
  readonly leader: number | null
  readonly term: number
  readonly commitIndex: number
  readonly voters: readonly QuorumReplica[]
  readonly learners: readonly QuorumReplica[]
  /** The disk of this node's metadata log hangs, is very slow or is full. The node leads only if no other one can. */
  readonly diskStalled: boolean
  /** At some time since its start, this node had applied everything that the leader had committed. */
  readonly hasCaughtUp: boolean
}

/** A change of the voters by an operator. */
export type VoterRequest =
  | {
      readonly kind: 'add'
      readonly voter: VoterId
      /** How long the new voter may take to connect and to catch up. */
      readonly timeoutMs: number
      /** If false, the response is sent when the change is written, and may still fail. */
      readonly untilCommitted: boolean
    }
  | { readonly kind: 'remove'; readonly voter: VoterId; readonly timeoutMs: number }

/** The outcome of a change of the voters. `unknown`: it was written, and is not committed in time. */
export type ChangeOutcome = 'done' | 'unknown' | 'duplicate-voter' | 'voter-not-found' | 'last-voter' | RaftRejection

/** A member of the controller quorum: a Raft machine with its log, its connections to other members and its clock. */
export interface Quorum {
  start(): void
  /**
   * Proposes an entry. Returns null if this node is not the leader (see `leadership`), is transferring its leadership, or has too many
   * bytes that are not committed. The payload must not be modified afterwards. The proposal is committed when `committed` is called with
   * the returned index and term.
   */
  propose(payload: Uint8Array): { readonly index: number; readonly term: number } | null
  /**
   * Calls `done` when a majority has confirmed that this node was still the leader at the time of this call. If the leadership ends first,
   * `done` is never called. A leader that was paused or partitioned does not know by itself that it was replaced.
   */
  confirm(done: () => void): void
  /** Changes the voters. If this node leads, `done` is called before it loses the leadership, even if it removes itself. */
  changeVoters(request: VoterRequest, done: (outcome: ChangeOutcome) => void): void
  /** All intended voters according to the log. Empty until a leader has recorded them, and if there was never more than one. */
  readonly controllers: readonly VoterAddress[]
  /** Whether an operator has added or removed voters with a command. The oldest release cannot follow such a change. */
  readonly hasChangedVoters: boolean
  /** The controllers, or else those that this node has heard of, with the addresses at which they are now as far as this node knows. */
  readonly currentControllers: readonly VoterAddress[]
  /** The address that a controller advertises. While it is not connected, the last known one, which may be stale. */
  addressOf(id: number): Address | null
  /** The metadata level that each other controller supports, by node ID. It is null for a voter that is not connected. */
  readonly controllerLevels: ReadonlyMap<number, number | null>
  readonly status: QuorumStatus
  /** The state of this member's Raft machine, for checks; null before the member belongs to a cluster. */
  readonly raft: RaftView | null
  readonly clusterId: Uuid | null
  /** A broker that belongs to a cluster treats this node, which does not yet, as one of its controllers. */
  contactedByBroker?(hello: Hello): void
  /** Accepts a connection of another member (`hello.purpose` is `raft` or `snapshot`). */
  accept(hello: Hello, lane: Lane, stream: PeerStream): Accepted | Refusal
  /** Stops the member. A leader first transfers its leadership if possible. */
  stop(done: Done<void>): void
}

export type { VoterAddress, VoterId }
