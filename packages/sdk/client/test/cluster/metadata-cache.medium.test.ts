import { ErrorCode, ZERO_UUID } from '@millrace/base'
import {
  type ConsumerGroupHeartbeatRequest,
  HeartbeatApi,
  JoinGroupApi,
  LeaveGroupApi,
  MetadataApi,
  ProduceApi,
  type ProduceRequest,
  type ProduceResponse,
  SyncGroupApi,
} from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import { encodeAssignment } from '../../src/group/membership/subscription-messages.ts'
import { text } from '../../src/index.ts'
import { answerAll, produced, recordsOf } from '../fake-answers.ts'
import { FakeCluster, type FakeTopic } from '../fake-cluster.ts'
import { ScriptedGroup } from '../group/scripted-group.ts'

const TOPIC = 'orders'
const ALWAYS = Number.POSITIVE_INFINITY
const NONE = { throttleTimeMs: 0, errorCode: ErrorCode.NONE }

/** Makes the next metadata response report a different ID for the topic. */
async function answerWithId(cluster: FakeCluster, topicId: string): Promise<void> {
  let isAnswered = false
  cluster.script(MetadataApi, ({ request }) => {
    const answer = cluster.metadata(request)
    isAnswered = true
    return { ...answer, topics: answer.topics.map((topic) => ({ ...topic, topicId })) }
  })
  await expect.poll(() => isAnswered).toBe(true)
}

