import { ErrorCode } from '@millrace/base'
import {
  AddPartitionsToTxnApi,
  type Api,
  EndTxnApi,
  type EndTxnRequest,
  FindCoordinatorApi,
  InitProducerIdApi,
  type InitProducerIdRequest,
  ProduceApi,
  type ProduceRequest,
  TxnOffsetCommitApi,
} from '@millrace/protocol'
import { baseSequence, isTransactional, producerEpoch } from '@millrace/records'
import { describe, expect, it, vi } from 'vitest'
import type { Producer } from '../../../src/index.ts'
import { answerAll, produced } from '../../fake-answers.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../../group/scripted-group.ts'
import { failureOf, within } from '../../promises.ts'

const ALWAYS = Number.POSITIVE_INFINITY
/** The fields that only older versions of the FindCoordinator response use. */
const OLDER = { errorCode: 0, errorMessage: null, nodeId: 0, host: '', port: 0 }

/** Starts a cluster whose first broker coordinates transactions. With `version` 2, each EndTxn bumps the epoch. */
async function coordinating(version: 1 | 2): Promise<FakeCluster> {
  const cluster = await FakeCluster.start()
  cluster.topic('t')
  cluster.features.set('transaction.version', version)
  const found = { errorCode: 0, errorMessage: null, nodeId: 1, host: '127.0.0.1', port: cluster.ports[0] as number }
  const coordinators = ({
    coordinatorKeys,
  }: {
    readonly coordinatorKeys: readonly string[]
  }): (typeof found & { key: string })[] => coordinatorKeys.map((key) => ({ key, ...found }))
  cluster.script(
    FindCoordinatorApi,
    ({ request }) => ({ throttleTimeMs: 0, ...OLDER, coordinators: coordinators(request) }),
    ALWAYS,
  )
  let epoch = -1
  const present = (): { producerId: number; producerEpoch: number } => ({ producerId: 7, producerEpoch: epoch })
  cluster.script(InitProducerIdApi, () => (epoch++, { throttleTimeMs: 0, errorCode: 0, ...present() }), ALWAYS)
  const end = ({ producerEpoch: of }: EndTxnRequest): number => (version === 2 ? (epoch = of + 1) : epoch)
  cluster.script(EndTxnApi, ({ request }) => (end(request), { throttleTimeMs: 0, errorCode: 0, ...present() }), ALWAYS)
  const added = ({
    v3AndBelowTopics: topics,
  }: {
    readonly v3AndBelowTopics: readonly { name: string; partitions: readonly number[] }[]
  }) =>
    topics.map(({ name, partitions }) => ({
      name,
      resultsByPartition: partitions.map((partitionIndex) => ({ partitionIndex, partitionErrorCode: 0 })),
    }))
  cluster.script(
    AddPartitionsToTxnApi,
    ({ request }) => ({
      throttleTimeMs: 0,
      errorCode: 0,
      resultsByTransaction: [],
      resultsByTopicV3AndBelow: added(request),
    }),
    ALWAYS,
  )
  return cluster
}

function producerOf(cluster: FakeCluster): Producer {
  return cluster
    .client({ retryTimeoutMs: 500 })
    .producer({ transactionalId: 'x', transactionTimeoutMs: 500, lingerMs: 0 })
}

const newProducer = (cluster: FakeCluster): Producer => cluster.client().producer({ transactionalId: 'x', lingerMs: 0 })
const refusal = (errorCode: number) => ({ throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 })
const requests = <Q>(cluster: FakeCluster, api: { readonly name: string }): Q[] =>
  cluster.seen.filter((entry) => entry.api === api.name).map(({ request }) => request as Q)
const epochs = (cluster: FakeCluster): number[] =>
  cluster.partition('t', 0).batches.map((batch) => producerEpoch(batch, 0))
const ends = (cluster: FakeCluster): string[] =>
  requests<EndTxnRequest>(cluster, EndTxnApi).map(
    ({ committed, producerEpoch: of }) => `${committed ? 'commit' : 'abort'} ${of}`,
  )
