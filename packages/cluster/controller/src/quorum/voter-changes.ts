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

export interface VoterChangesDeps {
  readonly world: World
  readonly config: QuorumConfig
  readonly machine: RaftMachine
  /** The IDs of the voters that formed the cluster. */
  readonly initialVoters: readonly number[]
  /** The members that are connected now. */
  connected(): readonly VoterId[]
  /** The address that a node advertises, or else the last known one. */
  addressOf(id: number): Address | null
}

/** The rejections that are worth retrying, because they clear up, for example once another voter responds. */
const TRANSIENT: ReadonlySet<ChangeOutcome> = new Set<ChangeOutcome>([
  'not-caught-up',
  'change-in-flight',
  'transferring',
  'quorum-would-be-lost',
])

/** A change that is still waiting tests the disks again after this time, so that it never relies on an old result. */
const DISK_TEST_INTERVAL_US = 2_000_000

interface PlannedChange {
  readonly change: VoterChange
  readonly addresses: readonly VoterAddress[]
}

interface PendingChange {
  readonly request: VoterRequest
  readonly deadlineUs: number
  /** The time at which the next disk test is due. */
  diskTestUs: number
  /** The log position of the entry with this change, or null until it is written. */
  position: LogPosition | null
  /** The response callback, or null once it has been called. */
  done: ((outcome: ChangeOutcome) => void) | null
}

/**
 * Makes voter changes on the leader, one at a time: on an operator's request, or automatically when a voter has lost
 * its disk or changed its address.
 *
 * Every change lists all intended voters with their addresses. If the log has no such list yet, as in a new or upgraded
 * cluster, the leader writes one first.
 */
export class VoterChanges {
  readonly #deps: VoterChangesDeps
  #pending: PendingChange | null = null

  constructor(deps: VoterChangesDeps) {
    this.#deps = deps
  }

  /** Whether an operator's change is in progress. */
  get isPending(): boolean {
    return this.#pending !== null
  }

  /**
   * Requests a voter change, and calls `done` when it is committed or has failed. A new voter may first need time to
   * catch up.
   */
  request(request: VoterRequest, done: (outcome: ChangeOutcome) => void): void {
    if (this.#pending !== null) return done('change-in-flight')
    const deadlineUs = this.#deps.world.clock.monotonicUs() + request.timeoutMs * 1000
    this.#pending = { request, deadlineUs, diskTestUs: -Infinity, position: null, done }
    this.tick()
  }

  /** Makes the next change if there is one. Returns whether it wrote an entry. */
  tick(): boolean {
    const status = this.#deps.machine.status()
    if (status.role !== 'leader') return false
    if (this.#pending !== null && this.#execute(this.#pending, status)) return true
    if (status.votersIndex > status.commitIndex) return false
    const plan = this.#replacement(status) ?? this.#move(status)
    return plan !== null && typeof this.#write(plan, status.isStatic) !== 'string'
  }

  /**
   * Completes the pending voter change if its outcome is now known. Call it after every Raft output, before reporting a
   * loss of leadership, so that a leader that has removed itself can still respond to the request.
   */
  progressed({ commitIndex, role }: RaftOutput): void {
    const pending = this.#pending
    if (pending === null) return
    const { position } = pending
    const written = position !== null && this.#deps.machine.view.termAt(position.index) === position.term
    if (written && commitIndex >= position.index) this.#finish(pending, 'done')
    else if (role !== 'leader' || (position !== null && !written))
      this.#finish(pending, position === null ? 'not-leader' : 'unknown')
  }

  #execute(pending: PendingChange, status: RaftStatus): boolean {
    const late = this.#deps.world.clock.monotonicUs() >= pending.deadlineUs
    if (pending.position !== null) {
      if (late) this.#respond(pending, 'unknown')
      return false
    }
    const plan = this.#plan(pending.request, status)
    const isTesting = typeof plan !== 'string' && this.#testDisks(pending)
    const answer = typeof plan === 'string' ? plan : this.#write(plan, false)
    if (typeof answer !== 'string') {
      pending.position = answer
      if (pending.request.kind === 'add' && !pending.request.untilCommitted) this.#respond(pending, 'done')
      return true
    }
    if (late || !TRANSIENT.has(answer)) this.#finish(pending, answer)
    return isTesting
  }

  /** Starts a disk test if one is due. Returns whether it did. */
  #testDisks(pending: PendingChange): boolean {
    const nowUs = this.#deps.world.clock.monotonicUs()
    if (nowUs < pending.diskTestUs) return false
    pending.diskTestUs = nowUs + DISK_TEST_INTERVAL_US
    this.#deps.machine.step({ kind: 'testDisks' })
    return true
  }

