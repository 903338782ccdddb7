import { ErrorCode } from '@millrace/base'
import { Backoff } from './tick-clock.ts'
import type { AlterPartition, AlterResult } from './types.ts'

const FIRST_RETRY_US = 100_000
const MAX_RETRY_US = 5_000_000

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
 * The ISR from the leader's point of view (KIP-497). The controller may apply a proposal, and elect a leader from the
 * new ISR, before the current leader learns of it. Until the outcome is known the leader therefore counts the maximal
 * ISR: the confirmed members and the proposed ones. Otherwise:
 *
 * 1. Leader A proposes to add C, which has caught up at offset 100. The controller applies that, but its reply is slow.
 * 2. A and B reach offset 110, and A acknowledges the records without C.
 * 3. A fails, and the controller elects C from the ISR. B's acknowledged records are missing at the leader.
 *
 * One proposal is in flight at a time. It ends with a reply that proves its outcome, or with metadata of a later
 * partition epoch, after which the controller would reject it. After any other reply it is resent.
 *
 * A reply can arrive before the metadata of the same change, which may also change min.insync.replicas or the ELR. So
 * the next proposal is based on the reply, but the high watermark waits for the confirmed members until that metadata
 * has arrived.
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

  propose(leaderEpoch: number, members: AlterPartition['isr'], resignsTo?: readonly number[]): AlterPartition {
    const isr = members.map((member) => member.brokerId)
    const request: AlterPartition = {
      requestId: this.nextRequestId(),
      leaderEpoch,
      partitionEpoch: this.partitionEpoch,
      isr: members,
      ...(resignsTo && { resignsTo }),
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
   * Returns a retry of the proposal whose outcome is unknown, with a new request id. The partition epoch is unchanged,
   * so the controller applies it at most once.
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
 * Errors after which the proposal is certainly not applied: its partition epoch was current and the change was
 * rejected. After any other error the request, or an earlier copy of it whose response was lost, may have been applied.
 */
const NOT_APPLIED: ReadonlySet<number> = new Set([
  ErrorCode.INELIGIBLE_REPLICA,
  ErrorCode.OPERATION_NOT_ATTEMPTED,
  ErrorCode.INVALID_REQUEST,
])