/** Calls `add`, which must register one script, and gives that script precedence over the coordinator's scripts. */
function first(cluster: FakeCluster, add: () => void): void {
  const { scripts } = cluster as unknown as { scripts: unknown[] }
  add()
  scripts.unshift(scripts.pop())
}

describe('a transaction', () => {
  it('has its own epoch: from the previous EndTxn on new clusters, from InitProducerId on old ones', async () => {
    for (const version of [2, 1] as const) {
      await using cluster = await coordinating(version)
      const producer = producerOf(cluster)
      for (const value of ['a', 'b']) await producer.transaction((tx) => tx.send({ topic: 't', value }))
      expect(epochs(cluster)).toEqual([0, 1])
      expect(cluster.partition('t', 0).batches.every((batch) => isTransactional(batch, 0))).toBe(true)
      expect(requests<ProduceRequest>(cluster, ProduceApi).map((request) => request.transactionalId)).toEqual([
        'x',
        'x',
      ])
      expect(ends(cluster)).toEqual(['commit 0', 'commit 1'])
      expect(cluster.count(AddPartitionsToTxnApi)).toBe(version === 2 ? 0 : 2)
      const requested = requests<InitProducerIdRequest>(cluster, InitProducerIdApi).map(
        (request) => request.producerEpoch,
      )
      expect(requested).toEqual(version === 2 ? [-1] : [-1, 0])
    }
  })

  it('asks again with the same epoch when the answer to the commit is lost, and runs its function once', async () => {
    await using cluster = await coordinating(2)
    first(cluster, () => cluster.script(EndTxnApi, () => 'close'))
    let runs = 0
    await producerOf(cluster).transaction((tx) => (runs++, tx.send({ topic: 't', value: 'a' })), { retries: 5 })
    expect(runs).toBe(1)
    expect(ends(cluster)).toEqual(['commit 0', 'commit 0'])
  })

  it('is not rerun if its outcome is unknown, and is resolved before the next transaction', async () => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    let isLost = true
    first(cluster, () => cluster.script(EndTxnApi, () => (isLost ? 'close' : 'pass'), ALWAYS))
    let runs = 0
    const unclear = producer.transaction((tx) => (runs++, tx.send({ topic: 't', value: 'a' })), { retries: 5 })
    await expect(unclear).rejects.toMatchObject({ maybeCommitted: true })
    expect(runs).toBe(1)
    isLost = false
    await producer.transaction((tx) => tx.send({ topic: 't', value: 'b' }))
    expect(new Set(ends(cluster))).toEqual(new Set(['commit 0', 'commit 1']))
  })

  it('retries when the response to the commit is inconclusive', async () => {
    await using cluster = await coordinating(2)
    first(cluster, () => cluster.script(EndTxnApi, () => refusal(ErrorCode.UNKNOWN_SERVER_ERROR)))
    await newProducer(cluster).transaction((tx) => tx.send({ topic: 't', value: 'a' }))
    expect(ends(cluster)).toEqual(['commit 0', 'commit 0'])
  })

  it.each([true, false])('may be committed when its producer is fenced, if an answer was lost (%s)', async (isLost) => {
    await using cluster = await coordinating(2)
    const producer = newProducer(cluster)
    await producer.transaction(() => undefined)
    for (const api of [EndTxnApi, InitProducerIdApi] as Api[])
      first(cluster, () => cluster.script(api, () => refusal(ErrorCode.PRODUCER_FENCED), ALWAYS))
    if (isLost) first(cluster, () => cluster.script(EndTxnApi, () => 'close'))
    const failure = () => failureOf(producer.transaction((tx) => tx.send({ topic: 't', value: 'a' })))
    const [last, next] = [await failure(), await failure()]
    expect([last.codeName, next.codeName]).toEqual(['PRODUCER_FENCED', 'PRODUCER_FENCED'])
    expect(['maybeCommitted' in last, 'maybeCommitted' in next]).toEqual([isLost, false])
  })

  it('is aborted when its function fails because a transaction of another producer may be committed', async () => {
    await using cluster = await coordinating(2)
    const producer = newProducer(cluster)
    const failed = producer.transaction(async (tx) => {
      await tx.send({ topic: 't', value: 'a' })
      throw Object.assign(new Error('no answer to the other commit'), { maybeCommitted: true })
    })
    await expect(failed).rejects.toThrow('the other commit')
    await producer.transaction((tx) => tx.send({ topic: 't', value: 'b' }))
    expect(ends(cluster)).toEqual(['abort 0', 'commit 1'])
  })

  /**
   * Runs a transaction whose EndTxn request gets no response. Later commits work normally. Returns a list that collects
   * the outcomes (`committed` or `aborted`) that the producer reports to the consumer.
   */
  async function withoutAnswer(cluster: FakeCluster, producer: Producer): Promise<readonly string[]> {
    let isLost = true
    first(cluster, () => cluster.script(EndTxnApi, () => (isLost ? 'close' : 'pass'), ALWAYS))
    const reported: string[] = []
    const progress = {
      offsets: () => ({ group: 'g', offsets: [], member: () => ({ memberId: '', epoch: -1, instanceId: null }) }),
      committed: () => void reported.push('committed'),
      aborted: () => void reported.push('aborted'),
    }
    const unclear = producer.transaction((tx) => {
      tx.commitOffsets({ progress })
      return tx.send({ topic: 't', value: 'a' })
    })
    await expect(unclear).rejects.toMatchObject({ maybeCommitted: true, retriable: false })
    expect(reported).toEqual([])
    isLost = false
    return reported
  }

  it('notifies its consumers only once its outcome is known', async () => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    const reported = await withoutAnswer(cluster, producer)
    await producer.transaction((tx) => tx.send({ topic: 't', value: 'b' }))
    expect(reported).toEqual(['committed'])
  })

  it('notifies its consumers of its outcome also if the next one cannot begin', async () => {
    await using cluster = await coordinating(1)
    const producer = producerOf(cluster)
    const reported = await withoutAnswer(cluster, producer)
    let isAway = true
    first(cluster, () => cluster.script(InitProducerIdApi, () => (isAway ? 'close' : 'pass'), ALWAYS))
    const next = (): Promise<unknown> => producer.transaction((tx) => tx.send({ topic: 't', value: 'b' }))
    await expect(next()).rejects.toThrow('closed')
    isAway = false
    await next()
    expect(reported).toEqual(['committed'])
  })

  it('is aborted when a record fails, even an unawaited one, and is retried only if allowed', async () => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    const refuse = ({ request }: { readonly request: ProduceRequest }): ReturnType<typeof answerAll> =>
      answerAll(request, (_, index) => produced(index, ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER))
    const work = (tx: Parameters<Parameters<Producer['transaction']>[0]>[0]): void =>
      void tx.send({ topic: 't', value: 'a' })
    cluster.script(ProduceApi, refuse, 2)
    await expect(producer.transaction(work)).rejects.toMatchObject({ codeName: 'OUT_OF_ORDER_SEQUENCE_NUMBER' })
    await producer.transaction(work, { retries: 1 })
    expect(ends(cluster)).toEqual(['abort 0', 'abort 1', 'commit 2'])
    expect(epochs(cluster)).toEqual([2])
  })

  it.each([
    ['INVALID_PRODUCER_EPOCH', true],
    ['INVALID_RECORD', false],
  ] as const)(
    'is retriable only if every error of a sendAll is temporary: a timeout and %s',
    async (name, retriable) => {
      await using cluster = await coordinating(2)
      cluster.topic('t', 2)
      cluster.partition('t', 0).leader = -1
      cluster.script(ProduceApi, ({ request }) => {
        cluster.time.hurry()
        return answerAll(request, (_, index) => produced(index, ErrorCode[name]))
      })
      const producer = cluster.client().producer({ transactionalId: 'x', transactionTimeoutMs: 5_000 })
      const records = [0, 1].map((partition) => ({ topic: 't', partition, value: 'a' }))
      await expect(producer.transaction((tx) => tx.sendAll(records))).rejects.toMatchObject({ retriable })
    },
  )

  it('cannot be used during the next one', async () => {
    await using cluster = await coordinating(2)
    const producer = newProducer(cluster)
    const earlier = await producer.transaction((tx) => tx)
    await producer.transaction(async (tx) => {
      await expect(earlier.send({ topic: 't', value: 'late' })).rejects.toThrow('no longer open')
      await tx.send({ topic: 't', value: 'a' })
    })
    expect(ends(cluster)).toEqual(['commit 0'])
  })

  it('waits for the one before, and cannot contain another one', async () => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    const order: string[] = []
    const work = (name: string) => async (): Promise<void> => {
      order.push(`${name} begins`)
      await new Promise((resolve) => setTimeout(resolve, 5))
      order.push(`${name} ends`)
    }
    await Promise.all(['a', 'b'].map((name) => producer.transaction(work(name))))
    expect(order).toEqual(['a begins', 'a ends', 'b begins', 'b ends'])
    const nested = producer.transaction(() => producer.transaction(() => undefined))
    await expect(nested).rejects.toThrow('cannot be nested')
    await expect(producer.send({ topic: 't', value: 'a' })).rejects.toThrow('sends only in transactions')
    expect(ends(cluster)).toEqual([])
  })

  it('is aborted by its signal, and when the producer is closed', async () => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    const never = async (
      tx: Parameters<Parameters<Producer['transaction']>[0]>[0],
      then: () => void,
    ): Promise<void> => {
      await tx.send({ topic: 't', value: 'a' })
      then()
      await new Promise(() => undefined)
    }
    const stopping = new AbortController()
    const { signal } = stopping
    await expect(producer.transaction((tx) => never(tx, () => stopping.abort()), { signal })).rejects.toThrow('aborted')
    const closed = producer.transaction((tx) => never(tx, () => void producer.close()))
    await expect(closed).rejects.toThrow('the producer was closed during the transaction')
    await producer.close()
    expect(ends(cluster)).toEqual(['abort 0', 'abort 1'])
  })
})

