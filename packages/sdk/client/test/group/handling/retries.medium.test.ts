import { ErrorCode } from '@millrace/base'
import { ProduceApi } from '@millrace/protocol'
import { encodeBatch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { type ConsumedRecord, json, NonRetriableError, text } from '../../../src/index.ts'
import { recordsOf, refusing } from '../../fake-answers.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { ScriptedGroup } from '../scripted-group.ts'

const TOPIC = 'orders'
const DEAD = 'orders.dead'
const SOON = { delayMs: 5, maxDelayMs: 10 }
/** A retry delay longer than any test. */
const LONG = { delayMs: 600_000, maxDelayMs: 600_000 }

interface Scene extends AsyncDisposable {
  readonly cluster: FakeCluster
  readonly group: ScriptedGroup
}

async function scene(partitions = 1): Promise<Scene> {
  const cluster = await FakeCluster.start()
  cluster.topic(TOPIC, partitions)
  cluster.topic(DEAD)
  return { cluster, group: ScriptedGroup.on(cluster), [Symbol.asyncDispose]: () => cluster[Symbol.asyncDispose]() }
}

/** Appends records whose key is the first letter of the value, such as `a` for `a1`. */
function fill(cluster: FakeCluster, values: readonly string[], partition = 0): void {
  const records = values.map((value) => ({
    timestamp: 7,
    key: Buffer.from(value.slice(0, 1)),
    value: Buffer.from(value),
  }))
  cluster.append(TOPIC, partition, encodeBatch(records, {}))
}

const options = { group: 'billing', topics: [TOPIC], commitIntervalMs: 10, value: text }

function deadHeaders(cluster: FakeCluster): Record<string, string> {
  const [batch] = cluster.partition(DEAD, 0).batches
  const [record] = recordsOf(batch as Buffer)
  return Object.fromEntries((record?.headers ?? []).map(({ key, value }) => [key, Buffer.from(value ?? []).toString()]))
}

describe('a record whose handler fails', () => {
  it('leaves memory to other partitions, also when all keys of several partitions fail', async () => {
    await using at = await scene(3)
    const values = Array.from('abcdefgh', (key) => key.padEnd(200))
    for (const partition of [0, 1]) fill(at.cluster, values, partition)
    const failed = new Set<number>()
    const consumer = at.cluster.client().consumer({ ...options, prefetchBytes: 2_000, maxWaitMs: 20 })
    const retry = { attempts: 2, ...LONG }
    const running = consumer.run({ concurrency: 20, orderBy: 'key', retry }, ({ partition }) => {
      if (partition === 2) return
      failed.add(partition)
      throw new Error('the database is away')
    })
    await expect.poll(() => failed.size).toBe(2)
    fill(at.cluster, ['z1'], 2)
    await expect.poll(() => at.group.committed.get(`${TOPIC}/2`)).toBe(1)
    await consumer.close()
    await running
  })

  it('is handled again before those that follow it, and counts once it succeeds', async () => {
    await using at = await scene()
    fill(at.cluster, ['a1', 'a2', 'a3'])
    const seen: (string | null)[] = []
    const consumer = at.cluster.client().consumer(options)
    await consumer.run({ retry: { attempts: 4, ...SOON } }, ({ value }) => {
      seen.push(value)
      if (value === 'a2' && seen.length < 5) throw new Error('the database is away')
      if (value === 'a3') void consumer.close()
    })
    expect(seen).toEqual(['a1', 'a2', 'a2', 'a2', 'a2', 'a3'])
    expect(at.group.committed.get(`${TOPIC}/0`)).toBe(3)
  })

  it('receives the number of the attempt', async () => {
    await using at = await scene()
    fill(at.cluster, ['a1', 'a2'])
    const attempts: unknown[] = []
    const consumer = at.cluster.client().consumer(options)
    await consumer.run({ retry: { attempts: 3, ...SOON } }, ({ value }, { attempt, signal }) => {
      attempts.push([value, attempt, signal.aborted])
      if (value === 'a2') void consumer.close()
      else if (attempt < 3) throw new Error('the database is away')
    })
    expect(attempts).toEqual([
      ['a1', 1, false],
      ['a1', 2, false],
      ['a1', 3, false],
      ['a2', 1, false],
    ])
  })

  it('holds up neither other partitions nor, with orderBy: key, other keys', async () => {
    for (const orderBy of ['partition', 'key'] as const) {
      await using at = await scene(2)
      fill(at.cluster, ['a1', orderBy === 'key' ? 'b1' : 'a2'])
      fill(at.cluster, ['c1', 'c2'], 1)
      const seen: (string | null)[] = []
      const consumer = at.cluster.client().consumer(options)
      const running = consumer.run({ orderBy, retry: LONG }, ({ value }) => {
        if (value === 'a1') throw new Error('no such customer')
        seen.push(value)
      })
      await expect.poll(() => new Set(seen)).toEqual(new Set(orderBy === 'key' ? ['b1', 'c1', 'c2'] : ['c1', 'c2']))
      fill(at.cluster, ['c3'], 1)
      await expect.poll(() => seen).toContain('c3')
      // Closing does not wait for the retry, and leaves the record uncommitted.
      await consumer.close()
      await running
      expect(at.group.committed.get(`${TOPIC}/0`) ?? 0).toBe(0)
      expect(at.group.committed.get(`${TOPIC}/1`)).toBe(3)
    }
  })

  it('ends the consumer after the last attempt when there is no dead-letter topic', async () => {
    await using at = await scene()
    fill(at.cluster, ['a1', 'a2'])
    let attempts = 0
    const running = at.cluster
      .client()
      .consumer(options)
      .run({ retry: { attempts: 3, ...SOON } }, ({ value }) => {
        if (value === 'a2') throw new Error(`attempt ${++attempts}`)
      })
    await expect(running).rejects.toThrow('attempt 3')
    expect(at.group.committed.get(`${TOPIC}/0`)).toBe(1)
  })

  it('goes to another member without delay when its partition does', async () => {
    await using at = await scene(2)
    fill(at.cluster, ['a1', 'a2'])
    const consumer = at.cluster.client().consumer({ ...options, maxWaitMs: 20 })
    let failures = 0
    const running = consumer.run({ retry: LONG }, () => {
      failures++
      throw new Error('no such customer')
    })
    await expect.poll(() => failures).toBe(1)
    at.group.assign([1])
    await expect.poll(() => consumer.assignment).toEqual([{ topic: TOPIC, partition: 1 }])
    // The record is redelivered as soon as its partition is assigned again, although the retry delay has not elapsed.
    at.group.assign([0, 1])
    await expect.poll(() => failures).toBe(2)
    await consumer.seek({ topic: TOPIC, partition: 0 }, { offset: 1 })
    await expect.poll(() => failures).toBe(3)
    await consumer.close()
    await running
  })
})

describe('a dead-letter topic', () => {
  it('receives the original record and the error before the record counts as handled', async () => {
    await using at = await scene()
    const value = Buffer.from('{"id":1}')
    const headers = [
      { key: 'trace', value: Buffer.from('t') },
      { key: '__connect.errors.topic', value: Buffer.from('an earlier one') },
    ]
    at.cluster.append(TOPIC, 0, encodeBatch([{ timestamp: 7, key: Buffer.from('k'), value, headers }], {}))
    let committed = -1
    at.cluster.script(ProduceApi, () => {
      committed = at.group.committed.get(`${TOPIC}/0`) ?? 0
      return 'pass'
    })
    const consumer = at.cluster.client().consumer({ ...options, value: json<{ id: number }>() })
    const running = consumer.run({ retry: { attempts: 2, ...SOON }, deadLetter: DEAD }, () => {
      throw new RangeError('no such customer')
    })
    await expect.poll(() => at.group.committed.get(`${TOPIC}/0`)).toBe(1)
    await consumer.close()
    await running
    expect(committed).toBe(0)
    expect(at.cluster.values(DEAD)).toEqual(['{"id":1}'])
    expect(deadHeaders(at.cluster)).toEqual({
      trace: 't',
      '__connect.errors.topic': TOPIC,
      '__connect.errors.partition': '0',
      '__connect.errors.offset': '0',
      '__connect.errors.timestamp': '7',
      '__connect.errors.consumer.group': 'billing',
      '__connect.errors.attempts': '2',
      '__connect.errors.exception.class.name': 'RangeError',
      '__connect.errors.exception.message': 'no such customer',
      '__connect.errors.exception.stacktrace': expect.stringContaining('RangeError: no such customer\n'),
    })
  })

  it('immediately receives non-retriable and undecodable records', async () => {
    await using at = await scene()
    fill(at.cluster, ['{"id":1}', 'no JSON', '{"id":2}'])
    const consumer = at.cluster.client().consumer({ ...options, value: json<{ id: number }>() })
    let handled = 0
    await consumer.run({ retry: LONG, deadLetter: DEAD }, ({ value }) => {
      handled++
      if (value?.id === 1) throw new NonRetriableError('no such customer')
      void consumer.close()
    })
    expect(handled).toBe(2)
    expect(at.cluster.values(DEAD)).toEqual(['{"id":1}', 'no JSON'])
  })

  it.each(['ends', 'outlasts the assignment'])('does not stop the consumer in an outage that %s', async (end) => {
    await using at = await scene()
    fill(at.cluster, ['a1'])
    at.cluster.script(ProduceApi, refusing(ErrorCode.UNKNOWN_SERVER_ERROR), end === 'ends' ? 1 : 1_000)
    const consumer = at.cluster.client().consumer(options)
    const running = consumer.run({ deadLetter: DEAD }, () => Promise.reject(new Error('no such customer')))
    await expect.poll(() => at.cluster.count(ProduceApi), { timeout: 10_000 }).toBeGreaterThan(1)
    at.group.assign([])
    await expect.poll(() => consumer.assignment).toEqual([])
    await Promise.all([consumer.close(), running])
    expect(at.cluster.values(DEAD)).toEqual(end === 'ends' ? ['a1'] : [])
    expect(at.group.committed.get(`${TOPIC}/0`) ?? 0).toBe(end === 'ends' ? 1 : 0)
  })

  it('that cannot be written stops the consumer, and the record is redelivered', async () => {
    await using at = await scene()
    fill(at.cluster, ['a1'])
    at.cluster.script(ProduceApi, refusing(ErrorCode.TOPIC_AUTHORIZATION_FAILED))
    const failing = (): never => {
      throw new Error('no such customer')
    }
    const running = at.cluster.client().consumer(options).run({ deadLetter: DEAD }, failing)
    await expect(running).rejects.toMatchObject({ codeName: 'TOPIC_AUTHORIZATION_FAILED' })
    expect(at.group.committed.get(`${TOPIC}/0`) ?? 0).toBe(0)
    const again: ConsumedRecord<Uint8Array, string>[] = []
    for await (const record of at.cluster.client().consumer(options)) if (again.push(record) === 1) break
    expect(again.map(({ value }) => value)).toEqual(['a1'])
  })
})

describe('a handler that changes its record', () => {
  function spoil(record: ConsumedRecord, seen: string[]): never {
    seen.push(`${Buffer.from(record.key ?? []).toString()}=${Buffer.from(record.value ?? []).toString()}`)
    record.value?.fill(0)
    Object.assign(record, { key: null })
    throw new Error('no database')
  }

  it('changes neither its retry nor its dead letter', async () => {
    await using stage = await scene()
    fill(stage.cluster, ['a1'])
    const client = stage.cluster.client()
    const consumer = client.consumer({ group: 'billing', topics: [TOPIC] })
    const seen: string[] = []
    const running = consumer.run({ retry: { attempts: 2, ...SOON }, deadLetter: DEAD }, (record) => spoil(record, seen))
    for await (const { key, value } of client.consumer({ assign: [{ topic: DEAD, to: 1 }], key: text, value: text }))
      seen.push(`${key}=${value}`)
    await Promise.all([consumer.close(), running])
    expect(seen).toEqual(['a=a1', 'a=a1', 'a=a1'])
  })

  it('does not change the retry of its batch', async () => {
    await using stage = await scene()
    fill(stage.cluster, ['a1', 'b1'])
    const consumer = stage.cluster.client().consumer({ group: 'billing', topics: [TOPIC], maxWaitMs: 20 })
    const seen: string[] = []
    const retry = { attempts: 2, ...SOON }
    const running = consumer.runBatches({ retry }, ({ records }) => spoil(records[1] as ConsumedRecord, seen))
    await expect(running).rejects.toThrow('no database')
    expect(seen).toEqual(['b=b1', 'b=b1'])
  })
})

it.each([[['b1']], [['b1', 'c1']], [['a1', 'c1']]])(
  'nothing is lost when the handlers of %j seek to their records',
  async (values) => {
    await using stage = await scene()
    const all = ['a1', 'a2', 'a3', 'b1', 'b2', 'c1']
    fill(stage.cluster, all)
    const options = { group: 'billing', topics: [TOPIC], value: text, commitIntervalMs: 10, maxWaitMs: 20 }
    const consumer = stage.cluster.client().consumer(options)
    const failing = new Set<unknown>(values)
    const handled = new Set<unknown>()
    const running = consumer.run({ concurrency: 10, orderBy: 'key' }, async ({ topic, partition, offset, value }) => {
      await Promise.resolve()
      if (failing.delete(value)) await consumer.seek({ topic, partition }, { offset })
      else handled.add(value)
    })
    await expect.poll(() => stage.group.committed.get(`${TOPIC}/0`)).toBe(all.length)
    await Promise.all([consumer.close(), running])
    expect(handled).toEqual(new Set(all))
  },
)

it('a retrying key blocks its partition only when its own records fill the memory, which the metrics show', async () => {
  await using stage = await scene()
  fill(stage.cluster, ['a1'])
  for (let at = 0; at < 120; at++)
    fill(
      stage.cluster,
      Array.from({ length: 100 }, () => 'b1'),
    )
  const client = stage.cluster.client()
  const consumer = client.consumer({ group: 'billing', topics: [TOPIC], value: text, prefetchBytes: 200_000 })
  const running = consumer.run({ orderBy: 'key', retry: LONG }, ({ value }) => {
    if (value === 'a1') throw new Error('the account is locked')
  })
  await expect.poll(() => client.metrics()).toMatchObject({ recordsHandled: 12_000, blockedPartitions: 0 })
  expect(client.metrics().prefetchedBytes).toBeLessThan(100)
  fill(
    stage.cluster,
    Array.from({ length: 200 }, () => 'a2'),
  )
  await expect.poll(() => client.metrics().blockedPartitions).toBe(1)
  expect(client.metrics().prefetchedBytes).toBeGreaterThan(1_000)
  await Promise.all([consumer.close(), running])
  expect(client.metrics()).toMatchObject({ prefetchedBytes: 0, blockedPartitions: 0 })
})

describe('a seek past a stuck record with key order', () => {
  const PARTITION = { topic: TOPIC, partition: 0 }

  it.each([
    ['waits for a retry', 1],
    ['waits for a retry', 3],
    ['hangs', 1],
    ['has paused and sought to itself', 1],
  ])('skips one that %s, with offset %i', async (how, target) => {
    await using stage = await scene()
    fill(stage.cluster, ['a1', 'b1', target === 3 ? 'a2' : 'b2', 'c1'])
    const consumer = stage.cluster.client().consumer({ ...options, maxWaitMs: 20 })
    const hanging = Promise.withResolvers<void>()
    const seen = new Set<unknown>()
    const running = consumer.run({ concurrency: 10, orderBy: 'key', retry: LONG }, async ({ offset, value }) => {
      await Promise.resolve(seen.add(value))
      if (!value?.startsWith('a')) return
      if (how === 'waits for a retry') throw new Error('the account is locked')
      if (how === 'hangs') return hanging.promise
      consumer.pause(PARTITION)
      await consumer.seek(PARTITION, { offset })
    })
    await expect.poll(() => seen.has('a1')).toBe(true)
    await consumer.seek(PARTITION, { offset: target })
    consumer.resume(PARTITION)
    try {
      await expect.poll(() => stage.group.committed.get(`${TOPIC}/0`)).toBe(4)
    } finally {
      hanging.resolve()
    }
    await Promise.all([consumer.close(), running])
  })

  it('works from its own handler while the next record is running', async () => {
    await using stage = await scene()
    fill(stage.cluster, ['a1', 'b1', 'c1'])
    const consumer = stage.cluster.client().consumer({ ...options, maxWaitMs: 20 })
    const slow = Promise.withResolvers<void>()
    const retry = { attempts: Number.POSITIVE_INFINITY, ...SOON }
    const running = consumer.run({ concurrency: 10, orderBy: 'key', retry }, async ({ offset }) => {
      if (offset > 0) return slow.promise
      await Promise.resolve()
      await consumer.seek(PARTITION, { offset: offset + 1 })
      throw new Error('the account is locked')
    })
    try {
      await expect.poll(() => stage.group.committed.get(`${TOPIC}/0`)).toBe(1)
    } finally {
      slow.resolve()
    }
    await expect.poll(() => stage.group.committed.get(`${TOPIC}/0`)).toBe(3)
    await Promise.all([consumer.close(), running])
  })
})
