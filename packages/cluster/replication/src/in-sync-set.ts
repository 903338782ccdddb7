import { ErrorCode } from '@millrace/base'
import { Backoff } from './tick-clock.ts'
import type { AlterPartition, AlterResult } from './types.ts'

const FIRST_RETRY_US = 100_000
const MAX_RETRY_US = 5_000_000

export type LeadershipOffer = Pick<AlterPartition, 'resignsTo' | 'successor'>

interface PendingProposal {
  request: AlterPartition
  readonly isr: readonly number[]
  readonly joining: readonly number[]
  /**
   * A `sent` proposal is waiting for its response. An `inDoubt` proposal has an unknown outcome, and is retried at the
   * first tick after the backoff.
   */
  state: 'sent' | 'inDoubt'
}

/**
 * The effect of a controller's reply. `reverted` means that the proposal was definitely not applied, and `resend` that
 * `request` must be sent again now.
 */
export type ReplyEffect = 'none' | 'committed' | 'reverted' | 'resend'

/**
 * The ISR from the leader's point of view (KIP-497). The controller may apply an ISR proposal, and elect a leader from
 * the new ISR, before the current leader hears back. So until the outcome is known, the high watermark waits for the
 * maximal ISR: the confirmed members plus the proposed members. Otherwise this could happen:
 *
 * 1. Leader A proposes to add C, which has caught up at offset 100. The controller applies that, but its reply is slow.
 * 2. A and B reach offset 110, and A acknowledges the records without waiting for C.
 * 3. A fails, and the controller elects C from the ISR. The new leader lacks acknowledged records.
 *
 * Only one proposal is in flight at a time, and it is resent until a reply gives a definite outcome. Metadata with a
 * later partition epoch also ends the proposal, because the controller would no longer accept it.
 *
 * A reply can arrive before the corresponding metadata, which may also change min.insync.replicas or the ELR. The reply
 * is therefore used only as the basis for the next proposal. The high watermark keeps waiting for the old members until
 * the metadata arrives.
 */
export class InSyncSet {
  /** The ISR according to the latest metadata or reply. */
  latest: readonly number[]
  /** The ISR according to the latest metadata. */
  confirmed: readonly number[]
  maximal: readonly number[]
  /** The partition epoch of `latest`. */
  partitionEpoch: number
  pending: PendingProposal | null = null
  readonly backoff = new Backoff(FIRST_RETRY_US, MAX_RETRY_US)
  private readonly nextRequestId: () => number

  constructor(isr: readonly number[], partitionEpoch: number, nextRequestId: () => number) {
    this.latest = isr
    this.confirmed = isr
    this.maximal = isr
    this.partitionEpoch = partitionEpoch
    this.nextRequestId = nextRequestId
  }

  propose(leaderEpoch: number, members: AlterPartition['isr'], offer?: LeadershipOffer): AlterPartition {
    const isr = members.map((member) => member.brokerId)
    const request: AlterPartition = {
      requestId: this.nextRequestId(),
      leaderEpoch,
      partitionEpoch: this.partitionEpoch,
      isr: members,
      ...offer,
    }
    const joining = isr.filter((id) => !this.latest.includes(id))
    this.pending = { request, isr, joining, state: 'sent' }
    this.updateMaximal()
    return request
  }

  /** Applies the ISR from new metadata, which must not be older than the metadata of the previous call. */
  confirm(isr: readonly number[], partitionEpoch: number): void {
    this.confirmed = isr
    if (partitionEpoch >= this.partitionEpoch) this.commit(isr, partitionEpoch)
    else this.updateMaximal()
  }

  private commit(isr: readonly number[], partitionEpoch: number): void {
    this.latest = isr
    this.partitionEpoch = partitionEpoch
    if (this.pending !== null && this.pending.request.partitionEpoch < partitionEpoch) {
      this.pending = null
      this.backoff.succeeded()
    }
    this.updateMaximal()
  }

  private updateMaximal(): void {
    this.maximal = [...new Set([...this.confirmed, ...this.latest, ...(this.pending?.joining ?? [])])]
  }

  reply(requestId: number, result: AlterResult, leaderEpoch: number, nowUs: number): ReplyEffect {
    const pending = this.pending
    if (pending === null || pending.request.requestId !== requestId) return 'none'
    if (result.kind === 'lost') {
      this.resend(pending)
      return 'resend'
    }
    if (result.kind === 'applied') return this.applied(pending, result, leaderEpoch, nowUs)
    this.backoff.failed(nowUs)
    if (!NOT_APPLIED.has(result.error)) {
      pending.state = 'inDoubt'
      return 'none'
    }
    this.pending = null
    this.updateMaximal()
    return 'reverted'
  }

  private applied(
    pending: PendingProposal,
    result: AlterResult & { readonly kind: 'applied' },
    leaderEpoch: number,
    nowUs: number,
  ): ReplyEffect {
    if (result.leaderEpoch !== leaderEpoch || result.partitionEpoch < this.partitionEpoch) {
      // The reply is stale or belongs to another leader epoch, so the outcome is unknown until new metadata arrives.
      pending.state = 'inDoubt'
      this.backoff.failed(nowUs)
      return 'none'
    }
    this.commit(result.isr, result.partitionEpoch)
    // A proposal that changes nothing is applied without a new partition epoch.
    this.pending = null
    this.backoff.succeeded()
    this.updateMaximal()
    return 'committed'
  }

  /**
   * If the outcome of the pending proposal is unknown and the backoff has ended, returns the proposal with a new
   * request id. The retry has the same partition epoch, so the controller applies the change at most once.
   */
  retryUnconfirmed(nowUs: number): AlterPartition | null {
    if (this.pending === null || this.pending.state !== 'inDoubt' || nowUs < this.backoff.retryAtUs) return null
    return this.resend(this.pending)
  }

  private resend(pending: PendingProposal): AlterPartition {
    pending.request = { ...pending.request, requestId: this.nextRequestId() }
    pending.state = 'sent'
    return pending.request
  }
}

/**
 * The errors that prove that an ISR proposal was not applied. The controller returns them only if the proposal's
 * partition epoch is still current. After any other error, the proposal may have been applied, possibly by an earlier
 * attempt whose response was lost.
 */
const NOT_APPLIED: ReadonlySet<number> = new Set([
  ErrorCode.INELIGIBLE_REPLICA,
  ErrorCode.OPERATION_NOT_ATTEMPTED,
  ErrorCode.INVALID_REQUEST,
])
