// Tests repairs and retired logs together with tiered storage, disk moves and changes of topics.
import { gzipSync } from 'node:zlib'
import { overrideLimits, ZERO_UUID } from '@millrace/base'
import { NEWEST_LEVEL, OLDEST_LEVEL } from '@millrace/metadata'
import { assembleBatch, crc32c, encodeBatch, recordsSection } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import { TIERED, UploadingCluster } from '../tiering/uploading-cluster.ts'

const FIRST = '/data/t-0/00000000000000000000.log'
const KEPT = { ...TIERED, 'local.retention.bytes': '-1' }

async function written(topic: Record<string, string>, replicas: number[]): Promise<UploadingCluster> {
  // A broker could otherwise repair a segment from its own tail cache.
  using _ = overrideLimits({ tailCacheBytes: 512 })
  const cluster = await UploadingCluster.with(topic, { replicas, broker: { 'log.scrub.interval.ms': '2000' } })
  await cluster.write(7)
  return cluster
}

const integrityOf = (cluster: UploadingCluster, id: number) => cluster.broker(id).status().integrity

function firstSegment(cluster: UploadingCluster, id: number): Promise<Buffer> {
  return cluster.answer((done) => {
    const slice = cluster.named(id, 't').log.read(0, 10_000, 4, (_error, { parts }) => done(Buffer.concat(parts)))
    if (slice !== null) done(Buffer.concat(slice.parts))
  })
}

describe('a tiered topic', () => {
  it.each(['flipped', 'unreadable', 'lost'] as const)(
    'is repaired from the bucket if its only running replica is %s',
    async (how) => {
      const cluster = await written(KEPT, [1, 2])
      await cluster.reaches(() => cluster.head.endOffset >= 12)
      const before = await firstSegment(cluster, 1)
      await cluster.stop(1)
      expect(cluster.hardware(2).storage.corrupt(FIRST, how)).toBe(true)
      await cluster.pass(10_000)
      expect(integrityOf(cluster, 2)).toMatchObject({ damagedSegments: 0, repairedSegments: 1 })
      expect(await firstSegment(cluster, 2)).toEqual(before)
    },
  )

  it('uploads no damaged batch', async () => {
    const cluster = await written({}, [1])
    cluster.hardware(1).storage.corrupt(FIRST, 'flipped')
    await cluster.configure(KEPT)
    await cluster.pass(10_000)
    expect(cluster.head.endOffset).toBe(0)
    expect(integrityOf(cluster, 1)).toMatchObject({ damagedSegments: 1, repairedSegments: 0 })
  })

  it('goes on uploading when the leader has repaired itself', async () => {
    const cluster = await written({}, [1, 2])
    const before = await firstSegment(cluster, 1)
    cluster.hardware(1).storage.corrupt(FIRST, 'flipped')
    await cluster.configure(KEPT)
    await cluster.reaches(() => cluster.head.endOffset >= 12)
    const objects = [...cluster.bucket.objects.values()]
    expect(objects.some((object) => Buffer.from(object).includes(before))).toBe(true)
  })
})

it('a disk move waits for the repair of its log, and copies no damage', async () => {
  const cluster = await written({}, [1, 2])
  const before = await firstSegment(cluster, 1)
  await cluster.stop(2)
  await cluster.stop(1)
  cluster.hardware(1).storage.corrupt(FIRST, 'flipped')
  cluster.moreLogDirs = [{ path: '/more', directoryId: 'AAAAAAAAAAAAAAAAAAAABQ' }]
  cluster.start(1)
  await cluster.pass(1_000)
  const { logDirMoves } = cluster.broker(1).context
  await cluster.answer((done) => logDirMoves.alter([{ topic: 't', partition: 0, path: '/more' }], done))
  await cluster.pass(5_000)
  expect(logDirMoves.futureReplicas()).toHaveLength(1)
  cluster.moreLogDirs = []
  cluster.start(2)
  await cluster.pass(20_000)
  expect(cluster.named(1, 't').directory.path).toBe('/more')
  expect(integrityOf(cluster, 1)).toMatchObject({ damagedSegments: 0, repairedSegments: 1 })
  expect(await firstSegment(cluster, 1)).toEqual(before)
})

