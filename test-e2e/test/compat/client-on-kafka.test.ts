// Runs the client against Apache Kafka. The client must cope with some hazards that never occur with Millrace's
// brokers, so only Kafka can test them. Needs Java and Kafka's jars. The tests run concurrently, because committed
// offsets take at least a minute to expire.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { type Client, createClient, type GroupConsumer, type GroupConsumerOptions, text } from '@millrace/client'
import { afterAll, beforeAll, describe, it, vi } from 'vitest'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { apacheKafka } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'

const SETTINGS = [
  ...FEW_INTERNAL_PARTITIONS,
  'offsets.topic.replication.factor=1',
  'transaction.state.log.replication.factor=1',
  'transaction.state.log.min.isr=1',
  'group.initial.rebalance.delay.ms=0',
  'offsets.retention.minutes=1',
  'offsets.retention.check.interval.ms=500',
  'producer.id.expiration.ms=5000',
  'producer.id.expiration.check.interval.ms=500',
  'transactional.id.expiration.ms=10000',
  'transaction.remove.expired.transaction.cleanup.interval.ms=500',
]
const WAIT = { timeout: 120_000, interval: 250 }

let cluster: Cluster
let client: Client

/** Creates a topic with one record in each partition. */
async function createTopic(topic: string, partitions = 1): Promise<void> {
  await client.admin.createTopics([{ name: topic, partitions, replicationFactor: 1 }])
  for (let partition = 0; partition < partitions; partition++) await send(topic, 'first', partition)
}

async function send(topic: string, value: string, partition = 0): Promise<void> {
  await using producer = client.producer()
  await producer.send({ topic, partition, value })
}

async function read(topic: string): Promise<(string | null)[]> {
  const values: (string | null)[] = []
  for await (const { value } of client.consumer({ assign: [{ topic }], until: 'end', value: text })) values.push(value)
  return values
}

async function committed(group: string, topic: string): Promise<number | undefined> {
  return (await client.admin.groups.offsets(group)).find((offset) => offset.topic === topic)?.offset
}

function join(options: GroupConsumerOptions): GroupConsumer {
  const consumer = client.consumer(options)
  void consumer.run(() => undefined)
  return consumer
}

