import { ErrorCode } from '@millrace/base'
import { EndTxnApi, ListOffsetsApi, OffsetCommitApi, ProduceApi, TxnOffsetCommitApi } from '@millrace/protocol'
import type { TxnOffsetCommitRequest, TxnOffsetCommitResponse } from '@millrace/protocol'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { describe, expect, it } from 'vitest'
import { KafkaError, text, TimeoutError } from '../../../src/index.ts'
import { refusing } from '../../fake-answers.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const TOPIC = 'orders'
const MEMBER = { group: 'billing', topics: [TOPIC], value: text, maxWaitMs: 20 }
const PRODUCER = { transactionalId: 'billing-1' }

function answerAll({ topics }: TxnOffsetCommitRequest, errorCode: ErrorCode): TxnOffsetCommitResponse {
  return {
    throttleTimeMs: 0,
    topics: topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, errorCode })),
    })),
  }
}

/** Scripts a transaction coordinator. Returns the offsets of each committed transaction, as `partition@offset`. */
function coordinateTransactions(cluster: FakeCluster): readonly (readonly string[])[] {
  const committed: string[][] = []
  let open: string[] = []
  cluster.features.set('transaction.version', 2)
  cluster.script(
    TxnOffsetCommitApi,
    ({ request }) => {
      for (const { partitions } of request.topics)
        open.push(...partitions.map(({ partitionIndex, committedOffset }) => `${partitionIndex}@${committedOffset}`))
      return answerAll(request, ErrorCode.NONE)
    },
    Number.POSITIVE_INFINITY,
  )
  cluster.script(
    EndTxnApi,
    ({ request: { producerId, producerEpoch, committed: isCommit } }) => {
      if (isCommit) committed.push(open)
      open = []
      return { throttleTimeMs: 0, errorCode: ErrorCode.NONE, producerId, producerEpoch: producerEpoch + 1 }
    },
    Number.POSITIVE_INFINITY,
  )
  return committed
}

