// Where partitions start with `autoCommit: false`. The client's tests compare the rule with a model.
import { PROCESS } from '@millrace/client/internal'
import { createTestCluster } from '@millrace/testing'
import { expect, onTestFinished, test } from 'vitest'
import {
  AssignerProtocol,
  type Consumer,
  type ConsumerRunConfig,
  type PartitionAssigner,
  PartitionAssigners,
} from '../src/index.ts'
import { simulatedKafka } from './simulated.ts'

const LONG = { timeout: 30_000 }
const topic = 'orders'
const properties = { 'group.initial.rebalance.delay.ms': '0', 'offsets.topic.num.partitions': '1' }

interface Program {
  readonly commits: boolean
  readonly assigner?: PartitionAssigner
}

async function setUp({ commits, assigner = PartitionAssigners.roundRobin }: Program) {
  const cluster = await createTestCluster({ topics: { orders: { partitions: 2 } }, properties, timeoutMs: 30_000 })
  onTestFinished(() => cluster.close())
  const clock = { skippedMs: 0 }
  const world = {
    ...PROCESS,
    now: () => PROCESS.now() + clock.skippedMs,
    wallMs: () => PROCESS.wallMs() + clock.skippedMs,
    warn: () => undefined,
  }
  const seen: string[] = []
  const start = async (config: ConsumerRunConfig = {}): Promise<Consumer> => {
    const kafka = simulatedKafka(world, { brokers: cluster.bootstrap, connectionTimeout: 30_000, logLevel: 0 })
    const quick = { heartbeatInterval: 100, maxWaitTimeInMs: 100, metadataMaxAge: 200 }
    const consumer = kafka.consumer({ groupId: 'g', partitionAssigners: [assigner], ...quick })
    onTestFinished(() => consumer.disconnect())
    await consumer.subscribe({ topic })
    await consumer.run({
      autoCommit: false,
      async eachMessage({ partition, message: { offset } }) {
        if (commits) await consumer.commitOffsets([{ topic, partition, offset: String(Number(offset) + 1) }])
        seen.push(`${partition}@${offset}`)
      },
      ...config,
    })
    return consumer
  }
  const send = (...numbers: number[]) =>
    cluster.send(
      topic,
      numbers.map((partition) => ({ partition, value: '' })),
    )
  return { cluster, clock, seen, start, send }
}

test.each([
  ['a later member has made the first commit, and all members restart', true],
  ['a member stops before the first commit', false],
])('nothing is skipped if %s', async (_, commits) => {
  const { seen, start, send } = await setUp({ commits })
  await send(0, 1)
  const first = await start()
  first.pause([{ topic }])
  await send(0, 1)
  const second = await start()
  await expect.poll(() => seen, LONG).toHaveLength(1)
  if (commits) await second.disconnect()
  await first.disconnect()
  if (commits) await start()
  await expect.poll(() => [...new Set(seen)].sort(), LONG).toEqual(['0@1', '1@1'])
})

test('with commitStart, a restart of all members before the first commit skips nothing', async () => {
  const { seen, start, send } = await setUp({ commits: true })
  await send(0, 1)
  await (await start({ commitStart: true })).disconnect()
  await send(0, 1)
  await start({ commitStart: true })
  await expect.poll(() => seen.toSorted(), LONG).toEqual(['0@1', '1@1'])
})

test.each(['handler', 'commit'])('nothing is skipped if the first %s fails for an hour', async (failing) => {
  const { cluster, clock, seen, start, send } = await setUp({ commits: true })
  await send(0, 1)
  let calls = 0
  const first = await start({
    async eachMessage({ pause }) {
      calls++
      pause()
      if (failing === 'handler') throw new Error('the database is down')
    },
  })
  await send(0, 1)
  await expect.poll(() => calls, LONG).toBe(2)
  cluster.reject('OffsetCommit', 'UNKNOWN_SERVER_ERROR')
  const commits = failing === 'commit' ? [first.commitOffsets([{ topic, partition: 0, offset: '2' }])] : []
  expect(await Promise.allSettled(commits)).toMatchObject(commits.map(() => ({ status: 'rejected' })))
  clock.skippedMs = 3_600_000
  await start({ eachMessage: async ({ partition, message }) => void seen.push(`${partition}@${message.offset}`) })
  await first.disconnect()
  await expect.poll(() => [...new Set(seen)].sort(), LONG).toEqual(['0@1', '1@1'])
})

test.each([
  [0, ''],
  [1, '{"zone":"a"}'],
])('a custom assigner of version %i skips nothing, and gets its metadata unchanged', async (version, text) => {
  const metadata = AssignerProtocol.MemberMetadata.encode({ version, topics: [topic], userData: Buffer.from(text) })
  const received = new Set<string>()
  const assigner: PartitionAssigner = (context) => ({
    name: 'zones',
    version,
    protocol: () => ({ name: 'zones', metadata }),
    assign(group) {
      for (const { memberMetadata } of group.members) received.add(memberMetadata.toString('hex'))
      return PartitionAssigners.roundRobin(context).assign(group)
    },
  })
  const { seen, start, send } = await setUp({ commits: false, assigner })
  await send(0, 1)
  const first = await start()
  first.pause([{ topic }])
  await send(0, 1)
  await start()
  // A leader that knows no handover decodes these bytes.
  for (const { memberMetadata } of (await first.describeGroup()).members)
    expect(AssignerProtocol.MemberMetadata.decode(memberMetadata)?.userData.toString()).toBe(text)
  await first.disconnect()
  await expect.poll(() => [...new Set(seen)].sort(), LONG).toEqual(['0@1', '1@1'])
  expect([...received]).toEqual([metadata.toString('hex')])
})

test('a group that never commits reads added partitions once, whichever member has them', async () => {
  const { cluster, clock, seen, start, send } = await setUp({ commits: false })
  const first = await start()
  await cluster.client.admin.createPartitions(topic, 4)
  await send(2, 3)
  await expect.poll(() => seen, LONG).toHaveLength(2)
  clock.skippedMs = 3_600_000
  const second = await start()
  await send(2, 3)
  await expect.poll(() => seen, LONG).toHaveLength(4)
  const joined = new Promise((resolve) => second.on(second.events.GROUP_JOIN, resolve))
  await first.disconnect()
  await joined
  const later = (): number => new Set(seen.slice(4).map((name) => name[0])).size
  await expect.poll(() => send(2, 3).then(later), LONG).toBe(2)
  expect(seen).toEqual([...new Set(seen)])
})
