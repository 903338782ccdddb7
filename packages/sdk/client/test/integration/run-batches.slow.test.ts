import { type Assignor, type MembershipEvent, roundRobinAssignor } from '@millrace/client'
import { describe, expect, test } from 'vitest'
import { until } from './contract/application.ts'
import { connectTarget } from './target.ts'

const { client, newName } = await connectTarget()
const producer = client.producer()

async function topicWith(batchSizes: readonly number[], partitions = 1): Promise<string> {
  const topic = newName()
  await client.admin.createTopics([{ name: topic, partitions }])
  for (let partition = 0; partition < partitions; partition++)
    for (const length of batchSizes)
      await producer.sendAll(Array.from({ length }, () => ({ topic, partition, value: 'x'.repeat(1_000) })))
  return topic
}

describe.concurrent('runBatches', () => {
  test('merges what was fetched together, and counts attempts for the first unmarked record', async () => {
    const topic = await topicWith([2, 2, 1])
    const consumer = client.consumer({ group: topic, topics: [topic] })
    const calls: string[] = []
    const running = consumer.runBatches({ retry: { attempts: 2, delayMs: 1 } }, (batch, { attempt }) => {
      calls.push(`${batch.records.map(({ offset }) => offset).join('')} #${attempt}`)
      if (calls.length === 2) batch.markHandled(2)
      expect(() => batch.markHandled(5)).toThrow('5 is not among the offsets')
      throw new Error('the handler fails')
    })
    await expect(running).rejects.toThrow('the handler fails')
    expect(calls).toEqual(['01234 #1', '01234 #2', '34 #2'])
    expect(await client.admin.groups.offsets(topic)).toMatchObject([{ offset: 3 }])
  })

  test('a handler that marks nothing gets newer records, too', async () => {
    const topic = await topicWith([1])
    const consumer = client.consumer({ group: topic, topics: [topic], commitStart: false })
    await consumer.runBatches({ mark: 'manual' }, async ({ records }) => {
      if (records.length < 3) await producer.send({ topic, value: 'more' })
      else void consumer.close()
    })
    expect(await client.admin.groups.offsets(topic)).toEqual([])
  })

  test('partitions that are paused within a batch leave the memory to the others, and lose nothing', async () => {
    const topic = await topicWith([20, 20], 6)
    await using consumer = client.consumer({ group: topic, topics: [topic], prefetchBytes: 60_000 })
    const seen = new Map<number, number[]>()
    void consumer.runBatches({ mark: 'manual' }, (batch) => {
      const offsets = batch.records.slice(0, 3).map(({ offset }) => offset)
      if (offsets[0] === 0) consumer.pause(batch)
      seen.set(batch.partition, [...(seen.get(batch.partition) ?? []), ...offsets])
      batch.markHandled(offsets.at(-1) as number)
    })
    await until('all partitions are paused', () => seen.size === 6)
    for (const partition of consumer.assignment) consumer.resume(partition)
    await until('all records are handled', () => [...seen.values()].every((offsets) => offsets.includes(39)))
    for (const offsets of seen.values()) expect(offsets).toEqual([...Array(40).keys()])
  })
})

describe.concurrent('assignors', () => {
  test('round-robin continues across topics, and skips members that do not subscribe', () => {
    const members = Object.entries({ c: ['x', 'y'], a: ['x', 'y'], b: ['x'], d: [] }).map(([memberId, topics]) => {
      return { memberId, topics, instanceId: null, metadata: new Uint8Array() }
    })
    const partitions = new Map(Object.entries({ x: [0, 1, 2, 3], unread: [0], y: [0, 1, 2] }))
    const dealt = [...roundRobinAssignor.assign({ members, partitions }).values()]
    expect(dealt.map((own) => own.map(({ topic, partition }) => topic + partition).join())).toEqual([
      'x0,x3,y1',
      'x1',
      'x2,y0,y2',
      '',
    ])
  })

  test('the group uses the assignor that all members offer, and each join is reported', async () => {
    const topic = await topicWith([], 2)
    const events: MembershipEvent[] = []
    const nothing: Assignor = { name: 'nothing', assign: async () => new Map() }
    const common = { group: topic, topics: [topic], heartbeatIntervalMs: 50 }
    const changes = (): MembershipEvent[] => events.filter(({ type }) => type !== 'heartbeat')
    await using first = client.consumer({
      ...common,
      assignor: [nothing, roundRobinAssignor],
      onMembership: (event) => void events.push(event),
    })
    await using second = client.consumer({ ...common, assignor: 'round-robin' })
    void first.run(() => undefined)
    await until('a heartbeat succeeds', () => events.at(-1)?.type === 'heartbeat')
    void second.run(() => undefined)
    await until('the group has rebalanced', () => changes().length >= 3)
    expect(changes()).toMatchObject([
      { type: 'joined', assignor: 'nothing', assignment: [], leaderId: events[0]?.memberId },
      { type: 'rebalancing' },
      { type: 'joined', assignor: 'roundrobin', assignment: [{ topic }] },
    ])
  })

  test('options that cannot work are refused', () => {
    const common = { group: 'g', topics: [] }
    expect(() => client.consumer({ ...common, assignor: 'round-robin', protocol: 'consumer' })).toThrow('classic')
    expect(() => client.consumer({ ...common, assignor: [] })).toThrow('assignor')
    expect(() => client.consumer({ ...common, assignor: [{ name: 'x' } as Assignor] })).toThrow('assign')
  })
})
