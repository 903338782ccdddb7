import type { Address, VoterId, World } from '@millrace/base'
import {
  includesVoter,
  sameVoter,
  type LogPosition,
  type RaftMachine,
  type RaftOutput,
  type RaftStatus,
  type VoterAddress,
  type VoterChange,
} from '@millrace/raft'
import { sameEntry } from './address-book.ts'
import type { ChangeOutcome, QuorumConfig, VoterRequest } from './types.ts'

export interface VoterChangesParts {
  readonly world: World
  readonly config: QuorumConfig
  readonly machine: RaftMachine
  /** The ids of the first voters. */
  readonly founders: readonly number[]
  /** The members that are connected now. */
  connected(): readonly VoterId[]
  /** The address that a node advertises, or else the last known one. */
  addressOf(id: number): Address | null
}

/** Retriable rejections, which end, for example, when another voter has responded. */
const PASSING: ReadonlySet<ChangeOutcome> = new Set<ChangeOutcome>([
  'not-caught-up',
  'change-in-flight',
  'transferring',
  'quorum-would-be-lost',
])

interface Planned {
  readonly change: VoterChange
  readonly addresses: readonly VoterAddress[]
}

interface Pending {
  readonly request: VoterRequest
  readonly deadlineUs: number
  /** The entry with the change; null until it is written. */
  position: LogPosition | null
  /** Null once the response was sent. */
  done: ((outcome: ChangeOutcome) => void) | null
}

/**
 * Decides at the leader how the voters change, one change at a time: as operators request it, and by itself when a voter lost its disk or
 * has moved to another address. Every change lists all intended voters with their addresses. If the log has no such list, because the
 * cluster is new or was created by an older release, the leader writes one first.
 */
export class VoterChanges {
  readonly #parts: VoterChangesParts
  #pending: Pending | null = null

  constructor(parts: VoterChangesParts) {
    this.#parts = parts
  }

  /** Whether an operator's change is in progress. */
  get isPending(): boolean {
    return this.#pending !== null
  }

  /** `done` is called when the change is committed, or when it has failed. A new voter may first take some time to catch up. */
  request(request: VoterRequest, done: (outcome: ChangeOutcome) => void): void {
    if (this.#pending !== null) return done('change-in-flight')
    const deadlineUs = this.#parts.world.clock.monotonicUs() + request.timeoutMs * 1000
    this.#pending = { request, deadlineUs, position: null, done }
    this.tick()
  }

  /** Makes the next change if there is one. Returns whether it wrote an entry. */
  tick(): boolean {
    const status = this.#parts.machine.status()
    if (status.role !== 'leader') return false
    if (this.#pending !== null && this.#carryOut(this.#pending, status)) return true
    if (status.votersIndex > status.commitIndex) return false
    const planned = this.#replacement(status) ?? this.#move(status)
    return planned !== null && typeof this.#write(planned, status.isStatic) !== 'string'
  }

  /** To be called with every output of the machine, before the loss of the leadership is reported: a leader may have removed itself. */
  progressed({ commitIndex, role }: RaftOutput): void {
    const pending = this.#pending
    if (pending === null) return
    const { position } = pending
    const written = position !== null && this.#parts.machine.view.termAt(position.index) === position.term
    if (written && commitIndex >= position.index) this.#finish(pending, 'done')
    else if (role !== 'leader' || (position !== null && !written))
      this.#finish(pending, position === null ? 'not-leader' : 'unknown')
  }

  #carryOut(pending: Pending, status: RaftStatus): boolean {
    const late = this.#parts.world.clock.monotonicUs() >= pending.deadlineUs
    if (pending.position !== null) {
      if (late) this.#respond(pending, 'unknown')
      return false
    }
    const planned = this.#planned(pending.request, status)
    const answer = typeof planned === 'string' ? planned : this.#write(planned, false)
    if (typeof answer !== 'string') {
      pending.position = answer
      if (pending.request.kind === 'add' && !pending.request.untilCommitted) this.#respond(pending, 'done')
      return true
    }
    if (late || !PASSING.has(answer)) this.#finish(pending, answer)
    return false
  }

  #planned(request: VoterRequest, status: RaftStatus): Planned | ChangeOutcome {
    const { voter } = request
    const addresses = this.#addresses(this.#intended(status).filter((id) => id !== voter.id))
    if (request.kind === 'remove') {
      if (!includesVoter(status.voters, voter)) return 'voter-not-found'
      return status.voters.length === 1 ? 'last-voter' : { change: { remove: voter }, addresses }
    }
    if (status.voters.some(({ id }) => id === voter.id)) return 'duplicate-voter'
    const address = this.#parts.addressOf(voter.id)
    if (address === null || !includesVoter(this.#parts.connected(), voter)) return 'not-caught-up'
    return { change: { add: voter }, addresses: [...addresses, { id: voter.id, address }] }
  }

  /** The nodes that have a vote, or regain it with a new disk. Without a list in the log, no operator has removed a first voter. */
  #intended({ voters, addresses }: RaftStatus): readonly number[] {
    const listed = addresses.length > 0 ? addresses.map(({ id }) => id) : this.#parts.founders
    return [...new Set([...listed, ...voters.map(({ id }) => id)])]
  }

  /** Omits nodes whose address is unknown. It is recorded when they connect. */
  #addresses(ids: readonly number[]): readonly VoterAddress[] {
    return ids.flatMap((id) => {
      const address = this.#parts.addressOf(id)
      return address === null ? [] : [{ id, address }]
    })
  }