  #plan(request: VoterRequest, status: RaftStatus): PlannedChange | ChangeOutcome {
    const { voter } = request
    const intended = this.#intendedVoters(status)
    const addresses = this.#addresses(intended.filter((id) => id !== voter.id))
    const hasVote = status.voters.some(({ id }) => id === voter.id)
    if (request.kind === 'remove') {
      // A node that is between the two steps of a disk replacement has no identity in the log, only an address.
      if (!hasVote && intended.includes(voter.id)) return { change: { move: this.#deps.machine.view.self }, addresses }
      if (!includesVoter(status.voters, voter)) return 'voter-not-found'
      return status.voters.length === 1 ? 'last-voter' : { change: { remove: voter }, addresses }
    }
    if (hasVote) return 'duplicate-voter'
    const address = this.#deps.addressOf(voter.id)
    if (address === null || !includesVoter(this.#deps.connected(), voter)) return 'not-caught-up'
    return { change: { add: voter }, addresses: [...addresses, { id: voter.id, address }] }
  }

  /**
   * Returns the IDs of the nodes that should be voters. These are the current voters, plus any node that is waiting to
   * regain its vote after a disk replacement. They are taken from the log's controller list, or from the initial voters
   * if the log has no list yet.
   */
  #intendedVoters({ voters, addresses }: RaftStatus): readonly number[] {
    const listed = addresses.length > 0 ? addresses.map(({ id }) => id) : this.#deps.initialVoters
    return [...new Set([...listed, ...voters.map(({ id }) => id)])]
  }

  /** Returns the nodes' addresses. Unknown addresses are omitted, and recorded later when those nodes connect. */
  #addresses(ids: readonly number[]): readonly VoterAddress[] {
    return ids.flatMap((id) => {
      const address = this.#deps.addressOf(id)
      return address === null ? [] : [{ id, address }]
    })
  }

  /**
   * Plans the next change for a node that should be a voter but is not. Nothing changes until that node has caught up.
   * If it lost its disk, two changes are needed: the first removes its old identity, and the second adds the new one.
   * Removing first costs no availability, because the old identity cannot vote anyway.
   */
  #replacement(status: RaftStatus): PlannedChange | null {
    const { voters, peers } = status
    // Ignore the configured voters once an operator has changed the quorum, because stale settings could bring back a
    // removed voter.
    const configured = status.isStatic ? this.#deps.config.voters.map(({ id }) => id) : []
    const wanted = [...new Set([...this.#intendedVoters(status), ...configured])]
    for (const candidate of this.#deps.connected()) {
      if (includesVoter(voters, candidate) || !wanted.includes(candidate.id)) continue
      const progress = peers.find(({ peer }) => sameVoter(peer, candidate))
      if (progress?.caughtUp !== true || !progress.active) continue
      const old = voters.find(({ id }) => id === candidate.id)
      return { change: old === undefined ? { add: candidate } : { remove: old }, addresses: this.#addresses(wanted) }
    }
    return null
  }

  /**
   * Plans an update of the controller list in the log if an address is missing or stale. The first list is not written
   * until all addresses are known, because an omitted node could not regain its vote after a disk replacement.
   *
   * A node that has always been the sole voter has nobody to dial, so it writes no list. `SoleVoter` relies on this to
   * recognize a log from before other voters were added.
   */
  #move(status: RaftStatus): PlannedChange | null {
    const intendedVoters = this.#intendedVoters(status)
    const addresses = this.#addresses(intendedVoters)
    if (status.addresses.length === 0 && (intendedVoters.length === 1 || addresses.length < intendedVoters.length))
      return null
    const changed = addresses.filter((entry) => !status.addresses.some((logged) => sameEntry(logged, entry)))
    const moved = status.voters.find((voter) => changed.some(({ id }) => id === voter.id))
    return moved === undefined ? null : { change: { move: moved }, addresses }
  }

  #write({ change, addresses }: PlannedChange, isStatic: boolean): ReturnType<RaftMachine['changeVoters']> {
    const answer = this.#deps.machine.changeVoters(change, addresses, isStatic)
    if (typeof answer === 'string') return answer
    const { log } = this.#deps.world
    if ('move' in change) log.info({ addresses, answer }, 'recording the addresses of the controllers')
    else log.info({ ...change, answer }, 'changing the voters of the controller quorum')
    return answer
  }

  #respond(pending: PendingChange, outcome: ChangeOutcome): void {
    const { done } = pending
    pending.done = null
    done?.(outcome)
  }

  #finish(pending: PendingChange, outcome: ChangeOutcome): void {
    this.#pending = null
    this.#respond(pending, outcome)
  }
}
