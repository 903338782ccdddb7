import type { Timer, VoterId, World } from '@millrace/base'
import { includesVoter, type LogPosition, type RaftView } from '@millrace/raft'
import type { Hello, RaftFrame } from '@millrace/rpc'
import type { Connections } from './connections.ts'
import { LISTENING_STEP_US, LISTENING_STEPS } from './bootstrap.ts'
import type { Identity } from './identity.ts'
import { toVoterId } from './peer-link.ts'
import { isLater } from './voters-codec.ts'

/** A controller that does not respond for this many steps is not waited for any more. */
const RESPONSE_STEPS = 100

export interface SoleVoterDeps {
  readonly world: World
  readonly identity: Identity
  readonly raft: RaftView
  readonly connections: Connections
  /** The node may start an election. */
  elect(): void
  /** This node has led alone, although the cluster has had other voters. */
  diverged(peer: number): void
}

/**
 * A node that is the only voter according to its log. The log may come from a backup taken before the cluster grew, and no majority would keep
 * such a node from leading alongside the real leader. So it first waits for connections, as in `Bootstrap`. A controller that connects and is a voter
 * by its own log is either behind or ahead of this node, and is asked for a pre-vote: only one that is behind grants it.
 */
export class SoleVoter {
  /** Whether this node must not start an election yet. */
  waits = false
  readonly #deps: SoleVoterDeps
  /** The controllers that were asked, each with the step until which it is waited for; 0 once it has agreed. */
  readonly #asked = new Map<number, number>()
  #steps = 0
  #timer: Timer | null = null

  constructor(deps: SoleVoterDeps) {
    this.#deps = deps
  }

  /** Whether this node is the only voter according to the log. */
  get isAlone(): boolean {
    const { voters, self } = this.#deps.raft
    return voters.length === 1 && includesVoter(voters, self)
  }

  /** Delays the election while other controllers may connect. */
  listen(): void {
    this.waits = true
    this.#timer = this.#deps.world.timers.after(LISTENING_STEP_US, () => this.#step())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Another controller is probing this node or has connected. */
  recordContact(hello: Hello): void {
    const { identity, raft, connections, world } = this.#deps
    const { nodeId: peer, voters } = hello
    if (!this.isAlone || hello.clusterId !== identity.clusterId || peer === raft.self.id) return
    const hasGrown = this.#provesGrowth(hello)
    if (!this.waits) return hasGrown ? this.#deps.diverged(peer) : undefined
    if (this.#asked.has(peer) || !(hasGrown || includesVoter(voters, toVoterId(hello)))) return
    this.#asked.set(peer, hasGrown ? Infinity : this.#steps + RESPONSE_STEPS)
    world.log.warn(
      { peer, voters },
      `this node is the only voter according to its metadata log, but controller ${peer} knows others: it does not lead while that one may have newer metadata`,
    )
    connections.introduce(hello.controllers)
  }

  frame(from: VoterId, frame: RaftFrame): void {
    if (frame.kind !== 'preVoteReply' || !this.waits || this.#asked.get(from.id) === Infinity) return
    this.#asked.set(from.id, frame.granted ? 0 : this.#steps + RESPONSE_STEPS)
  }

  /**
   * The peer's log has a later set with other voters. A crash cannot explain that: a sole voter sends such an entry only when it is on its
   * own disk. Without a later position, as from an older release, the set is known to be later only if this log has never had another voter.
   * Then of two voters only the second one is trusted, because a new identity may still name the one that it replaces.
   */
  #provesGrowth(hello: Hello): boolean {
    const { voters, votersAt } = hello
    const { identity, raft } = this.#deps
    const others = voters.filter(({ id }) => id !== raft.self.id).length
    if (others > 0 && votersAt !== null && isLater(votersAt, votersPosition(raft))) return true
    if (identity.formation?.voters.length !== 1 || raft.addresses.length > 0) return false
    return others > 1 || (others === 1 && (voters.length === 1 || includesVoter(voters, toVoterId(hello))))
  }

  #step(): void {
    const { raft, connections } = this.#deps
    this.#steps++
    const open = [...this.#asked].filter(([, until]) => until > this.#steps)
    this.waits = this.isAlone && (this.#steps < LISTENING_STEPS || open.length > 0)
    if (!this.waits) return this.isAlone ? this.#deps.elect() : undefined
    const { term, lastIndex, lastTerm } = raft
    for (const [id] of open) connections.of(id)?.send({ kind: 'preVote', term: term + 1, lastIndex, lastTerm })
    this.listen()
  }
}

/** The entry with the newest voter set, or the snapshot that has replaced it. */
export function votersPosition(raft: RaftView): LogPosition {
  const term = raft.termAt(raft.votersIndex)
  return term === null ? { index: raft.snapshotIndex, term: raft.snapshotTerm } : { index: raft.votersIndex, term }
}