describe.skipIf(!hasKafka)('on Apache Kafka', { concurrent: true, timeout: 300_000 }, () => {
  beforeAll(async () => {
    cluster = await startCluster(1, SETTINGS, apacheKafka())
    client = createClient({ bootstrap: cluster.bootstrap })
  })

  afterAll(async () => {
    await client?.close()
    await cluster?.close()
  })

  it('stopped members keep the offset of a partition that was idle for the whole offset retention', async ({
    expect,
  }) => {
    const topic = 'quiet'
    const topics = [topic]
    const offsets = [{ topic, partition: 0, offset: 1 }]
    await Promise.all([createTopic(topic), createTopic('other')])
    for (const group of ['paused', 'brief']) await client.admin.groups.alterOffsets(group, offsets)
    await using _ = join({ group: 'classic', topics: ['other'], protocol: 'classic' })
    const members = {
      automatic: join({ group: 'automatic', topics }),
      classic: join({ group: 'classic', topics, protocol: 'classic' }),
      paused: join({ group: 'paused', topics, commit: 'manual' }),
      transactional: client.consumer({ group: 'transactional', topics }),
      streams: client.workGroup({
        group: 'streams',
        protocolType: 'streams',
        countOf: () => 1,
        start: (): void => void members.streams.commitOffsets(offsets),
        stop: async () => undefined,
        drop: () => undefined,
      }),
    }
    void members.transactional.runInTransactions(client.producer({ transactionalId: 'quiet' }), () => undefined)
    members.streams.share(['task'])
    const groups = [...Object.keys(members), 'brief']
    const stored = (): Promise<unknown> => Promise.all(groups.map(async (id) => [id, await committed(id, topic)]))
    await expect.poll(stored, WAIT).toEqual(groups.map((id) => [id, 1]))
    await vi.waitUntil(() => members.paused.assignment.length > 0, WAIT)
    members.paused.pause({ topic, partition: 0 })

    // Commit two sentinel offsets that are never refreshed. When a sentinel expires, the test knows that any older
    // offset would have expired too, unless the client refreshed it.
    await client.admin.groups.alterOffsets('first-unused', offsets)
    await sleep(5_000)
    await client.admin.groups.alterOffsets('second-unused', offsets)
    while ((await committed('first-unused', topic)) !== undefined) {
      await using brief = join({ group: 'brief', topics, commit: 'manual' })
      await vi.waitUntil(() => brief.assignment.length > 0, WAIT)
      await sleep(1_000)
    }
    // Close without a final commit, as in a crash, so that only the periodic recommit can keep the offset alive.
    await members.automatic.close({ timeoutMs: 0 })
    await client.admin.groups.removeMembers('automatic')
    await Promise.all(Object.values(members).map((member) => member.close()))
    await expect.poll(() => committed('second-unused', topic), WAIT).toBeUndefined()
    expect(await stored()).toEqual(groups.map((id) => [id, 1]))
  })

  it('a producer continues in order after its producer ID has expired', async ({ expect }) => {
    const topic = 'idempotent'
    await createTopic(topic)
    await using producer = client.producer()
    await producer.send({ topic, value: 'a' })
    await expect.poll(() => client.admin.producers(topic, 0), WAIT).toEqual([])
    await Promise.all(['b', 'c'].map((value) => producer.send({ topic, value })))
    expect(await read(topic)).toEqual(['first', 'a', 'b', 'c'])
  })

  it('transactions continue exactly once after their transactional ID has expired', async ({ expect }) => {
    await Promise.all([createTopic('input'), createTopic('output')])
    await using producer = client.producer({ transactionalId: 'expiring' })
    await using consumer = client.consumer({ group: 'expiring', topics: ['input'], value: text })
    void consumer.runInTransactions(producer, (records, transaction) =>
      transaction.sendAll(records.map(({ value }) => ({ topic: 'output', value: `copy of ${value}` }))),
    )
    await expect.poll(() => committed('expiring', 'input'), WAIT).toBe(1)
    const ids = async (): Promise<string[]> => (await client.admin.transactions.list()).map((id) => id.transactionalId)
    await expect.poll(ids, WAIT).not.toContain('expiring')
    await send('input', 'second')
    await expect.poll(() => read('output'), WAIT).toEqual(['first', 'copy of first', 'copy of second'])
  })

  it.for([
    { protocol: 'classic', role: 'leader' },
    { protocol: 'classic', role: 'follower' },
    { protocol: 'consumer', role: 'member' },
  ] as const)(
    'a static $role gets the topics and partitions that are new at its restart',
    async ({ protocol, role }, { expect }) => {
      const [a, b, c, other] = [`${role}-a`, `${role}-b`, `${role}-c`, `${role}-other`]
      await Promise.all([a, b, c, other].map((topic) => createTopic(topic)))
      await using leader = role === 'follower' ? join({ group: role, topics: [other], protocol }) : null
      await vi.waitUntil(() => leader?.assignment.length !== 0, WAIT)
      const restart = async (topics: string[], expected: string[]): Promise<void> => {
        await using member = join({ group: role, topics, protocol, instanceId: 'pod-0' })
        await expect.poll(() => member.assignment.map(({ topic }) => topic).toSorted(), WAIT).toEqual(expected)
      }
      await restart([a], [a])
      await restart([b], [b])
      await restart([b, c], [b, c])
      await client.admin.createPartitions(c, 2)
      await send(c, 'first', 1)
      await restart([b, c], [b, c, c])
    },
  )

  it.for(['classic', 'consumer'] as const)(
    'a member of a %s group reads all of a recreated topic',
    async (protocol, { expect }) => {
      const topic = `recreated-${protocol}`
      const values: (string | null)[] = []
      await createTopic(topic)
      await using consumer = client.consumer({ group: topic, topics: [topic], protocol, value: text })
      void consumer.run(({ value }) => void values.push(value))
      await expect.poll(() => committed(topic, topic), WAIT).toBe(1)
      await client.admin.deleteTopic(topic)
      await createTopic(topic)
      await send(topic, 'second')
      await expect.poll(() => committed(topic, topic), WAIT).toBe(2)
      expect(values).toEqual(['first', 'first', 'second'])
    },
  )
})