describe('the position in a topic', () => {
  it.each(['fail', 'earliest'] as const)('stays when the topic gets its first id (%s)', async (onOutOfRange) => {
    await using cluster = await FakeCluster.start()
    const topic = cluster.topic(TOPIC)
    const { topicId } = topic
    topic.topicId = ZERO_UUID
    cluster.write(TOPIC, 0, 'a')
    const client = cluster.client({ metadataMaxAgeMs: 20 })
    const seen: (string | null)[] = []
    const options = { assign: [{ topic: TOPIC }], maxWaitMs: 20, onOutOfRange, value: text }
    for await (const { value } of client.consumer(options)) {
      seen.push(value)
      if (value === 'c') break
      topic.topicId = topicId
      // Simulate a cluster in which some brokers report topic IDs and others do not.
      await answerWithId(cluster, value === 'a' ? topicId : ZERO_UUID)
      cluster.write(TOPIC, 0, value === 'a' ? 'b' : 'c')
    }
    expect(seen).toEqual(['a', 'b', 'c'])
  })

  it('is forgotten when the topic was created again, and stays when a broker still names the old one', async () => {
    await using cluster = await FakeCluster.start()
    const old = cluster.topic(TOPIC)
    cluster.write(TOPIC, 0, 'old 1', 'old 2')
    const group = ScriptedGroup.on(cluster)
    const client = cluster.client({ metadataMaxAgeMs: 20 })
    const seen: (string | null)[] = []
    const options = { group: 'billing', topics: [TOPIC], maxWaitMs: 20, commitIntervalMs: 10, value: text }
    const consumer = client.consumer(options)
    const running = consumer.run(({ value }) => void seen.push(value))
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(2)
    group.committed.clear()
    cluster.topic(TOPIC)
    cluster.write(TOPIC, 0, 'new 1', 'new 2', 'new 3')
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(3)
    await answerWithId(cluster, old.topicId)
    cluster.write(TOPIC, 0, 'new 4')
    await expect.poll(() => group.committed.get(`${TOPIC}/0`)).toBe(4)
    await consumer.close()
    await running
    expect(seen).toEqual(['old 1', 'old 2', 'new 1', 'new 2', 'new 3', 'new 4'])
  })

  it.each([
    [1, 3],
    [3, 1],
  ])('is forgotten when a topic with %i partitions was created again with %i', async (before, after) => {
    await using cluster = await FakeCluster.start()
    const add = (value: string, count: number): void => {
      cluster.topic(TOPIC, count)
      for (let partition = 0; partition < count; partition++) cluster.write(TOPIC, partition, value)
    }
    add('old', before)
    const seen: string[] = []
    const all = before + after
    const options = { assign: [{ topic: TOPIC }], maxWaitMs: 20, value: text, onOutOfRange: 'earliest' } as const
    for await (const { value, partition } of cluster.client().consumer(options)) {
      seen.push(`${value} ${partition}`)
      if (seen.length === before) add('new', after)
      if (seen.length === all) break
    }
    const expected = [
      ...Array.from({ length: before }, (_, at) => `old ${at}`),
      ...Array.from({ length: after }, (_, at) => `new ${at}`),
    ]
    expect(seen.toSorted()).toEqual(expected.toSorted())
  })

  it('is kept in the other partitions by a member whose new topic has fewer', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    cluster.write(TOPIC, 0, 'old')
    const group = ScriptedGroup.on(cluster)
    const seen: (string | null)[] = []
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], maxWaitMs: 20, value: text })
    const running = consumer.run(({ value }) => void seen.push(value))
    await expect.poll(() => seen).toEqual(['old'])
    cluster.topic(TOPIC)
    cluster.write(TOPIC, 0, 'new')
    await expect.poll(() => seen).toEqual(['old', 'new'])
    group.assign([0])
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    cluster.write(TOPIC, 0, 'newer')
    await expect.poll(() => seen.at(-1)).toBe('newer')
    await consumer.close()
    await running
  })

  it('is reported to the group with the id of the new topic', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], maxWaitMs: 20 })
    const running = consumer.run(() => undefined)
    const reported = (): readonly string[] =>
      cluster.seen.flatMap(({ request }) => {
        const { topicPartitions } = request as Partial<ConsumerGroupHeartbeatRequest>
        return (topicPartitions ?? []).map(({ topicId }) => topicId)
      })
    await expect.poll(() => reported().length).toBe(1)
    const { topicId } = cluster.topic(TOPIC)
    group.assign([0])
    await expect.poll(() => reported().at(-1)).toBe(topicId)
    await consumer.close()
    await running
  })

  it('is not committed for a topic that was created again while the record was handled', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old')
    const group = ScriptedGroup.on(cluster)
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], maxWaitMs: 20, value: text })
    for await (const { value } of consumer) {
      if (value === 'new') break
      cluster.topic(TOPIC)
      await consumer.commit()
      expect(group.committed.size).toBe(0)
      cluster.write(TOPIC, 0, 'new')
    }
    expect(group.committed.get(`${TOPIC}/0`) ?? 0).toBe(0)
  })

  it('is reported to a program that stores records later, and not committed for the new topic', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'old', 'older')
    const group = ScriptedGroup.on(cluster)
    const reported: unknown[] = []
    const options = { group: 'billing', topics: [TOPIC], commit: 'manual', maxWaitMs: 20, value: text } as const
    const seen: (string | null)[] = []
    let late: Promise<void> | undefined
    const consumer = cluster.client().consumer({
      ...options,
      onRecreated(partition) {
        reported.push([partition, ...seen])
        // A commit applies to the topic that existed when `commit` was called.
        late = consumer.commit([{ ...partition, offset: 0 }])
      },
    })
    for await (const { value } of consumer) {
      seen.push(value)
      if (value === 'new') break
      if (value === 'old') continue
      cluster.topic(TOPIC)
      cluster.write(TOPIC, 0, 'new')
    }
    await late
    expect(reported).toEqual([[{ topic: TOPIC, partition: 0 }, 'old', 'older']])
    expect(group.committed.get(`${TOPIC}/0`) ?? 0).toBe(0)
  })

  it('is the end of the log when an unclean election has made it shorter', async () => {
    await using cluster = await FakeCluster.start()
    const [log] = cluster.topic(TOPIC).partitions
    cluster.write(TOPIC, 0, 'a', 'b', 'c', 'd')
    ScriptedGroup.on(cluster)
    const seen: (string | null)[] = []
    const consumer = cluster.client().consumer({ group: 'billing', topics: [TOPIC], maxWaitMs: 20, value: text })
    const running = consumer.run(({ value }) => void seen.push(value))
    await expect.poll(() => seen.length).toBe(4)
    log!.batches.pop()
    log!.epoch++
    const requested = cluster.count(MetadataApi)
    await expect.poll(() => cluster.count(MetadataApi)).toBeGreaterThan(requested)
    // The offsets in the Fetch requests show when the member has found its new position.
    const partitions = (): readonly number[] =>
      cluster.seen.flatMap(({ api, request }) =>
        api === 'Fetch'
          ? (request as { topics: { partitions: { fetchOffset: number }[] }[] }).topics.flatMap(({ partitions }) =>
              partitions.map(({ fetchOffset }) => fetchOffset),
            )
          : [],
      )
    await expect.poll(() => partitions().at(-1)).toBe(3)
    cluster.write(TOPIC, 0, 'e')
    await expect.poll(() => seen.at(-1)).toBe('e')
    await consumer.close()
    await running
    expect(seen).toEqual(['a', 'b', 'c', 'd', 'e'])
  })

  it('is the committed offset even if the first broker does not know the topic yet', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a', 'b', 'c', 'd')
    ScriptedGroup.on(cluster).committed.set(`${TOPIC}/0`, 2)
    follow(cluster)
    const unknown = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, topicId: ZERO_UUID, partitions: [] }
    cluster.alterTopics(() => unknown)
    const seen: (string | null)[] = []
    const options = { group: 'billing', topics: [TOPIC], protocol: 'classic', value: text } as const
    const consumer = cluster.client().consumer(options)
    const running = consumer.run(({ value }) => void seen.push(value))
    await expect.poll(() => seen.at(-1)).toBe('d')
    await consumer.close()
    await running
    expect(seen).toEqual(['c', 'd'])
  })
})

