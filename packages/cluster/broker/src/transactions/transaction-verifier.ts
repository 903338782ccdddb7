import { ErrorCode, getOrInsert, type World } from '@millrace/base'
import type { PartitionImage } from '@millrace/metadata'
import {
  AddPartitionsToTxnApi,
  type AddPartitionsToTxnRequest,
  type AddPartitionsToTxnResponse,
} from '@millrace/protocol'
import type { BrokerRequests } from '../coordinators/runtime/broker-requests.ts'
import type { ProducedTransaction } from './types.ts'

/** A partition leader's request to the coordinator, before it writes the first batch of a transaction. */
export interface Verification extends ProducedTransaction {
  readonly producerId: number
  readonly producerEpoch: number
  readonly topic: string
  readonly partition: number
  /** Receives the error code to return to the producer. */
  completed(error: ErrorCode): void
}

type Transaction = AddPartitionsToTxnRequest['transactions'][number]
type TopicResults = AddPartitionsToTxnResponse['resultsByTransaction'][number]['topicResults']

/**
 * Verifies transactions with their coordinators on behalf of this broker's partitions. Requests from one event loop
 * turn are batched, so adding many partitions at once writes only one coordinator record.
 */
export class TransactionVerifier {
  private readonly world: World
  private readonly requests: BrokerRequests
  private readonly coordinatorPartition: (transactionalId: string) => PartitionImage | null
  private due: Verification[] = []

  constructor(
    world: World,
    requests: BrokerRequests,
    coordinatorPartition: (transactionalId: string) => PartitionImage | null,
  ) {
    this.world = world
    this.requests = requests
    this.coordinatorPartition = coordinatorPartition
  }

  verify(verification: Verification): void {
    if (this.due.length === 0) this.world.timers.after(0, () => this.send())
    this.due.push(verification)
  }

  private send(): void {
    const { due } = this
    this.due = []
    for (const { transaction, verifications } of groupByTransaction(due)) {
      const coordinator = this.coordinatorPartition(transaction.transactionalId)?.leader ?? -1
      const complete = (results: TopicResults): void => {
        for (const verification of verifications)
          verification.completed(errorForProducer(findError(results, verification), verification))
      }
      if (coordinator < 0) complete([])
      else this.sendTo(coordinator, transaction, complete)
    }
  }

  /**
   * Sends the verification request for one transaction. Transactions do not share a request, because one of them may
   * have to wait for its producer's previous transaction to end, which would delay the others.
   */
  private sendTo(coordinator: number, transaction: Transaction, complete: (results: TopicResults) => void): void {
    const request = { ...NO_SINGLE_TRANSACTION, transactions: [transaction] }
    const topics = transaction.topics.map(({ name }) => name)
    const completed = (response: AddPartitionsToTxnResponse | null): void =>
      complete(response?.resultsByTransaction[0]?.topicResults ?? [])
    this.requests.send(coordinator, AddPartitionsToTxnApi, request, completed, topics)
  }
}

const NO_SINGLE_TRANSACTION = {
  v3AndBelowTransactionalId: '',
  v3AndBelowProducerId: 0,
  v3AndBelowProducerEpoch: 0,
  v3AndBelowTopics: [],
}

/** The verifications of one transaction. */
interface Group {
  readonly transaction: Omit<Transaction, 'topics'> & { readonly topics: { name: string; partitions: number[] }[] }
  readonly verifications: Verification[]
}

function groupByTransaction(verifications: readonly Verification[]): readonly Group[] {
  const groups = new Map<string, Group>()
  for (const verification of verifications) {
    const { transactionalId, producerId, producerEpoch, raisesEpoch, topic, partition } = verification
    const key = `${producerId}/${producerEpoch}/${raisesEpoch}/${transactionalId}`
    const transaction = { transactionalId, producerId, producerEpoch, verifyOnly: !raisesEpoch, topics: [] }
    const group = getOrInsert(groups, key, () => ({ transaction, verifications: [] }))
    group.verifications.push(verification)
    const { topics } = group.transaction
    const known = topics.find(({ name }) => name === topic)
    if (known === undefined) topics.push({ name: topic, partitions: [partition] })
    else known.partitions.push(partition)
  }
  return [...groups.values()]
}

/**
 * Returns a partition's error code from the response. If the response lacks the partition, the outcome is unknown, so
 * this returns a retriable error.
 */
function findError(results: TopicResults, { topic, partition }: Verification): ErrorCode {
  const found = results
    .find(({ name }) => name === topic)
    ?.resultsByPartition.find(({ partitionIndex }) => partitionIndex === partition)
  return (found?.partitionErrorCode as ErrorCode | undefined) ?? ErrorCode.NETWORK_EXCEPTION
}

/**
 * Translates a transaction coordinator's error into an error for the Produce response, as Kafka does. The original
 * error would wrongly make the producer look for another partition leader.
 */
function errorForProducer(error: ErrorCode, { raisesEpoch }: Verification): ErrorCode {
  switch (error) {
    case ErrorCode.PRODUCER_FENCED:
      return ErrorCode.INVALID_PRODUCER_EPOCH
    case ErrorCode.CONCURRENT_TRANSACTIONS:
      return raisesEpoch ? error : ErrorCode.NOT_ENOUGH_REPLICAS
    case ErrorCode.NETWORK_EXCEPTION:
    case ErrorCode.COORDINATOR_LOAD_IN_PROGRESS:
    case ErrorCode.COORDINATOR_NOT_AVAILABLE:
    case ErrorCode.NOT_COORDINATOR:
      return ErrorCode.NOT_ENOUGH_REPLICAS
    default:
      return error
  }
}
