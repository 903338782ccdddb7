import { ErrorCode, type World } from '@millrace/base'
import { encodeMarker, producerEpoch, producerId } from '@millrace/records'
import type { ProducerIdentity, ProducerView } from '@millrace/transactions'
import type { BrokerCounters } from '../metrics.ts'
import type { HangingTransactions } from '../transactions/hanging-transactions.ts'
import type { TransactionVerifier } from '../transactions/transaction-verifier.ts'
import type {
  CoordinatedTransactions,
  ProducedTransaction,
  ReplicaTransactions,
  TransactionMarker,
} from '../transactions/types.ts'
import type { AppendCallback, AppendResponses } from './produce-queue.ts'
import type { LeaderAppends } from './leader-appends.ts'
import type { ReplicaState } from './replica-state.ts'

export interface TransactionalAppendsDeps {
  readonly world: World
  readonly counters: BrokerCounters
  readonly responses: AppendResponses
  /**
   * Verifies with the coordinator that a partition belongs to a transaction. For clients that do not add partitions
   * themselves, it also adds the partition.
   */
  readonly verifier: TransactionVerifier
  readonly hanging: HangingTransactions
}

/** The pending verification of one producer's transaction with its coordinator, and the callbacks that wait for it. */
interface PendingVerification {
  readonly producer: ProducerIdentity
  readonly transaction: ProducedTransaction
  readonly leaderEpoch: number
  readonly waiting: ((error: ErrorCode) => void)[]
  /**
   * Set if a marker for this producer was written during the verification, which must then be repeated. Otherwise:
   *
   * 1. The coordinator confirms the transaction, but its response is delayed.
   * 2. The client aborts the transaction, and the marker is written here.
   * 3. The response arrives, and the batch is written after the marker.
   * 4. That opens a transaction that no coordinator will end, which blocks the last stable offset.
   */
  isOutdated: boolean
}

/**
 * Handles transactional writes on a partition leader. A transaction's first batch waits for the coordinator's
 * verification, and the producer's later batches queue behind it to stay in order.
 */
export class TransactionalAppends implements ReplicaTransactions, CoordinatedTransactions {
  private readonly replica: ReplicaState
  private readonly deps: TransactionalAppendsDeps
  private readonly appends: LeaderAppends
  /** The pending verifications, keyed by producer ID and epoch. */
  private readonly verifications = new Map<string, PendingVerification>()

  constructor(replica: ReplicaState, deps: TransactionalAppendsDeps, appends: LeaderAppends) {
    this.replica = replica
    this.deps = deps
    this.appends = appends
  }

