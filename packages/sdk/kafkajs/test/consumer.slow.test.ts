import { setTimeout as sleep } from 'node:timers/promises'
import { createClient } from '@millrace/client'
import { createTestCluster } from '@millrace/testing'
import original from 'kafkajs'
import { afterAll, describe, expect, test, vi } from 'vitest'
import {
  AssignerProtocol,
  type Consumer,
  type ConsumerConfig,
  type EachBatchPayload,
  Kafka,
  logLevel,
  type PartitionAssigner,
  PartitionAssigners,
} from '../src/index.ts'

const cluster = await createTestCluster({
  properties: {
    'group.initial.rebalance.delay.ms': '0',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
  },
})
const client = createClient(cluster.connection)
const producer = client.producer()
const connection = { brokers: [...cluster.connection.bootstrap], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 }
const consumers: Pick<Consumer, 'disconnect'>[] = []
let topics = 0

afterAll(async () => {
  await Promise.all(consumers.map((consumer) => consumer.disconnect()))
  await client.close()
  await cluster.close()
})

const eventually = (check: () => unknown): Promise<unknown> => vi.waitFor(check, { timeout: 50_000, interval: 20 })

async function newTopic(length: number, partitions = 1): Promise<string> {
  const topic = `topic-${topics++}`
  await client.admin.createTopics([{ name: topic, partitions }])
  for (let partition = 0; partition < partitions; partition++)
    await producer.sendAll(Array.from({ length }, () => ({ topic, partition, value: 'x' })))
  return topic
}

/**
 * Creates a subscribed consumer whose group is named after the topic. `seen` collects the offsets passed to
 * `eachMessage`.
 */
async function member(topic: string, config: Partial<ConsumerConfig> = {}) {
  const consumer = new Kafka(connection).consumer({
    groupId: topic,
    heartbeatInterval: 100,
    maxWaitTimeInMs: 200,
    ...config,
  })
  const events: string[] = []
  const seen: number[] = []
  consumers.push(consumer)
  for (const name of ['CONNECT', 'GROUP_JOIN', 'REBALANCING', 'STOP', 'DISCONNECT', 'CRASH'] as const)
    consumer.on(consumer.events[name], () => events.push(name))
  await consumer.subscribe({ topic, fromBeginning: true })
  const eachMessage = async ({ message }: { message: { offset: string } }): Promise<void> =>
    void seen.push(Number(message.offset))
  return { consumer, events, seen, eachMessage }
}

async function committed(group: string): Promise<number[]> {
  return (await client.admin.groups.offsets(group)).map(({ offset }) => offset)
}

// Load the coordinator first, because consumers with few retries would give up waiting for it.
await committed('any')

