import { setTimeout as sleep } from 'node:timers/promises'
import { type ConsumedRecord, type GroupConsumerOptions, json, text } from '@millrace/client'
import { describe, expect, test } from 'vitest'
import type { TestCluster } from '../../../../node/testing/src/index.ts'
import { connectTarget } from './target.ts'
import { quickClient } from '../../../../node/testing/test/quick-groups.ts'

const { connection, client, cluster, newName, newTopic: newEmptyTopic } = await connectTarget()
const utf8 = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString()

async function newTopic(partitions: number, records = 0): Promise<string> {
  const name = await newEmptyTopic(partitions)
  await produce(name, 0, records)
  return name
}

/** Produces a range of numbers, each keyed by its value modulo ten. */
async function produce(topic: string, from: number, to: number): Promise<void> {
  const numbers = Array.from({ length: to - from }, (_, at) => from + at)
  if (to > from)
    await client.producer().sendAll(numbers.map((number) => ({ topic, key: `${number % 10}`, value: `${number}` })))
}

/** Consumes `count` records, closes the consumer, and returns the values as numbers. */
async function take(options: GroupConsumerOptions, count: number): Promise<number[]> {
  const consumer = client.consumer(options)
  const numbers: number[] = []
  for await (const record of consumer) {
    if (numbers.length === count) break
    numbers.push(Number(utf8(record.value)))
    // Close instead of breaking, because a `break` would leave the current record unhandled.
    if (numbers.length === count) void consumer.close()
  }
  return numbers
}

const upTo = (end: number, from = 0): number[] => Array.from({ length: end - from }, (_, at) => from + at)
const sorted = (numbers: readonly number[]): number[] => numbers.toSorted((a, b) => a - b)

describe.each(['consumer', 'classic'] as const)('a group with the %s protocol', (protocol) => {
  test('resumes where it left off after all members have left', async () => {
    const topic = await newTopic(3, 300)
    const options = { group: `${topic}-group`, topics: [topic], protocol }
    const first = await take(options, 120)
    const second = await take(options, 180)
    expect(sorted([...first, ...second])).toEqual(upTo(300))
  })

  test('shares the partitions of its topics, and hands each record to one member', async () => {
    const topic = await newTopic(6)
    const options = { group: `${topic}-group`, topics: [topic], protocol }
    const consumers = [1, 2, 3].map(() => client.consumer(options))
    const numbers: number[] = []
    const reading = consumers.map(async (consumer) => {
      for await (const { value } of consumer) numbers.push(Number(utf8(value)))
    })
    await expect.poll(() => consumers.map(({ assignment }) => assignment.length)).toEqual([2, 2, 2])
    await produce(topic, 0, 600)
    await expect.poll(() => numbers.length).toBeGreaterThanOrEqual(600)
    await consumers[0]?.close()
    await expect.poll(() => consumers.slice(1).map(({ assignment }) => assignment.length)).toEqual([3, 3])
    await produce(topic, 600, 900)
    await expect.poll(() => numbers.length).toBeGreaterThanOrEqual(900)
    await Promise.all(consumers.map((consumer) => consumer.close()))
    await Promise.all(reading)
    expect(sorted(numbers)).toEqual(upTo(900))
  })

  test('finds a topic that is created later, even if nothing else in its client requests it', async () => {
    const topic = newName()
    await using own = quickClient(connection)
    const consumer = own.consumer({ group: topic, topics: [topic], protocol })
    const records = consumer[Symbol.asyncIterator]()
    const reading = records.next()
    await expect.poll(async () => (await client.admin.groups.describe([topic]))[0]?.members).toHaveLength(1)
    await client.admin.createTopic({ name: topic, partitions: 1 })
    await produce(topic, 7, 8)
    expect(utf8((await reading).value?.value ?? null)).toBe('7')
    await records.return?.()
    await client.admin.deleteTopic(topic)
  })

  test('finds new partitions of a topic that only some of its members read', async () => {
    const topics = [await newTopic(1), await newTopic(1)]
    const group = `${topics[0]}-group`
    const consumers = topics.map((topic) => client.consumer({ group, topics: [topic], protocol }))
    const running: Promise<void>[] = []
    for (const consumer of consumers) {
      running.push(consumer.run(() => undefined))
      await expect.poll(() => consumer.assignment).toHaveLength(1)
    }
    await client.admin.createPartitions(topics[1] as string, 2)
    await expect.poll(() => consumers.map(({ assignment }) => assignment.length)).toEqual([1, 2])
    await Promise.all(consumers.map((consumer) => consumer.close()))
    await Promise.all(running)
  })

  test('finds new partitions after the restart of a static member', async () => {
    const topic = await newTopic(1)
    const options = { group: `${topic}-group`, topics: [topic], protocol, instanceId: 'one' }
    for (const partitions of [1, 2]) {
      const consumer = client.consumer(options)
      const running = consumer.run(() => undefined)
      await expect.poll(() => consumer.assignment).toHaveLength(1)
      if (partitions === 2) await client.admin.createPartitions(topic, partitions)
      await expect.poll(() => consumer.assignment).toHaveLength(partitions)
      await consumer.close()
      await running
    }
  })

  test('gives a partition up only after its record is handled and committed', async () => {
    const topic = await newTopic(2, 40)
    const options = { group: `${topic}-group`, topics: [topic], protocol }
    const handled: number[] = []
    const handler = async ({ value }: ConsumedRecord): Promise<void> => {
      await sleep(20)
      handled.push(Number(utf8(value)))
    }
    const first = client.consumer(options)
    const running = [first.run({ concurrency: 4, orderBy: 'key' }, handler)]
    await expect.poll(() => handled.length).toBeGreaterThan(3)
    const second = client.consumer(options)
    running.push(second.run(handler))
    await expect.poll(() => handled.length).toBeGreaterThanOrEqual(40)
    await Promise.all([first.close(), second.close()])
    await Promise.all(running)
    expect(sorted(handled)).toEqual(upTo(40))
  })

  test('reads a newly created topic that matches its pattern', async () => {
    const prefix = newName()
    const numbers: number[] = []
    const consumer = client.consumer({ group: prefix, topics: [new RegExp(`${prefix}-[ab]`)], protocol })
    const running = consumer.run(({ value }) => numbers.push(Number(utf8(value))))
    for (const name of [`${prefix}-a`, `${prefix}-c`]) {
      await client.admin.createTopic({ name, partitions: 1 })
      await produce(name, 0, 5)
    }
    await expect.poll(() => numbers).toEqual(upTo(5))
    await consumer.close()
    await running
  })
})