describe('buffered batches', () => {
  it('share a transaction for a tenth of a second', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a', 'b', 'c', 'd', 'e')
    ScriptedGroup.on(cluster)
    const committed = coordinateTransactions(cluster)
    let nowMs = 0
    const client = cluster.client({}, { now: () => nowMs, wallMs: () => 0 })
    const consumer = client.consumer(MEMBER)
    const running = consumer.runInTransactions(client.producer(PRODUCER), ({ length }) => void (nowMs += 40 * length))
    await expect.poll(() => committed.at(-1)).toEqual(['0@5'])
    await consumer.close()
    await running
    expect(committed).toEqual([['0@3'], ['0@5']])
  })

  /**
   * Consumes two partitions of single-record batches, and returns how many records each handler call received. `costMs`
   * gives each call's duration.
   */
  async function callsFor(costMs: (records: number) => number, failsAt = -1): Promise<readonly number[]> {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const values = Array.from({ length: 40 }, (_, at) => String(at))
    for (const partition of [0, 1]) cluster.write(TOPIC, partition, ...values)
    ScriptedGroup.on(cluster)
    const committed = coordinateTransactions(cluster)
    let nowMs = 0
    const client = cluster.client({}, { now: () => nowMs, wallMs: () => 0 })
    const consumer = client.consumer({ ...MEMBER, sessionTimeoutMs: 600_000 })
    const sizes: number[] = []
    const seen: unknown[][] = [[], []]
    const running = consumer.runInTransactions(client.producer(PRODUCER), (records) => {
      nowMs += costMs(records.length)
      if (sizes.push(records.length) === failsAt) throw new TimeoutError('a temporary error')
      expect(new Set(records.map(({ partition }) => partition)).size).toBe(1)
      for (const { partition, value } of records) seen[partition]?.push(value)
    })
    await expect.poll(() => committed.flat()).toEqual(expect.arrayContaining(['0@40', '1@40']))
    await consumer.close()
    await running
    expect(seen).toEqual([values, values])
    return sizes
  }

  it('share a call when one round trip of the handler fills the transaction', async () => {
    expect((await callsFor(() => 150)).length).toBeLessThan(20)
  })

  it('keep the calls of a slow handler below two seconds', async () => {
    expect(Math.max(...(await callsFor((records) => records * 300))) * 300).toBeLessThan(2_000)
  })

  it('share a call when latency alone makes it take over a second', async () => {
    expect((await callsFor((records) => 1_200 + records)).length).toBeLessThan(20)
  })

  it.each([
    ['every call', 1_000],
    ['three of four calls', 4],
  ])('keep sharing calls when slow brokers begin to delay %s', async (_, period) => {
    let calls = 0
    expect((await callsFor(() => (calls++ % period === 0 ? 150 : 2_000))).length).toBeLessThan(20)
  })

  it.each([
    [1_200, 2],
    [6_000, 1],
  ])('are limited, at %i ms per record, to calls of %i records', async (recordMs, size) => {
    expect(Math.max(...(await callsFor((records) => records * recordMs)))).toBe(size)
  })

  it('share growing calls although quiet partitions have their turns between them', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 0, ...Array.from({ length: 40 }, (_, at) => String(at)))
    ScriptedGroup.on(cluster)
    const committed = coordinateTransactions(cluster)
    let nowMs = 0
    const client = cluster.client({}, { now: () => nowMs, wallMs: () => 0 })
    const consumer = client.consumer({ ...MEMBER, sessionTimeoutMs: 600_000 })
    const sizes: number[] = []
    const running = consumer.runInTransactions(client.producer(PRODUCER), async (records) => {
      nowMs += 150
      if (records[0]?.partition === 1) return
      sizes.push(records.length)
      const { bytesRead } = client.metrics()
      cluster.write(TOPIC, 1, 'quiet')
      await expect.poll(() => client.metrics().bytesRead, { interval: 1 }).toBeGreaterThan(bytesRead)
    })
    await expect.poll(() => committed.flat()).toContain('0@40')
    await consumer.close()
    await running
    expect(sizes.length).toBeLessThan(10)
  })

  it('are redelivered one by one after their shared call has failed', async () => {
    expect((await callsFor(() => 150, 3)).slice(0, 5)).toEqual([1, 2, 4, 1, 1])
  })

  it('share no call with a failed batch, however late it is redelivered', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, ...Array.from({ length: 40 }, (_, at) => String(at)))
    ScriptedGroup.on(cluster)
    const committed = coordinateTransactions(cluster)
    let nowMs = 0
    const client = cluster.client({}, { now: () => nowMs, wallMs: () => 0 })
    const consumer = client.consumer({ ...MEMBER, sessionTimeoutMs: 600_000 })
    const givenUp: unknown[] = []
    const running = consumer.runInTransactions(client.producer(PRODUCER), (records, _, { attempt }) => {
      const values = records.map(({ value }) => value)
      nowMs += attempt === 2 && values.includes('7') ? 11_000 : 150
      if (!values.includes('10')) return
      if (attempt === 1) throw new TimeoutError('a temporary error')
      givenUp.push(...values)
    })
    await expect.poll(() => committed.flat()).toContain('0@40')
    await consumer.close()
    await running
    expect(givenUp).toEqual(['10'])
  })

  it('are all redelivered after an abort, in separate transactions for a while', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a', 'b', 'c')
    ScriptedGroup.on(cluster)
    const committed = coordinateTransactions(cluster)
    let nowMs = 0
    const client = cluster.client({}, { now: () => nowMs, wallMs: () => 0 })
    const consumer = client.consumer(MEMBER)
    const seen: string[] = []
    const running = consumer.runInTransactions(client.producer(PRODUCER), (records, _, { attempt }) => {
      if (seen.push(`${records.map(({ value }) => value).join('')}${attempt}`) === 2)
        throw new TimeoutError('a temporary error')
    })
    await expect.poll(() => committed.at(-1)).toEqual(['0@3'])
    nowMs += 11_000
    cluster.write(TOPIC, 0, 'd', 'e')
    await expect.poll(() => committed.at(-1)).toEqual(['0@5'])
    await consumer.close()
    await running
    expect(seen).toEqual(['a1', 'bc1', 'a2', 'b2', 'c2', 'de1'])
    expect(committed).toEqual([['0@1'], ['0@2'], ['0@3'], ['0@5']])
  })
})

