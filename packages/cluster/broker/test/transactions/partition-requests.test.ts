import { ErrorCode } from '@millrace/base'
import { expect, it } from 'vitest'
import type { TransactionCoordinator } from '../../src/coordinators/transactions/transaction-coordinator.ts'
import { addPartitions } from '../../src/transactions/partition-requests.ts'

const NO_SINGLE_TRANSACTION = {
  v3AndBelowTransactionalId: '',
  v3AndBelowProducerId: 0,
  v3AndBelowProducerEpoch: 0,
  v3AndBelowTopics: [],
}

it.each([0, 1, 3])('a request of a partition leader about %i transactions is answered once', (count) => {
  const failed: ((error: ErrorCode) => void)[] = []
  const coordinator = {
    submit: (call) => {
      failed.push(call.failed)
      return () => {}
    },
  } as Pick<TransactionCoordinator, 'submit'> as TransactionCoordinator
  const transactions = Array.from({ length: count }, (_, at) => ({
    transactionalId: `tx${at}`,
    producerId: at,
    producerEpoch: 0,
    verifyOnly: false,
    topics: [{ name: 't', partitions: [at] }],
  }))
  const answers: unknown[] = []
  addPartitions(coordinator, { ...NO_SINGLE_TRANSACTION, transactions }, ({ resultsByTransaction }) =>
    answers.push(resultsByTransaction.map(({ transactionalId }) => transactionalId)),
  )
  // Respond in reverse, because responses may arrive in any order.
  for (const fail of failed.reverse()) fail(ErrorCode.NOT_COORDINATOR)
  expect(answers).toEqual([transactions.map(({ transactionalId }) => transactionalId)])
})