describe('a consumer in a group', () => {
  test('redelivers the record at which the program failed, but no earlier one', async () => {
    const topic = await newTopic(1, 10)
    const options = { group: `${topic}-group`, topics: [topic] }
    const failing = client.consumer(options).run(({ offset }) => {
      if (offset === 4) throw new Error('no such customer')
    })
    await expect(failing).rejects.toThrow('no such customer')
    expect(await take(options, 6)).toEqual(upTo(10, 4))
  })

  test('gives everything up and gets a range of partitions when another member joins, with the range assignor', async () => {
    const topic = await newTopic(4, 40)
    const options = { group: `${topic}-group`, topics: [topic], protocol: 'classic', assignor: 'range' } as const
    const numbers: number[] = []
    const handler = ({ value }: ConsumedRecord): unknown => numbers.push(Number(utf8(value)))
    const first = client.consumer(options)
    const running = [first.run(handler)]
    await expect.poll(() => numbers.length).toBe(40)
    const second = client.consumer(options)
    running.push(second.run(handler))
    const ranges = (): number[][] =>
      [first, second]
        .map(({ assignment }) => assignment.map(({ partition }) => partition))
        .toSorted(([a = 0], [b = 0]) => a - b)
    await expect.poll(ranges).toEqual([
      [0, 1],
      [2, 3],
    ])
    await produce(topic, 40, 80)
    await expect.poll(() => numbers.length).toBeGreaterThanOrEqual(80)
    await Promise.all([first.close(), second.close()])
    await Promise.all(running)
    expect(sorted(numbers)).toEqual(upTo(80))
  })

  test('stops with advice when the group rejects it', async () => {
    const topic = await newTopic(1)
    const options = { group: `${topic}-group`, topics: [topic], protocol: 'classic' } as const
    const refused = (more: Partial<GroupConsumerOptions>): Promise<void> =>
      client.consumer({ ...options, ...more }).run(() => undefined)
    await expect(refused({ sessionTimeoutMs: 100 })).rejects.toMatchObject({
      codeName: 'INVALID_SESSION_TIMEOUT',
      fix: expect.stringContaining('group.min.session.timeout.ms'),
    })
    const first = client.consumer(options)
    const running = first.run(() => undefined)
    await expect.poll(() => first.assignment).toHaveLength(1)
    await expect(refused({ assignor: 'range' })).rejects.toMatchObject({
      codeName: 'INCONSISTENT_GROUP_PROTOCOL',
      fix: expect.stringContaining('the same assignor'),
    })
    await first.close()
    await running
  })

  test('keeps the order of each key while others are handled at the same time', async () => {
    const topic = await newTopic(2, 200)
    const byKey = new Map<string, number[]>()
    let active = 0
    let max = 0
    const consumer = client.consumer({ group: `${topic}-group`, topics: [topic] })
    let handled = 0
    await consumer.run({ concurrency: 8, orderBy: 'key' }, async ({ key, value }) => {
      max = Math.max(max, ++active)
      await sleep(Number(utf8(value)) % 3)
      active--
      byKey.set(utf8(key), [...(byKey.get(utf8(key)) ?? []), Number(utf8(value))])
      if (++handled === 200) void consumer.close()
    })
    expect(max).toBe(8)
    for (const numbers of byKey.values()) expect(numbers).toEqual(sorted(numbers))
    expect(sorted([...byKey.values()].flat())).toEqual(upTo(200))
  })

  test('commits only when it is told to with commit: manual', async () => {
    const topic = await newTopic(1, 10)
    const options = { group: `${topic}-group`, topics: [topic], commit: 'manual' as const }
    const consumer = client.consumer(options)
    for await (const { offset } of consumer) {
      if (offset === 3) await consumer.commit()
      if (offset === 7) break
    }
    expect(await take(options, 6)).toEqual(upTo(10, 4))
  })

  test('commits the metadata that the program gives with an offset', async () => {
    const topic = await newTopic(1, 2)
    const group = `${topic}-group`
    const consumer = client.consumer({ group, topics: [topic], commit: 'manual' })
    const committed = async (): Promise<unknown> => (await client.admin.groups.offsets(group))[0]
    for await (const { partition, offset } of consumer) {
      // The second commit changes nothing but the metadata.
      const topicPartition = { topic, partition, offset: 1 }
      await consumer.commit([{ ...topicPartition, metadata: `read ${offset}` }])
      expect(await committed()).toMatchObject({ ...topicPartition, metadata: `read ${offset}` })
      if (offset === 1) break
    }
  })

  test('delivers decoded values, and reports undecodable ones separately', async () => {
    const topic = await newTopic(1)
    const values = ['{"id":1}', 'no JSON', '{"id":2}', null]
    await client.producer().sendAll(values.map((value) => ({ topic, key: 'k', value })))
    const undecodable: string[] = []
    const options = {
      group: `${topic}-group`,
      topics: [topic],
      key: text,
      value: json<{ readonly id: number }>(),
      onUndecodable: ({ value }: ConsumedRecord) => undecodable.push(utf8(value)),
    }
    const orders: (number | null)[] = []
    for await (const { key, value } of client.consumer(options)) {
      expect(key).toBe('k')
      orders.push(value === null ? null : value.id)
      if (value === null) break
    }
    expect(orders).toEqual([1, 2, null])
    expect(undecodable).toEqual(['no JSON'])
    const batches: unknown[] = []
    for await (const batch of client.consumer({ ...options, group: `${topic}-batches` }).batches()) {
      if (batches.push(batch.map(({ value }) => value?.id)) === 2) break
    }
    expect(batches).toEqual([[1], [2, undefined]])
    const { onUndecodable: _, ...strict } = { ...options, group: `${topic}-strict` }
    const read: number[] = []
    const reading = client.consumer(strict).run(({ value }) => read.push(value?.id ?? 0))
    await expect(reading).rejects.toThrow(`topic ${topic} partition 0 offset 1: the value cannot be decoded`)
    expect(read).toEqual([1])
  })

  test('pauses a partition, seeks, and refuses both for one that it does not have', async () => {
    const topic = await newTopic(2)
    const producer = client.producer()
    await producer.sendAll(upTo(20).map((number) => ({ topic, partition: number % 2, value: `${number}` })))
    const consumer = client.consumer({ group: `${topic}-group`, topics: [topic] })
    const odd: number[] = []
    const even: number[] = []
    for await (const { partition, value } of consumer) {
      ;(partition === 1 ? odd : even).push(Number(utf8(value)))
      if (odd.length === 1 && even.length < 10) consumer.pause({ topic, partition: 1 })
      if (even.length === 10 && odd.length < 10) consumer.resume({ topic, partition: 1 })
      if (even.length === 10 && odd.length === 10) await consumer.seek({ topic, partition: 0 }, { offset: 8 })
      if (even.length === 12) break
    }
    expect(odd).toEqual(upTo(20).filter((number) => number % 2 === 1))
    expect(even.slice(10)).toEqual([16, 18])
    const other = client.consumer({ group: `${topic}-group`, topics: [topic] })
    expect(() => other.pause({ topic, partition: 5 })).toThrow('it is not assigned to this consumer')
  })

  test.skipIf(cluster === null)('stays in the group when its coordinator dies', async () => {
    const nodes = cluster as TestCluster
    const topic = await newTopic(2, 50)
    const options = { group: `${topic}-group`, topics: [topic] }
    const numbers: number[] = []
    const consumer = client.consumer(options)
    const running = consumer.run(({ value }) => numbers.push(Number(utf8(value))))
    await expect.poll(() => numbers.length).toBe(50)
    const [group] = await client.admin.groups.describe([options.group])
    const coordinator = group?.coordinator.id as number
    nodes.kill(coordinator)
    await produce(topic, 50, 100)
    await expect.poll(() => new Set(numbers).size).toBe(100)
    await nodes.start(coordinator)
    await consumer.close()
    await running
    expect(await client.admin.groups.offsets(options.group)).toHaveLength(2)
  })
})