  append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback, transaction: ProducedTransaction): void {
    // Skip verification if the topic rejects writes. Verification could add this partition to the transaction, and the
    // partition might later reject the transaction marker too.
    if (this.replica.settings.writeRefusal !== null) return this.appends.append(batch, acks, callback)
    const producer = { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
    const client = transaction.isSerial === true ? 'serial' : 'client'
    const origin = transaction.raisesEpoch ? 'transaction' : client
    this.confirm(producer, transaction, (error) => {
      if (callback.progress !== undefined) callback.progress.verifiedUs = this.deps.world.clock.monotonicUs()
      if (error === ErrorCode.NONE) return this.appends.append(batch, acks, callback, origin)
      this.deps.counters.refusedAppends++
      this.replica.producers.refused(batch)
      this.deps.responses.fail(callback, error)
    })
  }

  confirm(producer: ProducerIdentity, transaction: ProducedTransaction, done: (error: ErrorCode) => void): void {
    const { replica, verifications } = this
    const open = verifications.get(toKey(producer))
    if (open !== undefined) return void open.waiting.push(done)
    if (replica.producers.isInTransaction(producer)) return done(ErrorCode.NONE)
    const error = replica.leaderError()
    if (error !== ErrorCode.NONE) return done(error)
    const { leaderEpoch } = replica.machine
    const verification = { producer, transaction, leaderEpoch, waiting: [done], isOutdated: false }
    verifications.set(toKey(producer), verification)
    this.requestVerification(verification)
  }

  appendOffsets(batch: Uint8Array, callback: AppendCallback): void {
    this.appends.append(batch, -1, callback, 'coordinator')
  }

  markerError(marker: TransactionMarker): ErrorCode {
    const { deps, replica } = this
    const appendRejection = this.appends.appendRejection(-1)
    const error = appendRejection === ErrorCode.NONE ? replica.producers.checkMarker(marker) : appendRejection
    if (error !== ErrorCode.NONE) return error
    const previous = this.previousTransaction(marker.producerId, marker.producerEpoch - Number(marker.raisedEpoch))
    const isInherited = previous !== null && previous.txnStartOffset < replica.machine.epochStart
    if (!isInherited || !deps.hanging.canEnd(replica)) return ErrorCode.NONE
    // The coordinator sends the marker again. If it waited here, it could arrive late and end a later transaction.
    deps.hanging.endPrevious(replica, previous, () => undefined)
    return ErrorCode.CONCURRENT_TRANSACTIONS
  }

  end(marker: TransactionMarker, done: (error: ErrorCode) => void): void {
    const { deps, replica } = this
    // Skip the marker if the topic is being mirrored or restored. Such a topic accepts no writes from producers, so the
    // marker must be meant for an earlier, deleted topic of the same name.
    const isCopy = replica.settings.writeRefusal !== null && replica.settings.closure === null
    if (isCopy && !replica.producers.hasOpenTransaction(marker.producerId)) return done(replica.leaderError())
    const error = this.markerError(marker)
    if (error !== ErrorCode.NONE) return deps.responses.fail((code) => done(code), error)
    for (const verification of this.verifications.values())
      if (verification.producer.producerId === marker.producerId) verification.isOutdated = true
    const timestamp = deps.world.clock.wallMs()
    const type = marker.commit ? 'commit' : 'abort'
    const batch = encodeMarker({ ...marker, type, timestamp, offset: 0, leaderEpoch: 0 })
    this.appends.append(batch, -1, (code) => done(code), 'coordinator')
  }

  private requestVerification(verification: PendingVerification): void {
    const { topic, partition } = this.replica
    const { producer, transaction } = verification
    const completed = (error: ErrorCode): void => this.verified(verification, error)
    this.deps.verifier.verify({ ...transaction, ...producer, topic, partition, completed })
  }

  /**
   * Returns the producer's open transaction if it is from an earlier epoch, and so has lost its marker. It must end
   * before a batch or marker of this epoch is written, or its records would share the outcome of the later transaction.
   */
  private previousTransaction(id: number, epoch: number): ProducerView | null {
    const open = this.replica.producers.openTransaction(id)
    return open !== null && open.producerEpoch < epoch ? open : null
  }

  private verified(verification: PendingVerification, error: ErrorCode): void {
    const { deps, replica } = this
    const { producerId: id, producerEpoch: epoch } = verification.producer
    const previous = this.previousTransaction(id, epoch)
    if (error !== ErrorCode.NONE || previous === null) return this.completed(verification, error)
    deps.hanging.endPrevious(replica, previous, () => {
      const isOpen = !verification.isOutdated && this.previousTransaction(id, epoch) !== null
      // All clients retry after NOT_ENOUGH_REPLICAS.
      this.completed(verification, isOpen && deps.hanging.canEnd(replica) ? ErrorCode.NOT_ENOUGH_REPLICAS : error)
    })
  }

  private completed(verification: PendingVerification, error: ErrorCode): void {
    if (verification.isOutdated && error === ErrorCode.NONE) {
      verification.isOutdated = false
      return this.requestVerification(verification)
    }
    this.verifications.delete(toKey(verification.producer))
    const isSameLeader = this.replica.machine.leaderEpoch === verification.leaderEpoch
    for (const done of verification.waiting) done(isSameLeader ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
}

function toKey({ producerId: id, producerEpoch: epoch }: ProducerIdentity): string {
  return `${id}/${epoch}`
}
