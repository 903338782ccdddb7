import { ErrorCode, type Reply, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { InitProducerIdResult, TransactionRequest } from '@millrace/transactions'
import { describe, expect, it, vi } from 'vitest'
import { TransactionCoordinator } from '../../src/coordinators/transactions/transaction-coordinator.ts'
import { batchOf } from '../cluster.ts'
import { VirtualCluster } from '../virtual-cluster.ts'

const transactionalId = 'billing'

/** Opens a transaction in topic `t` on brokers 2 and 3, and then kills broker 3. Broker 1 is the coordinator. */
async function opened(raisesEpoch: boolean) {
  const cluster = new VirtualCluster('hanging', 3, new Map([['transaction.max.timeout.ms', '30000']]), {})
  await cluster.topic(TRANSACTION_STATE_TOPIC, [[1]])
  await cluster.topic('t', [[2, 3]])
  await cluster.topic('other', [[1]])
  const ask = <R>(request: (reply: Reply<R>) => TransactionRequest): Promise<R> =>
    cluster.answer<R>((completed) =>
      cluster.broker(1).context.transactions.submit({ transactionalId, request, completed, failed: () => undefined }),
    )
  let producer = { transactionalId, producerId: -1, producerEpoch: -1 }
  const advance = async (request: (reply: Reply<InitProducerIdResult>) => TransactionRequest): Promise<void> => {
    producer = { transactionalId, ...(await ask(request)) }
    await cluster.pass(500)
  }
  while (producer.producerId < 0)
    await advance((reply) => ({ kind: 'initProducer', ...producer, timeoutMs: 30_000, reply }))
  const add = (topic: string) =>
    ask((reply) => ({
      kind: 'addPartitions',
      ...producer,
      partitions: [{ topic, partitions: [0] }],
      raisesEpoch,
      reply,
    }))
  const write = async (broker: number, expected: ErrorCode = ErrorCode.NONE): Promise<void> => {
    await add('t')
    const batch = batchOf(['a'], undefined, { ...producer, baseSequence: 0, transactional: true })
    const { transactions } = cluster.named(broker, 't')
    const error = await cluster.answer((done) => transactions.append(batch, -1, done, { transactionalId, raisesEpoch }))
    expect(error).toBe(expected)
  }
  await write(2)
  cluster.kill(3)
  await cluster.pass(500)
  return {
    cluster,
    add,
    write,
    end: (commit: boolean) => advance((reply) => ({ kind: 'endTransaction', ...producer, commit, raisesEpoch, reply })),
    retire: () => ask((reply) => ({ kind: 'retireProducer', ...producer, reply })),
    electUnclean: async (): Promise<void> => {
      cluster.kill(2)
      cluster.start(3)
      await cluster.until(() => !cluster.broker(3).status().fenced)
      cluster.controller.force('t', { leader: 3, isr: [3], elr: [] })
      await cluster.pass(200)
    },
    outcomeAfter: async (ms: number): Promise<string> => {
      await cluster.pass(ms)
      const { producers } = cluster.named(3, 't')
      if (producers.firstOpenOffset === 0) return 'open'
      return producers.isAborted(producer.producerId, 0) ? 'aborted' : 'committed'
    },
  }
}

describe('a transaction whose marker is lost in an unclean election', () => {
  it.each([
    { raisesEpoch: true, commits: [true, false, true], outcome: 'committed' },
    { raisesEpoch: true, commits: [false, true], outcome: 'aborted' },
    { raisesEpoch: false, commits: [true, true], outcome: 'committed' },
    { raisesEpoch: false, commits: [false, true], outcome: 'aborted' },
  ])('is $outcome as the first of $commits (new epochs: $raisesEpoch)', async ({ raisesEpoch, commits, outcome }) => {
    const { end, add, electUnclean, outcomeAfter } = await opened(raisesEpoch)
    for (const commit of commits) {
      await end(commit)
      await add('other')
    }
    await electUnclean()
    expect([await outcomeAfter(0), await outcomeAfter(6000)]).toEqual(['open', outcome])
  })

  it.each([true, false])('does not take the outcome of the next one (commit: %s)', async (commit) => {
    const { end, write, electUnclean, outcomeAfter } = await opened(true)
    await end(commit)
    await electUnclean()
    await write(3)
    await end(!commit)
    expect(await outcomeAfter(0)).toBe(commit ? 'committed' : 'aborted')
  })

  it.each([true, false])('is not ended by the marker of the next one (commit: %s)', async (commit) => {
    const { cluster, end, add, electUnclean, outcomeAfter } = await opened(true)
    await end(commit)
    await add('t')
    await electUnclean()
    await end(!commit)
    expect(await outcomeAfter(0)).toBe(commit ? 'committed' : 'aborted')
    const state = commit ? 'CompleteAbort' : 'CompleteCommit'
    expect(cluster.broker(1).context.transactions.view(transactionalId)).toMatchObject({ state })
  })

  it('holds back the next one until a coordinator reports the outcome', async () => {
    const { end, write, electUnclean, outcomeAfter } = await opened(true)
    await end(false)
    await electUnclean()
    const loading = vi.spyOn(TransactionCoordinator.prototype, 'findProducers')
    loading.mockReturnValue({ searched: [], ids: new Map() })
    await write(3, ErrorCode.NOT_ENOUGH_REPLICAS).finally(() => loading.mockRestore())
    await write(3)
    await end(true)
    expect(await outcomeAfter(0)).toBe('aborted')
  })

  it('waits for a coordinator that is down', async () => {
    const { cluster, end, electUnclean, outcomeAfter } = await opened(true)
    await end(true)
    cluster.kill(1)
    await electUnclean()
    expect(await outcomeAfter(45_000)).toBe('open')
    cluster.start(1)
    expect(await outcomeAfter(12_000)).toBe('committed')
  })

  it('is aborted after transaction.max.timeout.ms if no coordinator knows its producer', async () => {
    const { end, retire, electUnclean, outcomeAfter } = await opened(true)
    await end(false)
    await retire()
    await electUnclean()
    expect([await outcomeAfter(25_000), await outcomeAfter(20_000)]).toEqual(['open', 'aborted'])
  })
})

it('a new leader leaves a transaction in progress to its producer', async () => {
  const { end, electUnclean, outcomeAfter } = await opened(false)
  await electUnclean()
  expect(await outcomeAfter(12_000)).toBe('open')
  await end(true)
  expect(await outcomeAfter(0)).toBe('committed')
})

it.each([true, false])('a new leader takes the marker of an inherited transaction (new epochs: %s)', async (raises) => {
  const { end, electUnclean, outcomeAfter } = await opened(raises)
  await electUnclean()
  await end(true)
  expect(await outcomeAfter(0)).toBe('committed')
})

it.each([true, false])('an inherited transaction still times out (new epochs: %s)', async (raises) => {
  const { electUnclean, outcomeAfter } = await opened(raises)
  await electUnclean()
  expect(await outcomeAfter(45_000)).toBe('aborted')
})
