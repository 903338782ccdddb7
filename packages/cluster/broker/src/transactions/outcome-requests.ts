import { array, int16, int32, int64, message, string, struct, type TypeOf } from '@millrace/codec'
import { api } from '@millrace/protocol'
import type { TransactionOutcome } from '@millrace/transactions'
import type { TransactionCoordinator } from '../coordinators/transactions/transaction-coordinator.ts'

const HEAD = { key: 28_000, versions: [0, 0], flexible: 0 } as const

const Request = message({
  ...HEAD,
  name: 'TransactionOutcomesRequest',
  fields: { transactions: array(struct({ topic: string, partition: int32, producerId: int64, producerEpoch: int16 })) },
})

const Response = message({
  ...HEAD,
  name: 'TransactionOutcomesResponse',
  fields: {
    /** The partitions of `__transaction_state` that were searched. */
    searched: array(int32),
    /** The transactions whose producer was found, by their index in the request. See `TransactionOutcome`. */
    found: array(struct({ index: int32, outcome: string })),
  },
})

/** A partition leader's request for the outcomes of its open transactions. Only brokers send and serve it. */
export const TransactionOutcomesApi = api(Request, Response)

/** Serves {@link TransactionOutcomesApi}. The search is by producer ID, because logs do not store transactional IDs. */
export function findOutcomes(
  coordinator: TransactionCoordinator,
  { transactions }: TypeOf<typeof Request>,
  respond: (response: TypeOf<typeof Response>) => void,
): void {
  const { searched, ids } = coordinator.findProducers(new Set(transactions.map(({ producerId }) => producerId)))
  const found: { index: number; outcome: TransactionOutcome }[] = []
  const count = transactions.filter(({ producerId }) => ids.has(producerId)).length
  if (count === 0) return respond({ searched, found })
  for (const [index, transaction] of transactions.entries()) {
    const transactionalId = ids.get(transaction.producerId)
    if (transactionalId === undefined) continue
    const completed = (outcome: TransactionOutcome): void => {
      if (found.push({ index, outcome }) === count) respond({ searched, found })
    }
    coordinator.submit<TransactionOutcome>({
      transactionalId,
      request: (reply) => ({ kind: 'findOutcome', transactionalId, ...transaction, reply }),
      completed,
      failed: () => completed('pending'),
    })
  }
}
