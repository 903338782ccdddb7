import { ErrorCode } from '@millrace/base'
import {
  HeartbeatApi,
  JoinGroupApi,
  LeaveGroupApi,
  MetadataApi,
  type MetadataResponse,
  OffsetCommitApi,
  SyncGroupApi,
} from '@millrace/protocol'
import { describe, expect, it } from 'vitest'
import {
  decodeAssignment,
  encodeAssignment,
  encodeSubscription,
} from '../../../src/group/membership/subscription-messages.ts'
import { type Assignor, type ClientOptions, type GroupConsumer, text } from '../../../src/index.ts'
import type { RebalanceEvent } from '../../../src/telemetry/telemetry.ts'
import { FakeCluster } from '../../fake-cluster.ts'
import { within } from '../../promises.ts'
import { ClassicGroup } from '../classic-group.ts'

const TOPIC = 'orders'
const SESSION_MS = 150

type MetadataTopic = MetadataResponse['topics'][number]

function member(
  cluster: FakeCluster,
  onRebalance: (event: RebalanceEvent) => void = () => undefined,
  options: Partial<ClientOptions> = {},
): GroupConsumer<Uint8Array, string | null> {
  return cluster.client(options).consumer({
    group: 'billing',
    topics: [TOPIC],
    protocol: 'classic',
    sessionTimeoutMs: SESSION_MS,
    commit: 'manual',
    value: text,
    onRebalance,
  })
}

const NO_MEMBER = {
  throttleTimeMs: 0,
  generationId: -1,
  protocolName: '',
  leader: '',
  skipAssignment: false,
  members: [],
}

describe('a member of a classic group', () => {
  it('leaves under its former ID before it rejoins, if a new coordinator lacks its generation', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const group = ClassicGroup.on(cluster)
    const consumer = member(cluster)
    const running = consumer.run(() => undefined)
    await expect.poll(() => cluster.count(HeartbeatApi)).toBeGreaterThan(0)
    const before = cluster.seen.length
    group.generation--
    const requests = (): unknown[] =>
      cluster.seen.slice(before).filter(({ api }) => api === LeaveGroupApi.name || api === JoinGroupApi.name)
    await expect.poll(requests).toContainEqual(expect.objectContaining({ api: JoinGroupApi.name }))
    expect(requests().slice(0, 2)).toMatchObject([
      { api: LeaveGroupApi.name, request: { members: [{ memberId: 'only' }] } },
      { api: JoinGroupApi.name, request: { memberId: '' } },
    ])
    await consumer.close()
    await running
  })

  it('leaves the group if it is closed while waiting for its member ID', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const { promise: closed, resolve: close } = Promise.withResolvers<void>()
    cluster.script(JoinGroupApi, async ({ request: { memberId, protocolType } }) => {
      expect(memberId).toBe('')
      await closed
      return { ...NO_MEMBER, errorCode: ErrorCode.MEMBER_ID_REQUIRED, protocolType, memberId: 'new' }
    })
    ClassicGroup.on(cluster)
    const consumer = member(cluster)
    const running = consumer.run(() => undefined)
    await expect.poll(() => cluster.count(JoinGroupApi)).toBe(1)
    const closing = consumer.close()
    // Yield before releasing the JoinGroup response. A faulty client that does not wait for the response then has time
    // to disconnect, which fails the test.
    await new Promise(setImmediate)
    close()
    await closing
    await running
    const left = cluster.seen.filter(({ api }) => api === LeaveGroupApi.name).map(({ request }) => request)
    expect(left).toMatchObject([{ members: [{ memberId: 'new' }] }])
  })

  it.each(['loads', 'is silent'])('closes soon while its first coordinator %s', async (how) => {
    await using cluster = await FakeCluster.with(TOPIC)
    const loading = {
      ...NO_MEMBER,
      errorCode: ErrorCode.COORDINATOR_LOAD_IN_PROGRESS,
      protocolType: null,
      memberId: '',
    }
    cluster.script(JoinGroupApi, () => (how === 'loads' ? loading : 'silence'), Number.POSITIVE_INFINITY)
    ClassicGroup.on(cluster)
    const consumer = member(cluster)
    const running = consumer.run(() => undefined)
    await expect.poll(() => cluster.count(JoinGroupApi)).toBeGreaterThan(0)
    cluster.time.hurry()
    await within(1_000, consumer.close())
    await running
    // The member never joined, so it has no reason to send LeaveGroup.
    expect(cluster.count(LeaveGroupApi)).toBe(0)
  })

  it('leaves at once, although its last heartbeat has no answer', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    let isSilent = false
    const heartbeat = (): 'silence' | 'pass' => {
      if (!isSilent) return 'pass'
      isSilent = false
      return 'silence'
    }
    cluster.script(HeartbeatApi, heartbeat, Number.POSITIVE_INFINITY)
    ClassicGroup.on(cluster)
    const consumer = member(cluster)
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(1)
    isSilent = true
    await expect.poll(() => isSilent).toBe(false)
    await within(5_000, consumer.close())
    await running
    expect(cluster.count(LeaveGroupApi)).toBeGreaterThan(0)
  })

  it('keeps its partitions if it commits before learning of a new generation', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    cluster.write(TOPIC, 0, 'a')
    const group = ClassicGroup.on(cluster)
    const reasons: string[] = []
    const consumer = member(cluster, ({ reason }) => void reasons.push(reason))
    for await (const { value } of consumer) {
      expect(value).toBe('a')
      const { promise, resolve } = Promise.withResolvers<void>()
      group.joined = promise
      const { generation } = group
      group.isRebalancing = true
      await expect.poll(() => group.generation).toBe(generation + 1)
      const committing = consumer.commit()
      await expect.poll(() => cluster.count(OffsetCommitApi)).toBeGreaterThan(0)
      resolve()
      await committing
      break
    }
    expect(group.committed.get(0)).toBe(1)
    expect(reasons).not.toContain('fenced')
  })
})