describe('a transaction during a rebalance', () => {
  it('repeats its commit without the offset of a partition that the member has given up', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const group = ScriptedGroup.on(cluster)
    const client = cluster.client()
    const consumer = client.consumer(MEMBER)
    cluster.script(TxnOffsetCommitApi, async ({ request }) => {
      group.assign([0])
      await expect.poll(() => consumer.assignment).toHaveLength(1)
      return answerAll(request, ErrorCode.STALE_MEMBER_EPOCH)
    })
    const committed = coordinateTransactions(cluster)
    const running = consumer.runInTransactions(client.producer(PRODUCER), () => undefined)
    await expect.poll(() => consumer.lag()).toHaveLength(2)
    cluster.write(TOPIC, 0, 'a')
    await expect.poll(() => committed).toHaveLength(1)
    await consumer.close()
    await running
    expect(committed).toEqual([['0@1']])
  })

  it('is repeated when its handler fails because the partition is lost', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const group = ScriptedGroup.on(cluster)
    const committed = coordinateTransactions(cluster)
    const client = cluster.client()
    const consumer = client.consumer(MEMBER)
    let calls = 0
    await consumer.runInTransactions(client.producer(PRODUCER), async (_records, _transaction, { signal }) => {
      if (++calls > 1) return void consumer.close()
      group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
      return signal.throwIfAborted()
    })
    expect(committed).toEqual([['0@1']])
  })
})

describe('an aborted transaction', () => {
  it('does not have its offset committed by a late retry of the start offset commit', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const refused = Promise.withResolvers<void>()
    let isNew = false
    cluster.script(
      OffsetCommitApi,
      () => (isNew ? refused.promise.then(() => ((isNew = false), 'close' as const)) : 'pass'),
      Number.POSITIVE_INFINITY,
    )
    const group = ScriptedGroup.on(cluster)
    group.assign([0])
    const client = cluster.client()
    const consumer = client.consumer({ ...MEMBER, from: 'latest' })
    cluster.script(
      TxnOffsetCommitApi,
      async ({ request }) => {
        if (committed.length === 0) return 'pass'
        refused.resolve()
        // An empty commit waits for all earlier commits to finish.
        await consumer.commit([])
        return answerAll(request, ErrorCode.GROUP_AUTHORIZATION_FAILED)
      },
      2,
    )
    const committed = coordinateTransactions(cluster)
    const running = consumer.runInTransactions(client.producer(PRODUCER), () => undefined)
    await expect.poll(() => group.committed.size).toBe(1)
    isNew = true
    group.assign([0, 1])
    await expect.poll(() => cluster.count(OffsetCommitApi)).toBe(2)
    cluster.write(TOPIC, 0, 'a')
    await expect.poll(() => committed).toEqual([['0@1', '1@0']])
    cluster.write(TOPIC, 1, 'b')
    await expect(running).rejects.toMatchObject({ code: ErrorCode.GROUP_AUTHORIZATION_FAILED })
    expect(group.committed.get(`${TOPIC}/1`)).not.toBe(1)
  })

  it('does not take its offset into a topic that is created again meanwhile', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old 0', 'old 1', 'old 2')
    const group = ScriptedGroup.on(cluster)
    group.committed.set(`${TOPIC}/0`, 2)
    coordinateTransactions(cluster)
    const client = cluster.client()
    const consumer = client.consumer(MEMBER)
    const looksUp = Promise.withResolvers<void>()
    cluster.script(ListOffsetsApi, async () => {
      looksUp.resolve()
      await group.heartbeats(5)
      return 'pass' as const
    })
    const seen: unknown[] = []
    await consumer.runInTransactions(client.producer(PRODUCER), async ([first]) => {
      if (seen.push(first?.value) > 1) return void consumer.close()
      cluster.topic(TOPIC)
      cluster.write(TOPIC, 0, 'new 0', 'new 1', 'new 2')
      await looksUp.promise
      throw new TimeoutError('a temporary error')
    })
    expect(seen).toEqual(['old 2', 'new 0'])
  })

  it("keeps the start offset of a group with 'latest', so that its records are redelivered after a restart", async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old')
    const group = ScriptedGroup.on(cluster)
    coordinateTransactions(cluster)
    const client = cluster.client()
    const consumer = client.consumer({ ...MEMBER, from: 'latest' })
    const running = consumer.runInTransactions(client.producer(PRODUCER), () =>
      Promise.reject(new Error('no database')),
    )
    await expect.poll(() => consumer.lag()).toHaveLength(1)
    cluster.write(TOPIC, 0, 'new')
    await expect(running).rejects.toThrow('no database')
    expect(group.committed.get(`${TOPIC}/0`)).toBe(1)
  })
})