describe('a transaction that waits for its coordinator', () => {
  /** Holds the first InitProducerId request. The returned function answers it with a retriable error. */
  function delayEpoch(cluster: FakeCluster): () => void {
    const { promise, resolve } = Promise.withResolvers<ReturnType<typeof refusal>>()
    first(cluster, () => cluster.script(InitProducerIdApi, () => promise))
    return () => resolve(refusal(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS))
  }

  it('does not begin once the producer is closed', async () => {
    await using cluster = await coordinating(2)
    const release = delayEpoch(cluster)
    const producer = newProducer(cluster)
    const work = Promise.withResolvers<void>()
    const failure = failureOf(producer.transaction(() => work.promise))
    await expect.poll(() => cluster.count(InitProducerIdApi)).toBe(1)
    const closed = producer.close()
    release()
    await within(1_000, closed).finally(work.resolve)
    expect(await failure).toMatchObject({ name: 'ClosedError' })
  })

  it('rejects at its signal without calling its function, and leaves the epoch to the next one', async () => {
    await using cluster = await coordinating(1)
    const producer = newProducer(cluster)
    await producer.transaction((tx) => tx.send({ topic: 't', value: 'a' }))
    const release = delayEpoch(cluster)
    const work = vi.fn<() => void>()
    const failure = failureOf(producer.transaction(work, { signal: AbortSignal.timeout(20) }))
    const next = producer.transaction((tx) => tx.send({ topic: 't', value: 'b' }))
    expect(await within(1_000, failure).finally(release)).toMatchObject({ name: 'AbortError' })
    await next
    expect(work).not.toHaveBeenCalled()
    expect(ends(cluster)).toEqual(['commit 0', 'commit 1'])
  })
})

