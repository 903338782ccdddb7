// Clients read a partition whose older records are only in the bucket. The tests share one cluster, and run in order.
import { connect } from 'node:net'
import { ErrorCode, IoError, LONG_MAX, overrideLimits, ZERO_UUID } from '@millrace/base'
import { NonRetriableError } from '@millrace/client'
import {
  type Api,
  decodeResponse,
  encodeRequest,
  FetchApi,
  ListOffsetsApi,
  OffsetForLeaderEpochApi,
} from '@millrace/protocol'
import { MemoryObjectStore } from '@millrace/runtime'
import { afterAll, afterEach, beforeAll, expect, test, vi } from 'vitest'
import { ManifestCache } from '../../../cluster/tiering/src/index.ts'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { LONG_SESSION, retryingKafka } from './retrying-kafka.ts'
import { QUICK_COORDINATORS } from './quick-groups.ts'

const LONG_WAIT = { timeout: 60_000 }
const topic = 'history'
const ROUNDS = 12
/** The offsets that each round takes: four records and a transaction marker. */
const ROUND_OFFSETS = 5
const FIRST_MS = Date.now() - 3_600_000
const NEWEST = { offset: 7, timestamp: Date.now() + 1_800_000 }
/** The first offset written by the second leader. */
const HANDOVER = 3 * ROUND_OFFSETS
const limits = overrideLimits({ remoteChunkBytes: 300_000, remoteChunkMemoryBytes: 700_000 })
const committed: number[] = []
let cluster: TestCluster
let leader: number

beforeAll(async () => {
  const properties = {
    ...QUICK_COORDINATORS,
    'remote.log.cache.bytes': '1000000',
    'group.lag.interval.ms': '100',
    'auto.leader.rebalance.enable': 'false',
  }
  const configs = { 'remote.storage.enable': 'true', 'segment.bytes': '1048576', 'local.retention.bytes': '1' }
  cluster = await createTestCluster({ nodes: 3, tieredStorage: true, properties, topics: { [topic]: { configs } } })
  leader = await cluster.leader(topic)
  const producer = retryingKafka(cluster).producer({ transactionalId: 'writer', maxInFlightRequests: 1 })
  await producer.connect()
  for (let round = 0; round < ROUNDS; round++) {
    if (round * ROUND_OFFSETS === HANDOVER) await moveLeader()
    const offsets = [0, 1, 2, 3].map((at) => round * ROUND_OFFSETS + at)
    const transaction = await producer.transaction()
    for (const offset of offsets) {
      const timestamp = String(offset === NEWEST.offset ? NEWEST.timestamp : FIRST_MS + offset)
      await transaction.send({ topic, messages: [{ value: String(offset).padEnd(140_000), timestamp }] })
    }
    // A segment holds seven records, so the aborted transaction of round 10 is partly remote and partly local.
    await (round % 2 === 0 ? transaction.abort() : transaction.commit())
    if (round % 2 === 1) committed.push(...offsets)
    await reached(-1, (round + 1) * ROUND_OFFSETS)
  }
  await producer.disconnect()
  await reached(-4, 52)
}, 180_000)

afterEach(() => void vi.restoreAllMocks())

afterAll(async () => {
  await cluster.close()
  limits[Symbol.dispose]()
})

test('a bucket that does not respond delays no other partition, and its response wakes the fetch', async () => {
  await cluster.client.admin.createTopic({ name: 'live', assignments: [[leader]] })
  await cluster.send('live', [{ value: 'now' }])
  const held: (() => void)[] = []
  const get = vi.spyOn(MemoryObjectStore.prototype, 'get').mockImplementation(function (
    this: MemoryObjectStore,
    ...call
  ) {
    held.push(() => this.get(...call))
    return { cancel: () => {} }
  })
  const waiting = fetch([topic], 0)
  expect(await fetch([topic, 'live'], 0)).toMatchObject([
    { errorCode: 0, hasRecords: false, logStartOffset: 0 },
    { errorCode: 0, hasRecords: true },
  ])
  expect(await fetch([topic], 0, { maxWaitMs: 0 })).toMatchObject([{ errorCode: 0, hasRecords: false }])
  expect(await listOffset(-2)).toMatchObject({ offset: 0 })
  get.mockRestore()
  for (const release of held) release()
  expect(await waiting).toMatchObject([{ errorCode: 0, hasRecords: true }])
})

test('a missing object is a retriable error, and causes no truncation', async () => {
  const get = vi.spyOn(MemoryObjectStore.prototype, 'get').mockImplementation((key, _, done) => {
    const timer = setImmediate(() => done(new IoError('ENOENT', key, 'no such object'), new Uint8Array()))
    return { cancel: () => clearImmediate(timer) }
  })
  expect(await fetch([topic], 45)).toMatchObject([{ errorCode: ErrorCode.KAFKA_STORAGE_ERROR }])
  const assign = [{ topic, partition: 0, from: { offset: 45 } }]
  const consumer = cluster.client.consumer({ assign, until: 'end', giveUpAfterMs: 1000, maxWaitMs: 10 })
  await expect(consumer[Symbol.asyncIterator]().next()).rejects.toMatchObject({ code: ErrorCode.KAFKA_STORAGE_ERROR })
  expect(await listOffset(FIRST_MS)).toMatchObject({ errorCode: ErrorCode.KAFKA_STORAGE_ERROR })
  expect((await epochEnd(0))?.endOffset).toBeGreaterThanOrEqual(HANDOVER)
  get.mockRestore()
  await expect.poll(() => fetch([topic], 45, { maxWaitMs: 0 }), LONG_WAIT).toMatchObject([{ hasRecords: true }])
})

