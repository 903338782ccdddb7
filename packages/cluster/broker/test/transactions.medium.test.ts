// Tests brokers as transaction coordinators, as partition leaders, and as both.
import { setTimeout as sleep } from 'node:timers/promises'
import { ErrorCode, type Reply, TRANSACTION_STATE_TOPIC } from '@millrace/base'
import type { InitProducerIdResult, ProducerIdentity, TransactionRequest } from '@millrace/transactions'
import { describe, expect, it } from 'vitest'
import type { BrokerReplica } from '../src/replicas/replica.ts'
import { batchOf, Cluster, eventually, type TestBroker } from './cluster.ts'

const { NONE, INVALID_PRODUCER_EPOCH, INVALID_TXN_STATE } = ErrorCode
const COORDINATOR = 2
const TRANSACTION = { transactionalId: 'x', raisesEpoch: true }

/** Starts two brokers. Broker 1 leads `t`, and broker 2 is its follower and the transaction coordinator. */
async function started(name: string): Promise<Cluster> {
  const cluster = await Cluster.started(name, 2)
  await cluster.topic(TRANSACTION_STATE_TOPIC, [COORDINATOR])
  await cluster.topic('t', [1, 2])
  return cluster
}

function ask<R>(cluster: Cluster, request: (reply: Reply<R>) => TransactionRequest): Promise<R> {
  const { transactions } = cluster.broker(COORDINATOR).running.context
  return new Promise((resolve, reject) =>
    transactions.submit<R>({
      transactionalId: 'x',
      waitsForLoading: true,
      request,
      completed: resolve,
      failed: (error) => reject(new Error(`the coordinator answered ${error}`)),
    }),
  )
}

async function init(cluster: Cluster): Promise<InitProducerIdResult> {
  return eventually(async () => {
    const nobody = { producerId: -1, producerEpoch: -1 }
    const answer = await ask<InitProducerIdResult>(cluster, (reply) => ({
      kind: 'initProducer',
      transactionalId: 'x',
      ...nobody,
      timeoutMs: 60_000,
      reply,
    }))
    if (answer.error !== NONE) throw new Error(`InitProducerId: ${answer.error}`)
    return answer
  })
}

function end(
  cluster: Cluster,
  { producerId, producerEpoch }: ProducerIdentity,
  commit: boolean,
): Promise<InitProducerIdResult> {
  return ask(cluster, (reply) => ({
    kind: 'endTransaction',
    transactionalId: 'x',
    producerId,
    producerEpoch,
    commit,
    raisesEpoch: true,
    reply,
  }))
}

function send(
  broker: TestBroker,
  { producerId, producerEpoch }: ProducerIdentity,
  { sequence, ...transaction }: { readonly sequence: number; readonly raisesEpoch?: boolean },
): Promise<ErrorCode> {
  const options = { producerId, producerEpoch, baseSequence: sequence, transactional: true }
  const batch = batchOf([`${producerEpoch}/${sequence}`], undefined, options)
  return new Promise((resolve) =>
    broker.replica('t').transactions.append(batch, -1, (error) => resolve(error), { ...TRANSACTION, ...transaction }),
  )
}

const stable = (broker: TestBroker): number => broker.replica('t').latestOffset(-1, 1).offset
const openFrom = (broker: TestBroker): number => (broker.replica('t') as BrokerReplica).producers.firstOpenOffset

/**
 * Commits a transaction whose marker reaches the leader of `t` but stays above the high watermark, because the follower
 * (broker 3) is down.
 */
async function withUncommittedMarker(): Promise<Cluster> {
  const cluster = await Cluster.started('uncommitted', 3)
  await cluster.topic(TRANSACTION_STATE_TOPIC, [COORDINATOR])
  await cluster.topic('t', [1, 3])
  const producer = await init(cluster)
  await send(cluster.broker(1), producer, { sequence: 0 })
  cluster.broker(3).kill()
  expect((await end(cluster, producer, true)).error).toBe(NONE)
  await eventually(() => expect(openFrom(cluster.broker(1)), 'the leader has the marker').toBe(Infinity))
  return cluster
}