describe('a consumer that runs in transactions', () => {
  /**
   * Runs a consumer whose first commit times out without a response, while on the broker the transaction ends with
   * `outcome`. Returns the batches that the consumer handled.
   */
  async function handledAfter(outcome: 'committed' | 'aborted'): Promise<readonly string[]> {
    await using cluster = await coordinating(2)
    cluster.topic('in')
    const append = (value: string): void => cluster.write('in', 0, value)
    ScriptedGroup.on(cluster)
    const committed = ({ partitionIndex }: { readonly partitionIndex: number }) => ({ partitionIndex, errorCode: 0 })
    cluster.script(
      TxnOffsetCommitApi,
      ({ request: { topics } }) => ({
        throttleTimeMs: 0,
        topics: topics.map(({ name, partitions }) => ({ name, partitions: partitions.map(committed) })),
      }),
      ALWAYS,
    )
    let isLost = true
    const gone = { throttleTimeMs: 0, errorCode: ErrorCode.INVALID_PRODUCER_EPOCH, producerId: -1, producerEpoch: -1 }
    if (outcome === 'aborted') first(cluster, () => cluster.script(EndTxnApi, () => gone))
    first(cluster, () => cluster.script(EndTxnApi, () => (isLost ? 'close' : 'pass'), ALWAYS))
    const producer = producerOf(cluster)
    const { transaction } = producer
    let undecided = 0
    producer.transaction = (work, options) =>
      transaction.call(producer, work as never, options).catch((error: { readonly maybeCommitted?: boolean }) => {
        if (error.maybeCommitted === true) undecided++
        throw error
      }) as never
    const consumer = cluster.client().consumer({ group: 'g', topics: ['in'] })
    const handled: string[] = []
    append('a')
    const running = consumer.runInTransactions(producer, (records, tx, { attempt, signal }) => {
      expect(signal.aborted).toBe(false)
      handled.push(...records.map(({ value }) => Buffer.from(value ?? []).toString() + attempt))
      return tx.send({ topic: 't', value: 'x' })
    })
    await expect.poll(() => undecided).toBe(1)
    append('b')
    isLost = false
    await expect.poll(() => handled.at(-1)).toBe('b1')
    await consumer.close()
    await running
    return handled
  }

  it('resolves the outcome of an unanswered commit, and continues after it', async () => {
    expect(await handledAfter('committed')).toEqual(['a1', 'b1'])
  })

  it('handles the records again when such a commit was not carried out', async () => {
    expect(await handledAfter('aborted')).toEqual(['a1', 'a2', 'b1'])
  })

  it('aborts a transaction whose offset the coordinator may have taken for a new topic of the same name', async () => {
    await using cluster = await coordinating(2)
    cluster.topic('in')
    cluster.write('in', 0, 'old')
    ScriptedGroup.on(cluster)
    const ends: boolean[] = []
    first(cluster, () => {
      cluster.script(TxnOffsetCommitApi, () => {
        cluster.topic('in')
        return { throttleTimeMs: 0, topics: [{ name: 'in', partitions: [{ partitionIndex: 0, errorCode: 0 }] }] }
      })
      cluster.script(EndTxnApi, ({ request }) => {
        ends.push(request.committed)
        return { throttleTimeMs: 0, errorCode: 0, producerId: 7, producerEpoch: 1 }
      })
    })
    const consumer = cluster.client().consumer({ group: 'g', topics: ['in'] })
    await consumer.runInTransactions(producerOf(cluster), () => void consumer.close())
    expect(ends).toEqual([false])
  })

  it('counts the attempts of each partition, also while others go on', async () => {
    await using cluster = await coordinating(2)
    cluster.topic('in', 2)
    for (const [partition, value] of ['a', 'b'].entries()) cluster.write('in', partition, value)
    ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'g', topics: ['in'] })
    const attempts: Record<string, number[]> = { a: [], b: [] }
    cluster.time.hurry()
    await consumer.runInTransactions(producerOf(cluster), ([record], _tx, { attempt }) => {
      attempts[Buffer.from(record?.value ?? []).toString()]?.push(attempt)
      if (Math.min(...Object.values(attempts).map(({ length }) => length)) >= 3) void consumer.close()
      throw Object.assign(new Error('the database is away'), { retriable: true })
    })
    expect(attempts['a']?.slice(0, 3)).toEqual([1, 2, 3])
    expect(attempts['b']?.slice(0, 3)).toEqual([1, 2, 3])
  })
})