test('a group at a remote offset has lost nothing, and its lag has an age', async () => {
  await cluster.client.admin.groups.alterOffsets('late', [{ topic, partition: 0, offset: 16 }])
  await expect.poll(() => lagOf('late')?.maxLagSeconds ?? 0, LONG_WAIT).toBeGreaterThan(3500)
  expect(lagOf('late')?.partitions).toMatchObject([{ logStart: 0, lag: 44 }])
})

test('remote markers and aborted records are not lag', async () => {
  const { groups } = cluster.client.admin
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its object.
  const { get } = MemoryObjectStore.prototype
  vi.spyOn(MemoryObjectStore.prototype, 'get').mockImplementation(function (this: MemoryObjectStore, ...call) {
    const timer = setTimeout(() => get.apply(this, call), 30)
    return { cancel: () => clearTimeout(timer) }
  })
  await groups.alterOffsets('aborted', [{ topic, partition: 0, offset: 33 }])
  expect((await groups.lag('aborted')).total).toBe(25)
  await expect.poll(() => lagOf('aborted')?.partitions, LONG_WAIT).toMatchObject([{ lag: 25 }])
  await groups.alterOffsets('both-tiers', [{ topic, partition: 0, offset: 49 }])
  await expect.poll(() => lagOf('both-tiers')?.partitions, LONG_WAIT).toMatchObject([{ lag: 5 }])
})

test('our client and kafkajs read the committed records of both tiers', async () => {
  expect(await readCommitted()).toEqual(committed)
  expect(await readWithKafkaJs('js')).toEqual(committed)
  const reads = cluster.node(leader).broker?.status().tiering?.reads
  expect(reads?.servedBytes).toBeGreaterThan(2 * 42 * 140_000)
  expect(reads?.cacheBytes).toBeGreaterThan(0)
  expect(reads?.cacheBytes).toBeLessThanOrEqual(1_000_000)
})

test('ListOffsets and leader epochs cover both tiers', async () => {
  const found = await Promise.all([-2, -3, -4, -5, -6, FIRST_MS + 2, NEWEST.timestamp + 1].map(listOffset))
  expect(found.map((result) => result?.offset)).toEqual([0, NEWEST.offset, 52, 51, 52, 2, -1])
  expect(await epochEnd(0)).toMatchObject({ leaderEpoch: 0, endOffset: HANDOVER })
  expect(await fetch([topic], HANDOVER, { lastFetchedEpoch: 0 })).toMatchObject([
    { hasRecords: true, divergingEpoch: { epoch: -1 } },
  ])
})

test('a follower sends a consumer of remote records to the leader', async () => {
  const follower = { node: (leader % 3) + 1 }
  await expect
    .poll(() => fetch([topic], 0, follower), LONG_WAIT)
    .toMatchObject([{ errorCode: ErrorCode.NOT_LEADER_OR_FOLLOWER }])
  const nearby = { ...follower, rackId: 'a' }
  expect(await fetch([topic], 0, nearby)).toMatchObject([{ errorCode: 0, preferredReadReplica: leader }])
  expect(await fetch([topic], 52, nearby)).toMatchObject([{ hasRecords: true, logStartOffset: 0 }])
})

test('a share group gets the committed records, and its dead letters have their values', async () => {
  const { client } = cluster
  await client.admin.features.update({ 'share.version': 2 })
  await client.admin.createTopic({ name: 'dlq.jobs', configs: { 'errors.deadletterqueue.group.enable': 'true' } })
  const changes = {
    'share.auto.offset.reset': 'earliest',
    'share.isolation.level': 'read_committed',
    'errors.deadletterqueue.topic.name': 'dlq.jobs',
    'errors.deadletterqueue.copy.record.enable': 'true',
  }
  await client.admin.configs.alter([{ type: 'group', name: 'jobs', changes }])
  const offsets: number[] = []
  const all = Promise.withResolvers<void>()
  const queue = client.queue({ group: 'jobs', topics: [topic] })
  const running = queue.run({ concurrency: 4 }, async ({ offset }) => {
    if (offsets.push(offset) === committed.length) all.resolve()
    // Fail this record only after all the others have been read. By then it is no longer in the cache, so the broker
    // has to download it again to write the dead letter.
    if (offset === 5) await all.promise.then(() => Promise.reject(new NonRetriableError('hopeless')))
  })
  const letters = await cluster.records('dlq.jobs', { count: 1 })
  await Promise.all([queue.close(), running])
  expect([offsets, letters.map(({ value }) => Number(value))]).toEqual([committed, [5]])
})