  /**
   * The next change that makes a connected node a voter if it is an intended one. A member that lost its disk replaces its old identity: the old
   * one is removed first, and then the new one is added. In between the group is smaller by a voter that could not vote anyway. Nothing is
   * removed before the new identity has the whole log.
   */
  #replacement(status: RaftStatus): Planned | null {
    const { voters, peers } = status
    // After an operator's change, outdated settings could bring back a removed voter.
    const configured = status.isStatic ? this.#parts.config.voters.map(({ id }) => id) : []
    const wanted = [...new Set([...this.#intended(status), ...configured])]
    for (const candidate of this.#parts.connected()) {
      if (includesVoter(voters, candidate) || !wanted.includes(candidate.id)) continue
      const progress = peers.find(({ peer }) => sameVoter(peer, candidate))
      if (progress?.caughtUp !== true || !progress.active) continue
      const old = voters.find(({ id }) => id === candidate.id)
      return { change: old === undefined ? { add: candidate } : { remove: old }, addresses: this.#addresses(wanted) }
    }
    return null
  }

  /**
   * The log lacks the current address of a controller. The first list must be complete, or a node could not regain its vote. A node that
   * has always been the only voter writes none: it dials nobody, and `SoleVoter` recognizes a backup from that time by the missing list.
   */
  #move(status: RaftStatus): Planned | null {
    const intended = this.#intended(status)
    const addresses = this.#addresses(intended)
    if (status.addresses.length === 0 && (intended.length === 1 || addresses.length < intended.length)) return null
    const changed = addresses.filter((entry) => !status.addresses.some((logged) => sameEntry(logged, entry)))
    const moved = status.voters.find((voter) => changed.some(({ id }) => id === voter.id))
    return moved === undefined ? null : { change: { move: moved }, addresses }
  }

  #write({ change, addresses }: Planned, isStatic: boolean): ReturnType<RaftMachine['changeVoters']> {
    const answer = this.#parts.machine.changeVoters(change, addresses, isStatic)
    if (typeof answer === 'string') return answer
    const { log } = this.#parts.world
    if ('move' in change) log.info({ addresses, answer }, 'recording the addresses of the controllers')
    else log.info({ ...change, answer }, 'changing the voters of the controller quorum')
    return answer
  }

  #respond(pending: Pending, outcome: ChangeOutcome): void {
    const { done } = pending
    pending.done = null
    done?.(outcome)
  }

  #finish(pending: Pending, outcome: ChangeOutcome): void {
    this.#pending = null
    this.#respond(pending, outcome)
  }
}