describe('a transaction with batches that are too large for the topic', () => {
  const values = Array.from({ length: 60 }, (_, at) => `${at}`.padEnd(100))

  /** Starts a cluster that enforces sequence numbers and a batch limit of 500 bytes. */
  async function withSizeLimit(): Promise<FakeCluster> {
    const cluster = await coordinating(2)
    const check = ({ request }: { readonly request: ProduceRequest }) => {
      const batch = request.topicData[0]?.partitionData[0]?.records as Uint8Array
      const isTooLarge = batch.length > 500
      if (!isTooLarge && baseSequence(batch, 0) === cluster.values('t').length) return 'pass'
      const code = isTooLarge ? ErrorCode.MESSAGE_TOO_LARGE : ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER
      return answerAll(request, (_, index) => produced(index, code))
    }
    cluster.script(ProduceApi, check, ALWAYS)
    return cluster
  }

  it.each([
    ['one batch is split repeatedly', 900_000],
    ['later batches are in flight', 800],
  ])('commits if %s', async (_, maxBatchBytes) => {
    await using cluster = await withSizeLimit()
    const producer = cluster.client().producer({ transactionalId: 'x', batchBytes: 800, maxBatchBytes })
    await producer.transaction(async (tx) => {
      await tx.send({ topic: 't', value: 'first' })
      await tx.sendAll(values.map((value) => ({ topic: 't', value })))
    })
    expect(cluster.values('t')).toEqual(['first', ...values])
    expect(ends(cluster)).toEqual(['commit 0'])
  })

  it('fails with the error of the record that does not fit', async () => {
    await using cluster = await withSizeLimit()
    let sent: Promise<unknown>[] = []
    const failed = newProducer(cluster).transaction((tx) => {
      sent = values.with(20, 'x'.repeat(500)).map((value) => tx.send({ topic: 't', value }))
    })
    await expect(failed).rejects.toMatchObject({ codeName: 'MESSAGE_TOO_LARGE', retriable: false })
    await expect(sent[20]).rejects.toMatchObject({ codeName: 'MESSAGE_TOO_LARGE' })
    expect(ends(cluster)).toEqual(['abort 0'])
  })

  it('aborts if an attempt without a response may have been written', async () => {
    await using cluster = await coordinating(2)
    cluster.script(ProduceApi, () => 'close')
    cluster.script(ProduceApi, ({ request }) => answerAll(request, () => produced(0, ErrorCode.MESSAGE_TOO_LARGE)))
    const failed = newProducer(cluster).transaction((tx) => tx.sendAll(values.map((value) => ({ topic: 't', value }))))
    await expect(failed).rejects.toMatchObject({ retriable: true })
    expect(cluster.values('t')).toEqual([])
  })
})

