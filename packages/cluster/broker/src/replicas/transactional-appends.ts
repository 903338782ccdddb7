import { ErrorCode, type World } from '@millrace/base'
import { encodeMarker, producerEpoch, producerId } from '@millrace/records'
import type { ProducerIdentity } from '@millrace/transactions'
import type { Verification } from '../transactions/transaction-verifier.ts'
import type {
  CoordinatedTransactions,
  ProducedTransaction,
  ReplicaTransactions,
  TransactionMarker,
} from '../transactions/types.ts'
import type { AppendCallback, AppendResponses } from './append-responses.ts'
import type { LeaderAppends } from './leader-appends.ts'
import type { ReplicaState } from './replica-state.ts'

export interface TransactionalServices {
  readonly world: World
  readonly responses: AppendResponses
  /** Asks the coordinator whether a partition belongs to a transaction, and adds it if the client leaves that to the broker. */
  verifyTransaction(verification: Verification): void
}

/** The pending verification of one producer's transaction with its coordinator, and the callbacks that wait for it. */
interface Confirmation {
  readonly producer: ProducerIdentity
  readonly transaction: ProducedTransaction
  readonly leaderEpoch: number
  readonly waiting: ((error: ErrorCode) => void)[]
  /** A marker of the producer was written in the meantime, so that the response may be about the transaction before. */
  isOutdated: boolean
}

/**
 * The transactions of clients in a partition, while this replica leads. The first batch of a transaction waits for the coordinator; later ones of the same
 * producer wait behind it, so that they stay in order.
 */
export class TransactionalAppends implements ReplicaTransactions, CoordinatedTransactions {
  private readonly replica: ReplicaState
  private readonly services: TransactionalServices
  private readonly appends: LeaderAppends
  /** By producer id and epoch. */
  private readonly confirmations = new Map<string, Confirmation>()

  constructor(replica: ReplicaState, services: TransactionalServices, appends: LeaderAppends) {
    this.replica = replica
    this.services = services
    this.appends = appends
  }

  // oxlint-disable-next-line max-params -- the parameters of an append, and the transaction.
  append(batch: Uint8Array, acks: 0 | 1 | -1, callback: AppendCallback, transaction: ProducedTransaction): void {
    // A mirror topic rejects the batch. It must not become part of the transaction, whose marker it would reject, too.
    if (this.replica.settings.mirror !== null) return this.appends.append(batch, acks, callback)
    const producer = { producerId: producerId(batch, 0), producerEpoch: producerEpoch(batch, 0) }
    const client = transaction.isSerial === true ? 'serial' : 'client'
    const origin = transaction.raisesEpoch ? 'transaction' : client
    this.confirm(producer, transaction, (error) => {
      if (error === ErrorCode.NONE) return this.appends.append(batch, acks, callback, origin)
      this.replica.producers.refused(batch)
      this.services.responses.fail(callback, error)
    })
  }

  confirm(producer: ProducerIdentity, transaction: ProducedTransaction, done: (error: ErrorCode) => void): void {
    const { replica, confirmations } = this
    const open = confirmations.get(keyOf(producer))
    if (open !== undefined) return void open.waiting.push(done)
    if (replica.producers.isInTransaction(producer)) return done(ErrorCode.NONE)
    const error = replica.leaderError()
    if (error !== ErrorCode.NONE) return done(error)
    const { leaderEpoch } = replica.machine
    const confirmation = { producer, transaction, leaderEpoch, waiting: [done], isOutdated: false }
    confirmations.set(keyOf(producer), confirmation)
    this.ask(confirmation)
  }

  appendOffsets(batch: Uint8Array, callback: AppendCallback): void {
    this.appends.append(batch, -1, callback, 'coordinator')
  }

  markerError(marker: TransactionMarker): ErrorCode {
    const appendRejection = this.appends.appendRejection(-1)
    return appendRejection === ErrorCode.NONE ? this.replica.producers.checkMarker(marker) : appendRejection
  }

  end(marker: TransactionMarker, done: (error: ErrorCode) => void): void {
    const { services, replica } = this
    // A mirror topic accepts no marker and needs none: the transaction has written to a deleted topic of this name.
    if (replica.settings.mirror !== null && !replica.producers.hasOpenTransaction(marker.producerId))
      return done(replica.leaderError())
    const error = this.markerError(marker)
    if (error !== ErrorCode.NONE) return services.responses.fail((code) => done(code), error)
    for (const confirmation of this.confirmations.values())
      if (confirmation.producer.producerId === marker.producerId) confirmation.isOutdated = true
    const timestamp = services.world.clock.wallMs()
    const type = marker.commit ? 'commit' : 'abort'
    const batch = encodeMarker({ ...marker, type, timestamp, offset: 0, leaderEpoch: 0 })
    this.appends.append(batch, -1, (code) => done(code), 'coordinator')
  }

  private ask(confirmation: Confirmation): void {
    const { topic, partition } = this.replica
    const { producer, transaction } = confirmation
    const completed = (error: ErrorCode): void => this.completed(confirmation, error)
    this.services.verifyTransaction({ ...transaction, ...producer, topic, partition, completed })
  }

  private completed(confirmation: Confirmation, error: ErrorCode): void {
    if (confirmation.isOutdated && error === ErrorCode.NONE) {
      confirmation.isOutdated = false
      return this.ask(confirmation)
    }
    this.confirmations.delete(keyOf(confirmation.producer))
    const isSameLeader = this.replica.machine.leaderEpoch === confirmation.leaderEpoch
    for (const done of confirmation.waiting) done(isSameLeader ? error : ErrorCode.NOT_LEADER_OR_FOLLOWER)
  }
}

function keyOf({ producerId: id, producerEpoch: epoch }: ProducerIdentity): string {
  return `${id}/${epoch}`
}
