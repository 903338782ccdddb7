import { ErrorCode } from '@millrace/base'
import type { AlterPartition, AlterResult, BrokerState, PartitionState } from '@millrace/replication'

/** The state of the partition after one metadata entry. */
export interface Version {
  readonly index: number
  readonly state: PartitionState
  readonly brokers: ReadonlyMap<number, BrokerState>
}

interface Registration {
  epoch: number
  directory: number
  fenced: boolean
}

/**
 * A controller that decides about one partition: its leader, ISR and ELR. Every decision is one committed entry. Raft
 * is simulated separately.
 */
export class ModelController {
  readonly versions: Version[] = []
  state: PartitionState
  /** The number of unclean elections so far. */
  uncleanElections = 0
  private readonly registrations = new Map<number, Registration>()
  private readonly pagecache: boolean
  private readonly committed: () => void

  constructor(replicas: readonly number[], minInsyncReplicas: number, pagecache: boolean, committed: () => void) {
    this.pagecache = pagecache
    this.committed = committed
    this.state = {
      replicas,
      isr: replicas,
      elr: [],
      leader: -1,
      leaderEpoch: 0,
      partitionEpoch: 0,
      uncleanlyElected: false,
      lastNonIsrElectionEpoch: 0,
      lostEpochs: { from: 0, to: 0 },
      minInsyncReplicas,
    }
  }

  isFenced(id: number): boolean {
    return this.registrations.get(id)?.fenced ?? true
  }

  epochOf(id: number): number {
    return this.registrations.get(id)?.epoch ?? -1
  }

  /**
   * Registers a restarted broker in one atomic metadata entry, which fences the broker's previous process. If the
   * broker was the leader, the leader epoch is bumped even if the same broker is elected again.
   */
  register(id: number, directory: number): number {
    const before = this.registrations.get(id)
    const epoch = this.versions.length + 1
    this.registrations.set(id, { epoch, directory, fenced: true })
    const first = before === undefined
    const wiped = before !== undefined && before.directory !== directory
    const state = first ? this.state : this.without(id)
    // Remove the broker from the ELR if it may have lost acknowledged records, even if it was the last in-sync replica.
    // That applies after a disk wipe and, in page-cache mode, after any restart.
    const lossy = wiped || (this.pagecache && !first)
    this.commit(
      { ...state, elr: lossy ? state.elr.filter((member) => member !== id) : state.elr },
      !first && this.state.leader === id,
    )
    return epoch
  }

  fence(id: number): void {
    const registration = this.registrations.get(id)
    if (registration === undefined || registration.fenced) return
    registration.fenced = true
    this.commit(this.without(id), this.state.leader === id)
  }

  unfence(id: number): void {
    const registration = this.registrations.get(id)
    if (registration === undefined || !registration.fenced) return
    registration.fenced = false
    this.commit(this.state, false)
  }

  setMinInsyncReplicas(min: number): void {
    const elr = this.state.isr.length >= min ? [] : this.state.elr
    this.commit({ ...this.state, minInsyncReplicas: min, elr }, false)
  }

  /** Elects another in-sync replica, whether or not the leader has handed over. */
  moveLeadership(to: number): void {
    if (!this.state.isr.includes(to) || this.isFenced(to)) return
    const { leaderEpoch } = this.state
    this.commit({ ...this.state, leader: to, leaderEpoch: leaderEpoch + 1 }, false)
  }

  /** Elects the same broker again, in a new epoch. */
  bumpEpoch(): void {
    this.commit(this.state, true)
  }

  setReplicas(replicas: readonly number[]): void {
    const isr = this.state.isr.filter((id) => replicas.includes(id))
    if (isr.length === 0) return
    const removed = this.state.replicas.some((id) => !replicas.includes(id))
    const elr = this.state.elr.filter((id) => replicas.includes(id))
    const leader = replicas.includes(this.state.leader) ? this.state.leader : -1
    this.commit({ ...this.state, replicas, isr, elr, leader }, removed)
  }

  /** Performs an unclean election, which makes a running replica the leader and the only ISR member. */
  electUncleanly(id: number): void {
    if (this.isFenced(id)) return
    this.uncleanElections += 1
    const leaderEpoch = this.state.leaderEpoch + 1
    const lost = { lastNonIsrElectionEpoch: leaderEpoch, lostEpochs: { from: 0, to: leaderEpoch } }
    const alone = { leader: id, leaderEpoch, isr: [id], elr: [], uncleanlyElected: true }
    this.commit({ ...this.state, ...alone, ...lost }, false)
  }