describe('a commit whose response was lost', () => {
  const write = (producer: Producer): Promise<unknown> =>
    producer.transaction((tx) => tx.send({ topic: 't', value: 'a' })).catch((error: unknown) => error)

  it.each(['at once', 'after an outage'])('stays unknown if the cluster has lost the ID: %s', async (when) => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    const forget = (): void =>
      first(cluster, () => cluster.script(EndTxnApi, () => refusal(ErrorCode.INVALID_PRODUCER_ID_MAPPING), 2))
    if (when === 'at once') forget()
    first(cluster, () => cluster.script(EndTxnApi, () => 'close', when === 'at once' ? 1 : ALWAYS))
    const error = await write(producer)
    if (when !== 'at once') forget()
    await expect(producer.wasCommitted(error)).rejects.toBe(error)
    expect(error).toMatchObject({ maybeCommitted: true, retriable: false })
    expect(await producer.transaction(() => 'usable')).toBe('usable')
  })

  it('stays unknown if the coordinator fails before it tells fencing from a timeout', async () => {
    await using cluster = await coordinating(2)
    const producer = producerOf(cluster)
    let count = 0
    const answer = () => (++count === 2 ? refusal(ErrorCode.PRODUCER_FENCED) : 'close')
    first(cluster, () => cluster.script(EndTxnApi, answer, ALWAYS))
    const error = await write(producer)
    await expect(producer.wasCommitted(error)).rejects.toBe(error)
  })
})