describe('a seek past the first batch of a transaction', () => {
  it.each([
    ['is undone when the commit fails', 'commit', ['a', 'a']],
    ['is undone when a send fails', 'send', ['a', 'a']],
    ['does not let the transaction commit after the partition is lost', 'member', ['a', 'a']],
    ['skips the batch when the handler throws an error of its own', 'handler', ['a', 'c']],
  ])('%s', async (_, failing, expected) => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.topic('invoices')
    cluster.write(TOPIC, 0, 'a', 'b', 'c')
    const group = ScriptedGroup.on(cluster)
    if (failing === 'commit')
      cluster.script(TxnOffsetCommitApi, ({ request }) => answerAll(request, ErrorCode.ILLEGAL_GENERATION))
    if (failing === 'send') cluster.script(ProduceApi, refusing(ErrorCode.TRANSACTION_ABORTABLE))
    const committed = coordinateTransactions(cluster)
    let nowMs = 0
    const client = cluster.client({}, { now: () => performance.now() + nowMs })
    const consumer = client.consumer(MEMBER)
    const seen: unknown[] = []
    await consumer.runInTransactions(client.producer(PRODUCER), async ([first], transaction, { signal }) => {
      if (seen.push(first?.value) > 1) {
        void consumer.close()
        return
      }
      // Advance the clock, so that no other batch joins this transaction.
      nowMs += 100
      await consumer.seek({ topic: TOPIC, partition: 0 }, { offset: 2 })
      await transaction.send({ topic: 'invoices', value: 'a' })
      if (failing === 'handler') throw new TimeoutError('a temporary error')
      if (failing !== 'member') return
      group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
      await new Promise((resolve) => signal.addEventListener('abort', resolve))
    })
    expect(seen).toEqual(expected)
    expect(committed).toHaveLength(1)
  })
})

it('stops asking for the outcome of a commit at the deadline of the close', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  cluster.write(TOPIC, 0, 'a')
  ScriptedGroup.on(cluster)
  const [requested, released] = [Promise.withResolvers<void>(), Promise.withResolvers<'close'>()]
  cluster.script(EndTxnApi, () => {
    cluster.time.skip(3_000)
    return 'close'
  })
  cluster.script(EndTxnApi, () => {
    requested.resolve()
    return released.promise
  })
  coordinateTransactions(cluster)
  const client = cluster.client({ retryTimeoutMs: 2_000, requestTimeoutMs: 30_000 })
  const consumer = client.consumer(MEMBER)
  const producer = client.producer({ ...PRODUCER, transactionTimeoutMs: 2_000 })
  const running = consumer.runInTransactions(producer, () => undefined).catch((error: unknown) => error)
  await requested.promise
  await consumer.close({ timeoutMs: 0 })
  const outcome = await Promise.race([running, nextTurn('still running')])
  released.resolve('close')
  expect(outcome).toMatchObject({ maybeCommitted: true })
})

it.each([
  ['may have committed', new TimeoutError('no answer'), { maybeCommitted: true, retriable: false }],
  ['is fenced and may have committed', new KafkaError(ErrorCode.PRODUCER_FENCED, 'audit'), { maybeCommitted: true }],
  ['is fenced', new KafkaError(ErrorCode.PRODUCER_FENCED, 'audit'), {}],
])('stops when the handler fails because another producer %s', async (_, error, flags) => {
  await using cluster = await FakeCluster.with(TOPIC)
  cluster.write(TOPIC, 0, 'a')
  ScriptedGroup.on(cluster)
  const committed = coordinateTransactions(cluster)
  const client = cluster.client()
  const consumer = client.consumer(MEMBER)
  const running = consumer.runInTransactions(client.producer(PRODUCER), (_records, _transaction, { attempt }) => {
    if (attempt === 1) throw Object.assign(error, flags)
    void consumer.close()
  })
  await expect(running).rejects.toBe(error)
  expect(committed).toEqual([])
})

it('stops when another producer may have committed, even if the partition was lost meanwhile', async () => {
  await using cluster = await FakeCluster.with(TOPIC)
  cluster.write(TOPIC, 0, 'a')
  const group = ScriptedGroup.on(cluster)
  coordinateTransactions(cluster)
  const client = cluster.client()
  const consumer = client.consumer(MEMBER)
  const error = Object.assign(new TimeoutError('no answer'), { maybeCommitted: true, retriable: false })
  let calls = 0
  const running = consumer.runInTransactions(client.producer(PRODUCER), async (_records, _transaction, { signal }) => {
    if (++calls > 1) return void consumer.close()
    group.refusal = ErrorCode.UNKNOWN_MEMBER_ID
    await expect.poll(() => signal.aborted).toBe(true)
    throw error
  })
  await expect(running).rejects.toBe(error)
})