it('a leader assigns again when a topic returns that its custom assignor found missing', async () => {
  await using cluster = await FakeCluster.with(TOPIC, 2)
  const group = ClassicGroup.on(cluster)
  const missing = { errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] }
  const counts: number[] = []
  cluster.alterTopics(() => (group.generation === 2 && counts.length === 1 ? missing : {}), Number.POSITIVE_INFINITY)
  const client = cluster.client()
  const assignor: Assignor = {
    name: 'by-metadata',
    assign({ members }) {
      const all = client.cachedMetadata(TOPIC)?.partitions.map(({ partition }) => ({ topic: TOPIC, partition })) ?? []
      counts.push(all.length)
      return new Map(members.map(({ memberId }) => [memberId, all]))
    },
  }
  await using consumer = client.consumer({
    group: 'billing',
    topics: [TOPIC],
    sessionTimeoutMs: SESSION_MS,
    assignor: [assignor],
  })
  void consumer.run(() => undefined)
  await expect.poll(() => consumer.assignment).toHaveLength(2)
  group.isRebalancing = true
  await expect.poll(() => counts).toEqual([2, 0, 2])
})

/** The metadata of a stale broker that lacks a whole topic, or the topic's last partition. */
const BEHIND: readonly [string, (topic: MetadataTopic) => Partial<MetadataTopic>][] = [
  ['a topic', () => ({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, partitions: [] })],
  ['a new partition', ({ partitions }) => ({ partitions: partitions.slice(0, -1) })],
]

describe.each(BEHIND)('the leader of a classic group whose broker does not know %s for a moment', (_, behind) => {
  const ALWAYS = Number.POSITIVE_INFINITY

  it('takes no partition away while it leads', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    const group = ClassicGroup.on(cluster)
    let isBehind = false
    cluster.alterTopics((topic) => (isBehind ? behind(topic) : {}), ALWAYS)
    const consumer = member(cluster, undefined, { metadataMaxAgeMs: 20 })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    const { generation } = group
    isBehind = true
    const requested = cluster.count(MetadataApi)
    await expect.poll(() => cluster.count(MetadataApi)).toBeGreaterThan(requested + 5)
    isBehind = false
    const beats = cluster.count(HeartbeatApi)
    await expect.poll(() => cluster.count(HeartbeatApi)).toBeGreaterThan(beats + 2)
    expect(group.generation).toBe(generation)
    await consumer.close()
    await running
  })

  it('leaves the partitions to their members when it begins to lead', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 3)
    const group = ClassicGroup.on(cluster)
    const owned = [0, 1, 2].map((partition) => ({ topic: TOPIC, partition }))
    group.others.set('other', encodeSubscription({ topics: [TOPIC], owned, generation: 1 }))
    const given = (): number[] =>
      [...group.assigned.values()].flatMap((bytes) =>
        decodeAssignment(bytes).partitions.map(({ partition }) => partition),
      )
    let isBehind = true
    cluster.alterTopics((topic) => (isBehind ? behind(topic) : {}), ALWAYS)
    const consumer = member(cluster)
    const running = consumer.run(() => undefined)
    await expect.poll(() => group.assigned.size).toBe(2)
    // The last partition goes to the new member, but only after its current owner has revoked it.
    expect(given()).toEqual([0, 1])
    isBehind = false
    await consumer.close()
    await running
  })
})

