import type { Timer, VoterId, World } from '@millrace/base'
import { includesVoter, type LogPosition, type RaftView } from '@millrace/raft'
import type { Hello, RaftFrame } from '@millrace/rpc'
import type { Connections } from './connections.ts'
import { LISTENING_STEP_US, LISTENING_STEPS } from './bootstrap.ts'
import type { Identity } from './identity.ts'
import { toVoterId } from './peer-link.ts'
import { isLater } from './voters-codec.ts'

/** How many timer steps to wait for a controller's response. */
const RESPONSE_STEPS = 100

export interface SoleVoterDeps {
  readonly world: World
  readonly identity: Identity
  readonly raft: RaftView
  readonly connections: Connections
  /** Called when the node may start an election. */
  elect(): void
  /** Called when this node turns out to have led alone while the cluster had other voters. */
  diverged(peer: number): void
}

/**
 * Delays the election of a node whose log says that it is the only voter. That log may be a backup from before more
 * voters were added, and the node would then become a second leader next to the real one.
 *
 * The node first waits for incoming connections, as in `Bootstrap`. If a controller connects and considers itself a
 * voter, we ask it for a pre-vote. A granted pre-vote shows that its log is not ahead of ours, so it is safe to lead.
 */
export class SoleVoter {
  /** Whether this node must not start an election yet. */
  waits = false
  readonly #deps: SoleVoterDeps
  /**
   * Maps each controller that was asked for a pre-vote to its deadline in timer steps, or to 0 once the pre-vote is
   * granted.
   */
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

  /** Delays the election, to give other controllers time to connect. */
  listen(): void {
    this.waits = true
    this.#timer = this.#deps.world.timers.after(LISTENING_STEP_US, () => this.#step())
  }

  stop(): void {
    this.#timer?.cancel()
  }

  /** Called when another controller probes this node or connects to it. */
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
   * Whether a peer's hello proves that our log is an old backup, taken before more voters were added. It does if the
   * peer lists voters other than this node, and either:
   *
   * - The peer's voter set comes later in the log than ours. We cannot have lost that set in a crash, because a sole
   *   voter persists a new set before sending it.
   * - Our log has never had another voter.
   *
   * One case is excluded from the second check: a peer that is not a voter itself, and lists just this node and one
   * other voter. That voter might only be the peer under its former directory ID.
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

/** Returns the log position of the newest voter set, or of the snapshot that contains it. */
export function votersPosition(raft: RaftView): LogPosition {
  const term = raft.termAt(raft.votersIndex)
  return term === null ? { index: raft.snapshotIndex, term: raft.snapshotTerm } : { index: raft.votersIndex, term }
}