describe('a producer', () => {
  it('finds the leader of a topic that was created again on a cluster without ids', async () => {
    await using cluster = await FakeCluster.start(2)
    const withoutId = (): FakeTopic => Object.assign(cluster.topic(TOPIC), { topicId: ZERO_UUID })
    withoutId().partitions[0]!.epoch = 5
    const producer = cluster.client().producer({ deliveryTimeoutMs: 20_000 })
    await producer.send({ topic: TOPIC, value: 'first' })
    withoutId().partitions[0]!.leader = 2
    cluster.time.hurry()
    expect(await producer.send({ topic: TOPIC, value: 'second' })).toMatchObject({ offset: 0 })
  })

  it('keeps the order of records that are in flight when the topic is created again', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const producer = cluster.client().producer({ batchBytes: 1 })
    await producer.send({ topic: TOPIC, value: 'first' })
    const sent: Promise<unknown>[] = []
    cluster.script(ProduceApi, async ({ request }) => {
      sent.push(producer.send({ topic: TOPIC, value: 'b' }))
      await expect.poll(() => producer.stats.recordsInFlight).toBe(2)
      cluster.topic(TOPIC)
      return refuse(request)
    })
    await producer.send({ topic: TOPIC, value: 'a' })
    await Promise.all(sent)
    const batches = cluster.topics.get(TOPIC)?.partitions[0]?.batches ?? []
    expect(batches.flatMap(recordsOf).map(({ value }) => String(value))).toEqual(['a', 'b'])
  })

  it('keeps the order when the topic was created again and refuses the first batch for a moment', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const client = cluster.client()
    const producer = client.producer({ batchBytes: 1 })
    await producer.send({ topic: TOPIC, partition: 0, value: 'first' })
    cluster.topic(TOPIC, 2)
    // The client learns of the new topic while nothing is in flight to the partition.
    await producer.send({ topic: TOPIC, partition: 1, value: 'other' })
    const sent: Promise<unknown>[] = []
    cluster.script(ProduceApi, async ({ request }) => {
      sent.push(producer.send({ topic: TOPIC, partition: 0, value: 'b' }))
      // Delay the response, so that a producer that wrongly sends the next batch early has time to do so.
      await client.admin.listTopics()
      return refuse(request)
    })
    await producer.send({ topic: TOPIC, partition: 0, value: 'a' })
    await Promise.all(sent)
    expect(cluster.values(TOPIC)).toEqual(['a', 'b'])
  })
})

/** Returns the response of a broker that does not know the topic yet. */
function refuse(request: ProduceRequest): ProduceResponse {
  return answerAll(request, (_topic, index) => produced(index, ErrorCode.UNKNOWN_TOPIC_ID))
}

/** Makes the next member join a classic group as a follower. */
function follow(cluster: FakeCluster): void {
  const protocol = { protocolType: 'consumer', protocolName: 'cooperative-sticky' }
  const joined = { ...NONE, ...protocol, generationId: 1, leader: 'other', skipAssignment: false, memberId: 'me' }
  const assignment = encodeAssignment({ partitions: [{ topic: TOPIC, partition: 0 }], userData: null })
  cluster.script(JoinGroupApi, () => ({ ...joined, members: [] }), ALWAYS)
  cluster.script(SyncGroupApi, () => ({ ...NONE, ...protocol, assignment }), ALWAYS)
  cluster.script(HeartbeatApi, () => NONE, ALWAYS)
  cluster.script(LeaveGroupApi, () => ({ ...NONE, members: [] }), ALWAYS)
}