it('logs that cannot be repaired do not keep the others on their disk', async () => {
  using _ = overrideLimits({ tailCacheBytes: 512 })
  const cluster = await written({}, [1])
  const damaged = ['a', 'b', 'c', 'd', 'e']
  for (const topic of damaged) {
    await cluster.topic(topic, [[1]])
    for (const _ of [1, 2, 3]) await cluster.produce(1, topic)
  }
  await cluster.stop(1)
  cluster.moreLogDirs = [{ path: '/more', directoryId: 'AAAAAAAAAAAAAAAAAAAABQ' }]
  cluster.start(1)
  await cluster.pass(1_000)
  for (const topic of damaged) cluster.hardware(1).storage.corrupt(FIRST.replace('t-0', `${topic}-0`), 'flipped')
  const { logDirMoves } = cluster.broker(1).context
  const targets = [...damaged, 't'].map((topic) => ({ topic, partition: 0, path: '/more' }))
  await cluster.answer((done) => logDirMoves.alter(targets, done))
  await cluster.pass(20_000)
  expect(logDirMoves.futureReplicas().map(({ topic }) => topic)).toEqual(damaged)
})

describe('the log of a removed replica, while the remaining one cannot be repaired,', () => {
  async function retired(): Promise<UploadingCluster> {
    const cluster = await written({}, [1, 2])
    for (const id of [1, 2]) cluster.hardware(id).storage.corrupt(FIRST, 'unreadable')
    reassign(cluster, [1])
    await cluster.pass(10_000)
    expect(integrityOf(cluster, 2).retiredLogs).toBe(1)
    return cluster
  }

  function reassign({ controller }: UploadingCluster, replicas: number[]): void {
    const partitions = [{ topic: 't', partition: 0, replicas }]
    controller.decide({ kind: 'alterReassignments', partitions, mayChangeFactor: true })
  }

  it('is deleted with its topic, and frees the name for a new one', async () => {
    const cluster = await retired()
    cluster.controller.decide({ kind: 'deleteTopics', topics: [{ name: 't', topicId: ZERO_UUID }] })
    await cluster.topic('t', [[2]])
    expect(integrityOf(cluster, 2).retiredLogs).toBe(0)
    expect(cluster.named(2, 't').log.endOffset).toBe(0)
    expect(await cluster.dirs(2)).not.toContain('stray')
  })

  it('is deleted when the damaged records are', async () => {
    const cluster = await retired()
    cluster.leader.step({ kind: 'logStart', offset: 4 })
    await cluster.reaches(() => integrityOf(cluster, 2).retiredLogs === 0)
    expect(integrityOf(cluster, 1).damagedSegments).toBe(0)
  })
})

describe('a batch that has lost records', () => {
  /** Returns the batch and its digest. Without a level, the batch is not compressed. */
  async function digest(value: string, { level = -1, isFinalized = true } = {}) {
    const cluster = await UploadingCluster.with({}, { replicas: [1] })
    const { produced, machine } = cluster.named(1, 't')
    const { integrity, image } = cluster.broker(1).context
    const record = { key: null, value: Buffer.from(value.repeat(2000)), timestamp: 1, headers: [] }
    const section = recordsSection(encodeBatch([record], { baseOffset: 0 }), 0)
    const records = { section, recordCount: 1, lastOffsetDelta: 1, baseTimestamp: 1, maxTimestamp: 1 }
    const options = { baseOffset: 0, leaderEpoch: machine.leaderEpoch }
    const batch =
      level < 0
        ? assembleBatch(records, section, options)
        : assembleBatch(records, gzipSync(section, { level }), { ...options, codec: 'gzip' })
    expect(await cluster.answer((done) => produced.append(batch, -1, done))).toBe(0)
    const request = { topic: 't', id: 'v', partitions: [{ partition: 0, from: 0, below: 2 }] }
    Object.assign(image, { finalizedLevel: isFinalized ? NEWEST_LEVEL : OLDEST_LEVEL })
    await cluster.reaches(() => integrity.verify(request).partitions[0]?.isDone === true)
    return { batch, digest: integrity.verify(request).partitions[0]?.digests[0] }
  }

  it.each([-1, 6])('is compared by its content, with gzip level %i', async (level) => {
    expect((await digest('a', { level })).digest).not.toBe((await digest('b', { level })).digest)
  })

  it('is the same however it was compressed, and in whatever chunks it is read', async () => {
    const expected = (await digest('a', { level: 9 })).digest
    expect((await digest('a', { level: 0 })).digest).toBe(expected)
    using _ = overrideLimits({ scrubChunkBytes: 512 })
    expect((await digest('a', { level: 0 })).digest).toBe(expected)
  })

  it('has the digest of the previous release until the upgrade is finalized', async () => {
    const found = await digest('a', { level: 6, isFinalized: false })
    expect(found.digest).toBe(crc32c(found.batch, 0, 21) | 0)
  })
})
