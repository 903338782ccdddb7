import { ErrorCode, TRANSACTION_STATE_TOPIC, type World } from '@millrace/base'
import type { ClusterImage } from '@millrace/metadata'
import { brokerConfigValue, parseInteger, type Properties } from '@millrace/settings'
import type { ProducerView, TransactionOutcome } from '@millrace/transactions'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { ReplicaState } from '../replicas/replica-state.ts'
import { TransactionOutcomesApi } from './outcome-requests.ts'
import type { TransactionMarker } from './types.ts'

/** The most transactions that one check asks about. */
const MAX_SUSPECTS = 5000

export interface HangingTransactionsDeps {
  readonly world: World
  readonly image: ClusterImage
  readonly requests: BrokerRequests
  writeMarker(replica: ReplicaState, marker: TransactionMarker, done: (error: ErrorCode) => void): void
}

/** An open transaction, as it was before the coordinators were asked. */
interface Suspect {
  readonly replica: ReplicaState
  readonly leaderEpoch: number
  readonly producer: ProducerView
  /** Whether it has been open for longer than any coordinator would allow. */
  readonly isOverdue: boolean
}

/**
 * Ends the transactions that are open in a partition although their coordinator has finished them. An unclean election
 * causes this if the new leader has the records but not the marker. The leader asks the coordinators about the
 * transactions that it inherited, and about those that are older than `transaction.max.timeout.ms`:
 *
 * | answer                            | action                                    |
 * |-----------------------------------|-------------------------------------------|
 * | pending, or no answer             | ask again at the next check               |
 * | committed or aborted              | write that marker                         |
 * | forgotten                         | abort                                     |
 * | no coordinator knows the producer | abort after `transaction.max.timeout.ms`  |
 */
export class HangingTransactions {
  private readonly deps: HangingTransactionsDeps
  /** For each partition with open transactions, a recent log end offset and when it was seen. */
  private marks = new Map<ReplicaState, { leaderEpoch: number; endOffset: number; seenUs: number }>()

  constructor(deps: HangingTransactionsDeps) {
    this.deps = deps
  }

  check(replicas: Iterable<ReplicaState>, properties: Properties): void {
    const limitUs = parseInteger(brokerConfigValue(properties, 'transaction.max.timeout.ms')) * 1000
    const nowUs = this.deps.world.clock.monotonicUs()
    const { marks } = this
    this.marks = new Map()
    const suspects: Suspect[] = []
    for (const replica of replicas) {
      const { firstOpenOffset } = replica.producers
      if (firstOpenOffset === Infinity || !isWritable(replica)) continue
      const { leaderEpoch, epochStart } = replica.machine
      let mark = marks.get(replica)
      if (mark?.leaderEpoch !== leaderEpoch || mark.endOffset <= firstOpenOffset)
        mark = { leaderEpoch, endOffset: replica.log.endOffset, seenUs: nowUs }
      this.marks.set(replica, mark)
      const isOverdue = nowUs - mark.seenUs >= limitUs
      for (const producer of replica.producers.openBelow(isOverdue ? mark.endOffset : epochStart))
        if (suspects.length < MAX_SUSPECTS) suspects.push({ replica, leaderEpoch, producer, isOverdue })
    }
    if (suspects.length > 0) this.resolve(suspects, () => undefined)
  }

  /** Whether the producer's next transaction must wait if `endPrevious` has not succeeded yet. */
  canEnd(replica: ReplicaState): boolean {
    return isWritable(replica)
  }

  /** Makes one attempt to end a transaction now, because its producer has begun the next one. */
  endPrevious(replica: ReplicaState, producer: ProducerView, done: () => void): void {
    this.resolve([{ replica, leaderEpoch: replica.machine.leaderEpoch, producer, isOverdue: false }], done)
  }

  private resolve(suspects: readonly Suspect[], done: () => void): void {
    const { image, requests } = this.deps
    const partitions = image.topicByName(TRANSACTION_STATE_TOPIC)?.partitions ?? []
    const coordinators = new Set(partitions.map(({ leader }) => leader))
    const unsearched = new Set(partitions.keys())
    const unanswered = new Set(suspects)
    const transactions = suspects.map(({ replica: { topic, partition }, producer: { producerId, producerEpoch } }) => {
      return { topic, partition, producerId, producerEpoch }
    })
    if (coordinators.size === 0) return done()
    for (const broker of coordinators)
      requests.send(broker, TransactionOutcomesApi, { transactions }, (response) => {
        if (unanswered.size === 0) return
        coordinators.delete(broker)
        for (const partition of response?.searched ?? [])
          if (partitions[partition]?.leader === broker) unsearched.delete(partition)
        for (const { index, outcome } of response?.found ?? []) {
          const suspect = suspects[index] as Suspect
          if (unanswered.delete(suspect)) this.end(suspect, outcome as TransactionOutcome)
        }
        if (unanswered.size > 0 && coordinators.size > 0) return
        for (const suspect of unanswered) if (suspect.isOverdue && unsearched.size === 0) this.end(suspect, 'forgotten')
        done()
      })
  }

  private end(suspect: Suspect, outcome: TransactionOutcome): void {
    if (outcome === 'pending' || !isUnchanged(suspect)) return
    const { replica } = suspect
    const { topic, partition } = replica
    const { producerId, producerEpoch, coordinatorEpoch, txnStartOffset: firstOffset } = suspect.producer
    // Only a change of leader can lose a marker. If the transaction began later, it is the coordinator that has lost
    // state, and its outcome belongs to another transaction.
    const isKnown = outcome !== 'forgotten' && firstOffset < replica.machine.epochStart
    const commit = isKnown && outcome === 'committed'
    const event = isKnown
      ? `a hanging transaction was ${outcome}, as its coordinator had decided: the partition had lost its marker, and may have lost some of its records`
      : 'a hanging transaction was aborted, because no coordinator knows its outcome: if it was committed, read its records with read_uncommitted'
    const epochs = { producerEpoch, coordinatorEpoch: Math.max(coordinatorEpoch, 0), raisedEpoch: false }
    this.deps.writeMarker(replica, { producerId, ...epochs, commit }, (error) => {
      if (error === ErrorCode.NONE) this.deps.world.log.warn({ topic, partition, producerId, firstOffset }, event)
    })
  }
}

/** Whether the replica leads a regular topic. A mirror or a restore gets its markers from its source. */
function isWritable(replica: ReplicaState): boolean {
  return replica.leaderError() === ErrorCode.NONE && replica.settings.writeRefusal === null
}

/** Whether the producer has written nothing since the request. A marker could otherwise end its next transaction. */
function isUnchanged({ replica, leaderEpoch, producer }: Suspect): boolean {
  const { producers, machine } = replica
  if (!isWritable(replica) || machine.leaderEpoch !== leaderEpoch || producers.hasStaged(producer.producerId))
    return false
  const current = producers.openTransaction(producer.producerId)
  const fields = ['txnStartOffset', 'producerEpoch', 'lastSequence', 'lastTimestamp'] as const
  return fields.every((field) => current?.[field] === producer[field])
}