describe.concurrent('a consumer', { timeout: 60_000 }, () => {
  test('starts each topic where its subscription says, and commits what it has handled or started after', async () => {
    const [topic, other] = [await newTopic(5), await newTopic(7)]
    const { consumer, seen, eachMessage } = await member(topic)
    const commits: unknown[] = []
    consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) => commits.push(payload.topics[0]?.partitions[0]?.offset))
    await consumer.subscribe({ topics: [new RegExp(`${other.slice(2)}$`, 'g')] })
    await consumer.run({ eachMessage, autoCommitThreshold: 2 })
    await eventually(() => expect(commits).toEqual(['2', '4', '5']))
    expect(new Set(await committed(topic))).toEqual(new Set([5, 7]))
    await producer.send({ topic: other, value: 'new' })
    await eventually(() => expect(seen).toEqual([0, 1, 2, 3, 4, 7]))
  })

  test('commits after each batch of a backlog, and is at most one commit behind', async () => {
    const topic = await newTopic(0)
    const timestamps = Array.from({ length: 2_500 }, (_, at) => [1_700_000_000_000 + 7 * at, at][at % 2] as number)
    for (let at = 0; at < timestamps.length; at += 500)
      await producer.sendAll(timestamps.slice(at, at + 500).map((timestamp) => ({ topic, timestamp, value: 'x' })))
    const { consumer } = await member(topic, { maxBytesPerPartition: 1 })
    const [commits, ends, messages]: [number[], number[], unknown[]] = [[], [], []]
    let behind = 0
    consumer.on(consumer.events.COMMIT_OFFSETS, ({ payload }) =>
      commits.push(Number(payload.topics[0]?.partitions[0]?.offset)),
    )
    await consumer.run({
      async eachBatch({ batch }) {
        behind = Math.max(behind, ends.length - commits.length)
        for (const { offset, timestamp, value } of batch.messages) messages.push([offset, timestamp, String(value)])
        ends.push(messages.length)
      },
    })
    await eventually(() => expect(commits.at(-1)).toBe(2_500))
    expect(commits).toEqual(ends)
    expect(behind).toBeLessThanOrEqual(1)
    expect(messages).toEqual(timestamps.map((timestamp, offset) => [String(offset), String(timestamp), 'x']))
  })

  test('a crash lets the batches of other partitions finish, so that none of their messages is skipped', async () => {
    const topic = await newTopic(3, 2)
    const { consumer, events, seen } = await member(topic)
    const [started, failed] = [Promise.withResolvers<() => boolean>(), Promise.withResolvers<void>()]
    await consumer.run({
      partitionsConsumedConcurrently: 2,
      async eachBatch({ batch, isRunning }) {
        if (batch.partition === 0) {
          await started.promise
          setImmediate(failed.resolve)
          throw new TypeError('a bug in the handler')
        }
        started.resolve(isRunning)
        await failed.promise
        for (const { offset } of batch.messages) if (isRunning()) seen.push(Number(offset))
      },
    })
    await eventually(() => expect(events).toContain('CRASH'))
    expect(seen).toEqual([0, 1, 2])
    expect((await started.promise)()).toBe(false)
  })

  test('counts retries per message, restarts when they run out, and stops at a TypeError', async () => {
    const topic = await newTopic(4)
    const { consumer, events, seen, eachMessage } = await member(topic, {
      retry: { retries: 1, initialRetryTime: 200 },
    })
    const crashes: unknown[] = []
    consumer.on(consumer.events.CRASH, ({ payload }) => crashes.push([payload.error.name, payload.restart]))
    await consumer.run({
      async eachMessage(payload) {
        await eachMessage(payload)
        if ([1, 3, 5, 6].includes(seen.length)) throw new Error('transient')
        if (seen.length === 8) throw new TypeError('permanent')
      },
    })
    await eventually(() => expect(crashes).toHaveLength(2))
    expect(crashes).toEqual([
      ['KafkaJSNumberOfRetriesExceeded', true],
      ['KafkaJSNonRetriableError', false],
    ])
    expect(seen).toEqual([0, 0, 1, 1, 2, 2, 2, 3])
    expect(events.join('')).toBe(['CONNECT', 'GROUP_JOIN', 'STOP', 'DISCONNECT', 'CRASH'].join('').repeat(2))
    expect(await committed(topic)).toEqual([3])
  })

  test('keeps pauses and seeks that precede the assignment, and commits the resolved target', async () => {
    const topic = await newTopic(3, 2)
    const { consumer, seen, eachMessage } = await member(topic)
    expect(() => consumer.pause([{ topic }])).toThrow('run must be called first')
    void consumer.run({ eachMessage })
    consumer.pause([{ topic }, { topic, partitions: [0] }])
    consumer.seek({ topic, partition: 0, offset: '-2' })
    for (const offset of ['-1', '2']) consumer.seek({ topic, partition: 1, offset })
    await eventually(async () => expect(await committed(topic)).toEqual([0, 2]))
    expect(consumer.paused()).toEqual([{ topic, partitions: [0, 1] }])
    consumer.resume([{ topic, partitions: [1] }])
    await eventually(async () => expect(await committed(topic)).toEqual([0, 3]))
    expect(seen).toEqual([2])
  })

  test('commits offsets backwards and for other partitions, without moving', async () => {
    const [topic, other] = [await newTopic(3), await newTopic(1)]
    const { consumer, seen, eachMessage } = await member(topic)
    await consumer.run({ eachMessage, autoCommit: false })
    consumer.seek({ topic, partition: 0, offset: '2' })
    await eventually(() => expect(seen).toEqual([2]))
    expect(await committed(topic)).toEqual([])
    for (const offset of ['3', '1'])
      await consumer.commitOffsets([topic, other].map((name) => ({ topic: name, partition: 0, offset })))
    await consumer.stop()
    expect([seen, await committed(topic)]).toEqual([[2], [1, 1]])
  })

  test('delivers unresolved messages again, and skips the marker after the last one', async () => {
    const topic = await newTopic(1)
    const headers = ['a', 'a', '__proto__'].map((key) => ({ key, value: key }))
    await client.producer({ transactionalId: topic }).transaction((tx) => tx.send({ topic, value: null, headers }))
    await eventually(async () => expect((await client.admin.offsets(topic, 0)).latest).toBe(3))
    const { consumer } = await member(topic)
    const batches: unknown[] = []
    await consumer.run({
      eachBatchAutoResolve: false,
      async eachBatch({ batch, resolveOffset }) {
        const [first] = batch.messages
        batches.push([batch.messages.length, batch.lastOffset(), Object.entries(first?.headers ?? {}).join(' ')])
        resolveOffset(first?.offset ?? '')
      },
    })
    await eventually(async () => expect(await committed(topic)).toEqual([3]))
    expect(batches).toEqual([
      [2, '2', ''],
      [1, '2', 'a,a,a __proto__,__proto__'],
    ])
  })

  test('reports the end of a partition that has only an aborted transaction', async () => {
    const topic = await newTopic(0)
    const aborted = client.producer({ transactionalId: topic }).transaction(async (tx) => {
      await tx.send({ topic, value: 'x' })
      throw new Error('abort')
    })
    await expect(aborted).rejects.toThrow('abort')
    const { consumer, seen, eachMessage } = await member(topic)
    const ends: unknown[] = []
    consumer.on(consumer.events.END_BATCH_PROCESS, ({ payload }) => ends.push(payload))
    await consumer.run({ eachMessage })
    await eventually(() => expect(ends.at(-1)).toMatchObject({ batchSize: 0, lastOffset: '1', offsetLag: '0' }))
    expect(seen).toEqual([])
  })

  test('interrupts a long handler for a rebalance, which does not count as a retry', async () => {
    const topic = await newTopic(2)
    const [first, second] = [await member(topic, { retry: { retries: 0 } }), await member(topic)]
    await first.consumer.run({
      async eachMessage(payload) {
        await first.eachMessage(payload)
        while (first.seen.length === 2) await sleep(10).then(payload.heartbeat)
      },
    })
    await eventually(() => expect(first.seen).toEqual([0, 1]))
    await second.consumer.run({ eachMessage: first.eachMessage })
    await eventually(() => expect(first.seen).toEqual([0, 1, 1]))
    await eventually(() => expect(first.events).toEqual(['CONNECT', 'GROUP_JOIN', 'REBALANCING', 'GROUP_JOIN']))
  })

  test('reports a rebalance after its handler, so that a listener can discard what is buffered', async () => {
    const topic = await newTopic(3)
    const [{ consumer, events, seen, eachMessage }, other] = [await member(topic), await member(topic)]
    const stored = new Set<string>()
    const buffer: string[] = []
    consumer.on(consumer.events.REBALANCING, () => buffer.splice(0))
    await consumer.run({
      autoCommit: false,
      async eachMessage(payload) {
        await eachMessage(payload)
        const isRebalancing = () => payload.heartbeat().catch(() => true)
        if (seen.length === 3) await vi.waitUntil(isRebalancing, 50_000)
        buffer.push(payload.message.offset)
        if (payload.message.offset !== '2') return
        for (const offset of buffer.splice(0)) stored.add(offset)
        await consumer.commitOffsets([{ topic, partition: 0, offset: '3' }])
      },
    })
    await eventually(() => expect(seen).toEqual([0, 1, 2]))
    await other.consumer.run()
    await eventually(() => expect(events.slice(2)).toEqual(['REBALANCING', 'GROUP_JOIN']))
    expect([[...stored], await committed(topic)]).toEqual([['0', '1', '2'], [3]])
  })

  test('can await its own stop in a handler, and run again', async () => {
    const topic = await newTopic(3)
    const { consumer, events, seen, eachMessage } = await member(topic, { sessionTimeout: 6_000 })
    await consumer.run({ eachMessage: () => sleep(1).then(() => consumer.stop()) })
    await eventually(() => expect(events).toContain('STOP'))
    await consumer.run({ eachMessage })
    await eventually(() => expect(seen).toEqual([1, 2]))
  })

  test('waits for a slow handler that has started a restart without awaiting it', async () => {
    const topic = await newTopic(2)
    const { consumer, seen, eachMessage } = await member(topic, { sessionTimeout: 6_000 })
    const stopped = Promise.withResolvers<void>()
    await consumer.run({
      async eachMessage(payload) {
        stopped.resolve(consumer.stop())
        for (let beats = 0; beats < 13; beats++) await sleep(500).then(payload.heartbeat)
        await eachMessage(payload)
      },
    })
    await stopped.promise
    expect(seen).toEqual([0])
    await consumer.run({ eachMessage })
    await eventually(() => expect(seen).toEqual([0, 1]))
  })

  test.for(['rejoins', 'stops'])('that was removed from its group %s only after its handler', async (next) => {
    const topic = await newTopic(3, 2)
    const config = { rebalanceTimeout: 2_000 }
    const [slow, other] = [await member(topic, config), await member(topic, config)]
    const [release, commit] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    await slow.consumer.run({
      autoCommit: false,
      async eachMessage(payload) {
        await slow.eachMessage(payload)
        await release.promise
        commit.resolve(slow.consumer.commitOffsets([{ topic, partition: payload.partition, offset: '1' }]))
        await commit.promise
      },
    })
    await eventually(() => expect(slow.seen).toEqual([0]))
    await other.consumer.run({ eachMessage: other.eachMessage })
    await eventually(async () => expect(await committed(topic)).toEqual([3, 3]))
    await sleep(500)
    if (next === 'stops') void slow.consumer.stop()
    await sleep(500)
    release.resolve()
    expect(slow.events).toEqual(['CONNECT', 'GROUP_JOIN'])
    await expect(commit.promise).rejects.toMatchObject({ type: 'UNKNOWN_MEMBER_ID' })
    await eventually(() =>
      expect(slow.events.slice(2, 4)).toEqual(['REBALANCING', next === 'stops' ? 'STOP' : 'GROUP_JOIN']),
    )
    expect(await committed(topic)).toEqual([3, 3])
  })

  test('accepts the heartbeat of an earlier batch after a rebalance', async () => {
    const topic = await newTopic(1)
    const [first, second] = [await member(topic), await member(topic)]
    const saved = Promise.withResolvers<() => Promise<void>>()
    await first.consumer.run({ eachBatch: async ({ heartbeat }) => saved.resolve(heartbeat) })
    const heartbeat = await saved.promise
    await second.consumer.run()
    await eventually(() => expect(first.events.slice(2)).toEqual(['REBALANCING', 'GROUP_JOIN']))
    await expect(heartbeat()).resolves.toBeUndefined()
  })

  test('can run again from the STOP event of a crash', async () => {
    const topic = await newTopic(1)
    const { consumer, events, seen, eachMessage } = await member(topic)
    const remove = consumer.on(consumer.events.STOP, () => {
      remove()
      void consumer.run({ eachMessage })
    })
    await consumer.run({ eachMessage: () => Promise.reject(new TypeError('permanent')) })
    await eventually(() => expect(seen).toEqual([0]))
    expect(events).toContain('CRASH')
  })

  test('delivers buffers again after a failure', async () => {
    const topic = await newTopic(0)
    await producer.send({ topic, key: 'k', value: 'v', headers: [{ key: 'h', value: 'w' }] })
    const { consumer } = await member(topic)
    const texts: string[] = []
    await consumer.run({
      async eachMessage({ message: { key, value, headers } }) {
        if (texts.push([key, value, headers?.['h']].join()) === 1) throw new Error('transient')
      },
    })
    await eventually(() => expect(texts).toEqual(['k,v,w', 'k,v,w']))
  })

  test('commits the same offset again after a transaction has replaced it', async () => {
    const topic = await newTopic(3)
    const { consumer, eachMessage } = await member(topic)
    const writer = new Kafka(connection).producer({ transactionalId: topic })
    consumers.push(writer)
    await writer.connect()
    await consumer.run({ eachMessage, autoCommit: false })
    await consumer.commitOffsets([{ topic, partition: 0, offset: '1' }])
    const transaction = await writer.transaction()
    const partitions = [{ partition: 0, offset: '3' }]
    await transaction.sendOffsets({ consumerGroupId: topic, topics: [{ topic, partitions }] })
    await transaction.commit()
    await eventually(async () => expect(await committed(topic)).toEqual([3]))
    await consumer.commitOffsets([{ topic, partition: 0, offset: '1' }])
    expect(await committed(topic)).toEqual([1])
  })

  test('lets a paused batch be resolved in the background, until the application seeks', async () => {
    const topic = await newTopic(3)
    const { consumer } = await member(topic)
    const payloads: EachBatchPayload[] = []
    await consumer.run({
      autoCommit: false,
      eachBatchAutoResolve: false,
      async eachBatch(payload) {
        payload.pause()
        payloads.push(payload)
      },
    })
    await eventually(() => expect(payloads).toHaveLength(1))
    const { isStale, resolveOffset, uncommittedOffsets, commitOffsetsIfNecessary } = payloads[0] as EachBatchPayload
    expect(isStale()).toBe(false)
    resolveOffset('1')
    expect(isStale()).toBe(false)
    await commitOffsetsIfNecessary(uncommittedOffsets())
    expect(await committed(topic)).toEqual([2])
    consumer.seek({ topic, partition: 0, offset: '0' })
    resolveOffset('1')
    expect(isStale()).toBe(true)
    consumer.resume([{ topic }])
    await eventually(() => expect(payloads).toHaveLength(2))
    expect(payloads[1]?.batch.firstOffset()).toBe('0')
  })

  test.for([true, false])('counts the retries of a handler that seeks back (autoCommit: %s)', async (autoCommit) => {
    const topic = await newTopic(2)
    const retry = { retries: 2, initialRetryTime: 50, restartOnFailure: async () => false }
    const { consumer, events, seen, eachMessage } = await member(topic, { retry })
    await consumer.run({
      autoCommit,
      async eachMessage(payload) {
        await eachMessage(payload)
        if (payload.message.offset === '0') return
        consumer.seek({ topic, partition: 0, offset: '1' })
        throw new Error('transient')
      },
    })
    await eventually(() => expect(events.includes('CRASH') || seen.length > 4).toBe(true))
    expect(seen).toEqual([0, 1, 1, 1])
  })

  test('passes metadata to a custom assigner unchanged, and a member without it crashes', async () => {
    const topic = await newTopic(1)
    const value = { version: 1, topics: [topic], userData: Buffer.from('{}') }
    const received: unknown[] = []
    const custom: PartitionAssigner = (context) => ({
      name: 'custom',
      version: 1,
      protocol: () => ({ name: 'custom', metadata: AssignerProtocol.MemberMetadata.encode(value) }),
      assign(group) {
        received.push(group.members[0]?.memberMetadata)
        return PartitionAssigners.roundRobin(context).assign(group)
      },
    })
    const [first, second] = [await member(topic, { partitionAssigners: [custom] }), await member(topic)]
    await first.consumer.run({ eachMessage: first.eachMessage })
    await second.consumer.run()
    await eventually(() => expect(first.seen).toEqual([0]))
    expect(received).toEqual([original.AssignerProtocol.MemberMetadata.encode(value)])
    expect(second.events).toEqual(['CONNECT', 'STOP', 'DISCONNECT', 'CRASH'])
  })

  test('as a leader without subscriptions, assigns the topics of the others to them', async () => {
    const topic = await newTopic(1, 2)
    const leader = new Kafka(connection).consumer({ groupId: topic, heartbeatInterval: 100 })
    const { consumer, seen, eachMessage } = await member(topic)
    consumers.push(leader)
    await leader.run()
    await consumer.run({ eachMessage })
    await eventually(() => expect(seen).toEqual([0, 0]))
    expect(await leader.describeGroup()).toMatchObject({ protocol: 'RoundRobinAssigner', members: [{}, {}] })
  })

  test.each(['leader', 'follower'])('shares a group with kafkajs as its %s', async (role) => {
    const topic = await newTopic(0, 2)
    const { consumer } = await member(topic)
    // oxlint-disable-next-line typescript/no-unsafe-enum-assignment -- the number in `connection` is overridden
    const old = new original.Kafka({ ...connection, logLevel: original.logLevel.NOTHING }).consumer({
      groupId: topic,
      heartbeatInterval: 100,
      maxWaitTimeInMs: 100,
    })
    const readers: number[] = []
    consumers.push(old)
    await old.subscribe({ topic, fromBeginning: true })
    for (const [at, one] of (role === 'leader' ? [consumer, old] : [old, consumer]).entries())
      await one.run({ eachMessage: async () => void readers.push(at) })
    await producer.sendAll([0, 1].map((partition) => ({ topic, partition, value: 'x' })))
    await eventually(() => expect(readers.toSorted((a, b) => a - b)).toEqual([0, 1]))
    await old.disconnect()
  })
})
