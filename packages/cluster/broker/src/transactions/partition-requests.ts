import { ErrorCode } from '@millrace/base'
import type { AddPartitionsToTxnRequest, AddPartitionsToTxnResponse } from '@millrace/protocol'
import type { VerifyPartitionsResponse } from '@millrace/transactions'
import type { TransactionCoordinator } from '../coordinators/transactions/transaction-coordinator.ts'

type Transaction = AddPartitionsToTxnRequest['transactions'][number]
type Result = AddPartitionsToTxnResponse['resultsByTransaction'][number]

/** Handles AddPartitionsToTxn from partition leaders, which add partitions to transactions or verify them. */
export function addPartitions(
  coordinator: TransactionCoordinator,
  { transactions }: AddPartitionsToTxnRequest,
  respond: (response: AddPartitionsToTxnResponse) => void,
): void {
  const results: Result[] = []
  let open = transactions.length + 1
  const ended = (): void => {
    if (--open > 0) return
    respond({ throttleTimeMs: 0, errorCode: 0, resultsByTransaction: results, resultsByTopicV3AndBelow: [] })
  }
  transactions.forEach((transaction, at) =>
    submit(coordinator, transaction, (result) => {
      results[at] = result
      ended()
    }),
  )
  ended()
}

function submit(coordinator: TransactionCoordinator, transaction: Transaction, done: (result: Result) => void): void {
  const { transactionalId, producerId, producerEpoch, verifyOnly, topics } = transaction
  const partitions = topics.map(({ name, partitions: numbers }) => ({ topic: name, partitions: numbers }))
  const common = { transactionalId, producerId, producerEpoch, partitions }
  const failed = (error: ErrorCode): void => done(toResult(transaction, { error, missing: [] }))
  if (verifyOnly)
    coordinator.submit<VerifyPartitionsResponse>({
      transactionalId,
      request: (reply) => ({ kind: 'verifyPartitions', ...common, reply }),
      completed: (verified) => done(toResult(transaction, verified)),
      failed,
    })
  else
    coordinator.submit<{ readonly error: ErrorCode }>({
      transactionalId,
      request: (reply) => ({ kind: 'addPartitions', ...common, raisesEpoch: true, reply }),
      completed: ({ error }) => failed(error),
      failed,
    })
}

function toResult({ transactionalId, topics }: Transaction, { error, missing }: VerifyPartitionsResponse): Result {
  const isMissing = (topic: string, partition: number): boolean =>
    missing.some((entry) => entry.topic === topic && entry.partitions.includes(partition))
  return {
    transactionalId,
    topicResults: topics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({
        partitionIndex,
        partitionErrorCode: isMissing(name, partitionIndex) ? ErrorCode.INVALID_TXN_STATE : error,
      })),
    })),
  }
}
