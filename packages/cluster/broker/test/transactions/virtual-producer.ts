import { type ErrorCode, type Reply, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { InitProducerIdResult, TransactionRequest } from '@millrace/transactions'
import { batchOf } from '../cluster.ts'
import type { VirtualCluster } from '../virtual-cluster.ts'

const transactionalId = 'x'

/** Creates a transactional producer that broker 1 coordinates, and topic `t` led by `leader`. */
export async function producerIn(cluster: VirtualCluster, leader: number) {
  await cluster.topic(TRANSACTION_STATE_TOPIC, [[1]])
  await cluster.topic('t', [[leader]])
  const { transactions } = cluster.broker(1).context
  const ask = (request: (reply: Reply<InitProducerIdResult>) => TransactionRequest) =>
    cluster.answer<InitProducerIdResult>((completed) =>
      transactions.submit({
        transactionalId,
        request,
        completed,
        failed: (error) => completed({ error, producerId: -1, producerEpoch: -1 }),
      }),
    )
  const nobody = { producerId: -1, producerEpoch: -1 }
  const init = () => ask((reply) => ({ kind: 'initProducer', transactionalId, ...nobody, timeoutMs: 60_000, reply }))
  await init()
  await cluster.pass(500)
  const { producerId, producerEpoch } = await init()
  const batch = batchOf(['a'], undefined, { producerId, producerEpoch, baseSequence: 0, transactional: true })
  const end = { transactionalId, producerId, producerEpoch, commit: true, raisesEpoch: true }
  return {
    init,
    write: (broker: number) =>
      cluster.answer<ErrorCode>((completed) =>
        cluster.named(broker, 't').transactions.append(batch, -1, completed, { transactionalId, raisesEpoch: true }),
      ),
    commit: async () => (await ask((reply) => ({ kind: 'endTransaction', ...end, reply }))).error,
    view: () => transactions.view(transactionalId),
  }
}