describe('the leader of a classic group', () => {
  it.each([5, 2 ** 31 - 1])(
    'divides only the partitions that exist although a member claims number %i',
    async (partition) => {
      await using cluster = await FakeCluster.with(TOPIC, 2)
      const group = ClassicGroup.on(cluster)
      const owned = [{ topic: TOPIC, partition }]
      group.others.set('other', encodeSubscription({ topics: [TOPIC], owned, generation: 1 }))
      const consumer = member(cluster)
      const running = consumer.run(() => undefined)
      await expect.poll(() => group.assigned.size).toBe(2)
      const given = (id: string): number[] =>
        decodeAssignment(group.assigned.get(id) as Uint8Array).partitions.map((assigned) => assigned.partition)
      // The other member claims a partition that the metadata does not list. It keeps that partition for now, because
      // the metadata may be stale.
      expect(given('other')).toEqual([partition])
      expect(given('only')).toEqual([0, 1])
      await consumer.close()
      await running
    },
  )

  it('takes away the partitions of a topic that is gone for good', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    ClassicGroup.on(cluster)
    const consumer = member(cluster, undefined, { metadataMaxAgeMs: 20 })
    const running = consumer.run(() => undefined)
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    cluster.time.hurry()
    cluster.topics.delete(TOPIC)
    await expect.poll(() => consumer.assignment, { timeout: 10_000 }).toHaveLength(0)
    await consumer.close()
    await running
  })

  it('gives no partitions to a member whose subscription it cannot read, and goes on with the others', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 0, 'a')
    const group = ClassicGroup.on(cluster)
    group.others.set('empty', new Uint8Array())
    group.others.set('garbled', Buffer.from([0, 1, 0x7f, 0xff, 0xff, 0xff]))
    group.others.set('sound', encodeSubscription({ topics: [TOPIC], owned: [], generation: -1 }))
    const warned: string[] = []
    const warn = (warning: Error): void => void warned.push(warning.message)
    process.on('warning', warn)
    const consumer = member(cluster)
    for await (const { value } of consumer) {
      expect(value).toBe('a')
      break
    }
    const given = [...group.assigned].map(([id, bytes]) => [id, decodeAssignment(bytes).partitions.length])
    expect(Object.fromEntries(given)).toEqual({ empty: 0, garbled: 0, sound: 1, only: 1 })
    await expect.poll(() => warned.filter((message) => message.includes('billing'))).toHaveLength(2)
    process.off('warning', warn)
  })

  it('stops and names the topics to grant when its assignment is denied', async () => {
    await using cluster = await FakeCluster.with(TOPIC)
    const denied = { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED, protocolType: null, protocolName: null }
    cluster.script(SyncGroupApi, () => ({ ...denied, throttleTimeMs: 0, assignment: new Uint8Array() }))
    ClassicGroup.on(cluster)
    await expect(member(cluster).run(() => undefined)).rejects.toMatchObject({
      message: expect.stringContaining('--topic orders --allow read'),
      missing: [{ resourceType: 'topic', resourceName: TOPIC, operation: 'read' }],
    })
  })

  it('does not begin a partition after it has joined again without it, because the leader may give it to another member', async () => {
    await using cluster = await FakeCluster.with(TOPIC, 2)
    cluster.write(TOPIC, 0, 'slow')
    for (const partition of [0, 1])
      cluster.script(SyncGroupApi, ({ request: { protocolType, protocolName } }) => {
        const assignment = encodeAssignment({ partitions: [{ topic: TOPIC, partition }], userData: null })
        return { throttleTimeMs: 0, errorCode: 0, protocolType, protocolName, assignment }
      })
    const group = ClassicGroup.on(cluster)
    const handling = Promise.withResolvers<void>()
    const handled = Promise.withResolvers<void>()
    const joined = Promise.withResolvers<void>()
    const consumer = member(cluster)
    const running = consumer.run(() => {
      handling.resolve()
      return handled.promise
    })
    await handling.promise
    group.isRebalancing = true
    await expect.poll(() => cluster.count(SyncGroupApi)).toBe(2)
    group.joined = joined.promise
    group.isRebalancing = true
    await expect.poll(() => cluster.count(JoinGroupApi)).toBe(3)
    handled.resolve()
    await expect.poll(() => consumer.assignment).not.toContainEqual({ topic: TOPIC, partition: 0 })
    expect(consumer.assignment).toEqual([])
    joined.resolve()
    await expect.poll(() => consumer.assignment).toHaveLength(2)
    await consumer.close()
    await running
  })
})