  alter(from: number, brokerEpoch: number, request: AlterPartition): AlterResult {
    const error = this.refusal(from, brokerEpoch, request)
    if (error !== null) return { kind: 'rejected', error }
    const isr = request.isr.map((member) => member.brokerId)
    const { state } = this
    const isCurrent = request.partitionEpoch === state.partitionEpoch
    if (isCurrent && request.successor !== undefined) this.moveLeadership(request.successor)
    else if (isCurrent) {
      const left = [...state.elr, ...state.isr].filter((id) => !isr.includes(id))
      const elr = isr.length < state.minInsyncReplicas ? left : []
      // Keep `uncleanlyElected` set until all replicas are back in sync, because some replicas may still have records
      // that the unclean election discarded.
      const uncleanlyElected = state.uncleanlyElected && isr.length < state.replicas.length
      this.commit({ ...state, isr, elr, uncleanlyElected }, false)
    }
    if (!isr.includes(from)) return { kind: 'rejected', error: ErrorCode.NEW_LEADER_ELECTED }
    return { kind: 'applied', isr, partitionEpoch: this.state.partitionEpoch, leaderEpoch: this.state.leaderEpoch }
  }

  private refusal(from: number, brokerEpoch: number, request: AlterPartition): number | null {
    const { state } = this
    if (this.epochOf(from) !== brokerEpoch) return ErrorCode.STALE_BROKER_EPOCH
    if (request.leaderEpoch < state.leaderEpoch) return ErrorCode.FENCED_LEADER_EPOCH
    if (request.leaderEpoch > state.leaderEpoch || request.partitionEpoch > state.partitionEpoch)
      return ErrorCode.NOT_CONTROLLER
    const isr = request.isr.map((member) => member.brokerId)
    const same = isr.length === state.isr.length && isr.every((id) => state.isr.includes(id))
    if (request.partitionEpoch < state.partitionEpoch) return same ? null : ErrorCode.INVALID_UPDATE_VERSION
    if (isr.length === 0 || state.leader !== from) return ErrorCode.INVALID_REQUEST
    if (!isr.every((id) => state.replicas.includes(id))) return ErrorCode.INVALID_REQUEST
    const ineligible = request.isr.some(
      (member) => this.isFenced(member.brokerId) || this.epochOf(member.brokerId) !== member.brokerEpoch,
    )
    return ineligible ? ErrorCode.INELIGIBLE_REPLICA : null
  }

  private without(id: number): PartitionState {
    const { state } = this
    if (!state.isr.includes(id)) return state
    const isr = state.isr.filter((member) => member !== id)
    return { ...state, isr, elr: isr.length < state.minInsyncReplicas ? [...state.elr, id] : [] }
  }

  private commit(change: PartitionState, raiseEpoch: boolean): void {
    const state = this.elect(change, raiseEpoch)
    if (!sameState(state, this.state) || this.versions.length === 0)
      this.state = { ...state, partitionEpoch: this.state.partitionEpoch + 1 }
    const brokers = new Map<number, BrokerState>()
    for (const [id, { epoch, fenced }] of this.registrations) brokers.set(id, { epoch, eligible: !fenced })
    this.versions.push({ index: this.versions.length + 1, state: this.state, brokers })
    this.committed()
  }

  /** Elects the first running replica of the ISR, or of the ELR if the ISR is empty. */
  private elect(state: PartitionState, raiseEpoch: boolean): PartitionState {
    const alive = (id: number): boolean => !this.isFenced(id)
    if (state.leader !== -1 && alive(state.leader) && state.isr.includes(state.leader))
      return raiseEpoch ? { ...state, leaderEpoch: state.leaderEpoch + 1 } : state
    const from = state.isr.length > 0 ? state.isr : state.elr
    const leader = state.replicas.find((id) => from.includes(id) && alive(id)) ?? -1
    if (leader === state.leader && !raiseEpoch) return state
    const isOutsider = leader !== -1 && state.isr.length === 0
    const isr = isOutsider ? [leader] : state.isr
    const leaderEpoch = state.leaderEpoch + 1
    return {
      ...state,
      leader,
      leaderEpoch,
      lastNonIsrElectionEpoch: isOutsider ? leaderEpoch : state.lastNonIsrElectionEpoch,
      isr,
      elr: isr.length >= state.minInsyncReplicas ? [] : state.elr.filter((id) => id !== leader),
    }
  }
}

function sameState(a: PartitionState, b: PartitionState): boolean {
  return JSON.stringify(a) === JSON.stringify(b)
}