test('deleted records stay deleted at a new leader, although their segment is in the bucket', async () => {
  await cluster.client.admin.deleteRecords(topic, 0, 8)
  await moveLeader()
  expect(await readCommitted()).toEqual(committed.filter((offset) => offset >= 8))
  expect(await fetch([topic], 7)).toMatchObject([{ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }])
  expect([await listOffset(0), await listOffset(-3)]).toMatchObject([{ offset: 8 }, { offset: 59 }])
})

test('clients skip a hole between two segments', async () => {
  await moveLeader()
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its object.
  const { manifest } = ManifestCache.prototype
  vi.spyOn(ManifestCache.prototype, 'manifest').mockImplementation(function (
    this: ManifestCache,
    partition,
    name,
    done,
  ) {
    manifest.call(this, partition, name, (error, whole) =>
      done(error, { ...whole, segments: whole.segments.filter(({ baseOffset }) => baseOffset !== 17) }),
    )
  })
  const left = committed.filter((offset) => (offset >= 8 && offset < 17) || offset >= 26)
  expect([await readCommitted(), await readWithKafkaJs('holes')]).toEqual([left, left])
})

function lagOf(group: string) {
  const all = [1, 2, 3].flatMap((id) => [...(cluster.node(id).broker?.lags.all() ?? [])])
  return all.find(({ groupId }) => groupId === group)
}

function reached(timestamp: number, offset: number): Promise<void> {
  return vi.waitFor(async () => expect(await listOffset(timestamp)).toMatchObject({ offset }), LONG_WAIT)
}

async function moveLeader(): Promise<void> {
  await cluster.stop(leader)
  await cluster.start(leader)
  await cluster.inSync()
  leader = await cluster.leader(topic)
}

async function readCommitted(): Promise<number[]> {
  const values: number[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic }], until: 'end', committedOnly: true }))
    values.push(Number(Buffer.from(value ?? []).toString()))
  return values
}

async function readWithKafkaJs(groupId: string): Promise<number[]> {
  const values: number[] = []
  const consumer = retryingKafka(cluster).consumer({ groupId, ...LONG_SESSION, maxBytesPerPartition: 8e6 })
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void values.push(Number(String(message.value))) })
  await expect.poll(() => values.at(-1), LONG_WAIT).toBe(committed.at(-1))
  await consumer.disconnect()
  return values
}

async function ask<Q, R>([api, version]: [Api<Q, R>, number], request: NoInfer<Q>, node = leader): Promise<R> {
  const socket = connect(Number(cluster.bootstrap[node - 1]?.split(':')[1]), '127.0.0.1')
  socket.write(Buffer.concat(encodeRequest(api, version, 1, 'test', request)))
  let frame = Buffer.alloc(0)
  for await (const chunk of socket) {
    frame = Buffer.concat([frame, chunk as Buffer])
    if (frame.length > 4 && frame.length >= 4 + frame.readInt32BE()) break
  }
  return decodeResponse(api, version, frame.subarray(4)).value
}

async function listOffset(timestamp: number) {
  const topics = [{ name: topic, partitions: [{ partitionIndex: 0, currentLeaderEpoch: -1, timestamp }] }]
  return (await ask([ListOffsetsApi, 11], { replicaId: -1, isolationLevel: 0, timeoutMs: 30_000, topics })).topics[0]
    ?.partitions[0]
}

async function epochEnd(leaderEpoch: number) {
  const topics = [{ topic, partitions: [{ partition: 0, currentLeaderEpoch: -1, leaderEpoch }] }]
  return (await ask([OffsetForLeaderEpochApi, 4], { replicaId: -1, topics })).topics[0]?.partitions[0]
}

/** Sends a Fetch request. Its default wait exceeds the test timeout, so a fetch that is never woken fails the test. */
async function fetch(
  names: string[],
  fetchOffset: number,
  { maxWaitMs = 600_000, lastFetchedEpoch = -1, node = leader, rackId = '' } = {},
) {
  const unused = { currentLeaderEpoch: -1, logStartOffset: -1, replicaDirectoryId: ZERO_UUID, highWatermark: LONG_MAX }
  const partitions = [{ ...unused, partition: 0, fetchOffset, lastFetchedEpoch, partitionMaxBytes: 1 }]
  const topics = names.map((name) => ({ topic: name, topicId: ZERO_UUID, partitions }))
  const client = { clusterId: null, replicaId: -1, replicaState: { replicaId: -1, replicaEpoch: -1 }, rackId }
  const session = { sessionId: 0, sessionEpoch: -1, forgottenTopicsData: [] }
  const request = { ...client, ...session, maxWaitMs, minBytes: 1, maxBytes: 1e6, isolationLevel: 0, topics }
  const { responses } = await ask([FetchApi, 12], request, node)
  return responses
    .flatMap((response) => response.partitions)
    .map(({ records, ...rest }) => ({ ...rest, hasRecords: (records?.length ?? 0) > 0 }))
}