describe('the leader of a partition', () => {
  it('asks the coordinator once, writes the batches in their order, and lets readers wait for the marker', async () => {
    await using cluster = await started('commit')
    const producer = await init(cluster)
    const answers = await Promise.all([0, 1, 2].map((sequence) => send(cluster.broker(1), producer, { sequence })))
    expect(answers).toEqual([NONE, NONE, NONE])
    expect(await cluster.broker(1).read('t')).toEqual(['0/0', '0/1', '0/2'])
    expect(stable(cluster.broker(1))).toBe(0)
    expect(await end(cluster, producer, true)).toMatchObject({ error: NONE, producerEpoch: 1 })
    await eventually(() => expect(stable(cluster.broker(1))).toBe(4))
    const { producers } = cluster.broker(1).replica('t') as BrokerReplica
    expect(producers.abortedWithin(0, 4)).toEqual([])
  })

  it('lets readers of committed records wait until the marker is committed', async () => {
    await using cluster = await withUncommittedMarker()
    const replica = cluster.broker(1).replica('t')
    const limits = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 1 } as const
    expect([stable(cluster.broker(1)), replica.latestOffset(-1, 0).offset]).toEqual([0, 1])
    expect(replica.fetchState(0, limits)).toMatchObject({ highWatermark: 1, lastStableOffset: 0, availableBytes: 0 })
    await cluster.broker(3).start()
    await eventually(() => expect(stable(cluster.broker(1))).toBe(2))
  })

  it('never tells readers of committed records to begin below the log start', async () => {
    await using cluster = await started('deleted')
    const producer = await init(cluster)
    for (const sequence of [0, 1, 2]) await send(cluster.broker(1), producer, { sequence })
    const replica = cluster.broker(1).replica('t')
    await new Promise<void>((resolve) => replica.deleteRecords(2, () => resolve()))
    expect(openFrom(cluster.broker(1))).toBe(0)
    expect(stable(cluster.broker(1))).toBe(2)
    const limits = { maxBytes: 1 << 20, currentLeaderEpoch: -1, isolation: 1 } as const
    expect(replica.fetchState(2, limits)).toMatchObject({ error: NONE, lastStableOffset: 2, availableBytes: 0 })
  })

  it('refuses a batch that arrives after its transaction has ended', async () => {
    await using cluster = await started('late')
    const producer = await init(cluster)
    await send(cluster.broker(1), producer, { sequence: 0 })
    await end(cluster, producer, false)
    await eventually(() => expect(openFrom(cluster.broker(1))).toBe(Infinity))
    expect(await send(cluster.broker(1), producer, { sequence: 1 })).toBe(INVALID_PRODUCER_EPOCH)
    expect(openFrom(cluster.broker(1))).toBe(Infinity)
  })

  it('refuses the batch of an old client that has not announced the partition', async () => {
    await using cluster = await started('unannounced')
    const producer = await init(cluster)
    expect(await send(cluster.broker(1), producer, { sequence: 0, raisesEpoch: false })).toBe(INVALID_TXN_STATE)
    expect(await cluster.broker(1).read('t')).toEqual([])
  })

  it('knows open and aborted transactions after a crash, and so does its follower', async () => {
    await using cluster = await started('crash')
    const first = await init(cluster)
    await send(cluster.broker(1), first, { sequence: 0 })
    const second = await end(cluster, first, false)
    await send(cluster.broker(1), second, { sequence: 0 })
    await cluster.isr('t', [1, 2])
    cluster.broker(1).kill()
    await cluster.broker(1).start()
    for (const broker of cluster.brokers)
      await eventually(() => {
        expect(openFrom(broker)).toBe(2)
        expect((broker.replica('t') as BrokerReplica).producers.abortedWithin(0, 3)).toMatchObject([
          { firstOffset: 0, lastOffset: 1 },
        ])
      })
  })
})

describe('the coordinator', () => {
  it.each(['the leader', 'the leader and the coordinator'])('writes a marker after a restart of %s', async (who) => {
    await using cluster = await Cluster.started('away', 2)
    await cluster.topic(TRANSACTION_STATE_TOPIC, [COORDINATOR])
    await cluster.topic('t', [1])
    const producer = await init(cluster)
    await send(cluster.broker(1), producer, { sequence: 0 })
    cluster.broker(1).kill()
    expect((await end(cluster, producer, true)).error).toBe(NONE)
    const state = (): unknown => cluster.broker(COORDINATOR).running.context.transactions.view('x')
    expect(state()).toMatchObject({ state: 'PrepareCommit' })
    if (who.includes('coordinator')) {
      cluster.broker(COORDINATOR).kill()
      await cluster.broker(COORDINATOR).start()
    }
    await cluster.broker(1).start()
    await eventually(() => expect(state()).toMatchObject({ state: 'CompleteCommit' }))
    expect(stable(cluster.broker(1))).toBe(2)
  })

  it('writes no marker before its decision is committed', async () => {
    await using cluster = await Cluster.started('undecided', 3)
    await cluster.topic(TRANSACTION_STATE_TOPIC, [COORDINATOR, 3])
    await cluster.topic('t', [1])
    const producer = await init(cluster)
    await send(cluster.broker(1), producer, { sequence: 0 })
    cluster.broker(3).kill()
    const ended = end(cluster, producer, true)
    const outcome = await Promise.race([ended, sleep(300, 'no answer')])
    expect(outcome).toBe('no answer')
    expect(openFrom(cluster.broker(1))).toBe(0)
    await cluster.broker(3).start()
    expect((await ended).error).toBe(NONE)
    await eventually(() => expect(stable(cluster.broker(1))).toBe(2))
  })

  it('counts a marker as written when it is committed, and not before', async () => {
    await using cluster = await withUncommittedMarker()
    await sleep(100)
    const state = (): unknown => cluster.broker(COORDINATOR).running.context.transactions.view('x')
    expect(state()).toMatchObject({ state: 'PrepareCommit' })
    await cluster.broker(3).start()
    await eventually(() => expect(state()).toMatchObject({ state: 'CompleteCommit' }))
  })
})

it('the second batch of a transaction does not overtake the first, which its coordinator could not confirm', async () => {
  await using cluster = await Cluster.started('overtaken', 2)
  await cluster.topic(TRANSACTION_STATE_TOPIC, [COORDINATOR])
  await cluster.topic('t', [1])
  const { producerId, producerEpoch } = await init(cluster)
  const producer = { producerId, producerEpoch }
  const partitions = [{ topic: 't', partitions: [0] }]
  const transaction = { transactionalId: 'x', ...producer, partitions, raisesEpoch: false }
  await ask(cluster, (reply) => ({ kind: 'addPartitions', ...transaction, reply }))
  const write = (sequence: number): Promise<ErrorCode> =>
    send(cluster.broker(1), producer, { sequence, raisesEpoch: false })
  cluster.broker(COORDINATOR).kill()
  expect(await write(0)).toBe(ErrorCode.NOT_ENOUGH_REPLICAS)
  await cluster.broker(COORDINATOR).start()
  await eventually(async () => expect(await write(1)).toBe(ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
  expect([await write(0), await write(1)]).toEqual([NONE, NONE])
  expect(await cluster.broker(1).read('t')).toEqual(['0/0', '0/1'])
})
