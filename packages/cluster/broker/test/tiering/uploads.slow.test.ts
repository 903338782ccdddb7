import { IoError, type ObjectStore, overrideLimits } from '@millrace/base'
import { objectKey } from '@millrace/tiering'
import { describe, expect, it, vi } from 'vitest'
import { TrustedClock } from '../../src/clock/trusted-clock.ts'
import { batchOf } from '../cluster.ts'
import { TIERED, UploadingCluster } from './uploading-cluster.ts'

const HOUR_US = 3_600_000_000
const DAY_MS = 86_400_000
const ALL_BROKERS = { resourceKind: 4, resourceName: '' }

describe('uploads', () => {
  it('follow a roll, and local deletion follows them on all replicas, without a periodic check', async () => {
    using _ = overrideLimits({ uploadPieceBytes: 1 })
    const broker = { 'remote.log.manager.task.interval.ms': '3600000' }
    const cluster = await UploadingCluster.with(TIERED, { replicas: [1, 2], broker })
    await cluster.write(7)
    await cluster.reaches(() => cluster.named(2, 't').log.logStart === 12 && cluster.keys.length === 4)
    expect(cluster.uploaded.map(({ baseOffset, endOffset }) => `${baseOffset}-${endOffset}`)).toEqual([
      '0-4',
      '4-8',
      '8-12',
    ])
    expect(cluster.leader.logStart).toBe(0)
    expect(cluster.status).toMatchObject({ uploadedSegments: 3, uploadedBytes: cluster.head.bytes, pendingBytes: 0 })
  })

  it('do not look like deletions on a follower whose head is behind its local log', async () => {
    const cluster = await UploadingCluster.with(TIERED, { replicas: [1, 2] })
    const follower = cluster.named(2, 't')
    await cluster.write(3)
    await cluster.reaches(() => follower.machine.logStart === 4)
    follower['metadata'] = { ...follower['metadata'], tierHead: null }
    const limits = { maxBytes: 1, currentLeaderEpoch: -1, isolation: 0, leaderOnly: false } as const
    expect(follower.fetchState(4, limits).logStart).toBe(0)
  })

  it('keep all local segments while the bucket hangs, and report the backlog', async () => {
    const cluster = await UploadingCluster.with(TIERED, { replicas: [1, 2] })
    cluster.bucket.outage('hangs', HOUR_US)
    await cluster.write(7)
    await cluster.pass(11_000)
    expect([1, 2].map((id) => cluster.named(id, 't').log.logStart)).toEqual([0, 0])
    expect(cluster.status.topics).toMatchObject([
      { pendingSegments: 3, blocked: expect.stringContaining('cannot upload') },
    ])
    expect(cluster.logged('segments remain to be uploaded')).toBe(1)
    cluster.bucket.heal()
    await cluster.reaches(() => cluster.leader.log.logStart === 12 && cluster.keys.length === 4)
    await cluster.pass(2000)
    expect(cluster.status.topics).toMatchObject([{ pendingSegments: 0, oldestPendingMs: 0, blocked: null }])
  })

  it('begin at a log start in the middle of a batch', async () => {
    const cluster = await UploadingCluster.with({})
    await cluster.write(7)
    await cluster.answer((done) => cluster.leader.deleteRecords(7, done))
    await cluster.configure(TIERED)
    await cluster.reaches(() => cluster.leader.log.logStart === 12)
    expect([cluster.leader.logStart, cluster.uploaded[0]?.baseOffset]).toEqual([7, 6])
  })

  it('may be enabled while DeleteRecords waits for a follower', async () => {
    const cluster = await UploadingCluster.with({}, { replicas: [1, 2] })
    await cluster.write(1)
    const lowWatermarks: number[] = []
    cluster.hardware(2).stall(300_000)
    cluster.leader.deleteRecords(2, (_, offset) => lowWatermarks.push(offset))
    await cluster.configure(TIERED)
    await cluster.reaches(() => lowWatermarks.length > 0)
    expect([lowWatermarks, cluster.head.startOffset]).toEqual([[2], 2])
  })

  it('include an idle active segment after remote.log.roll.ms, and then make no requests', async () => {
    const cluster = await UploadingCluster.with(TIERED, { broker: { 'remote.log.roll.ms': '3000' } })
    await cluster.write(1)
    await cluster.reaches(() => cluster.head.endOffset === 2)
    const { requests } = cluster.status
    await cluster.pass(7000)
    expect(cluster.status.requests).toEqual(requests)
    expect(cluster.head.version).toBe(1)
  })

  it.each(['fsync', 'pagecache'] as const)(
    'empty the disks of all replicas of an idle topic, with %s',
    async (flushMode) => {
      const topic = { ...TIERED, 'local.retention.ms': '1000' }
      const cluster = await UploadingCluster.with(topic, { replicas: [1, 2], config: { flushMode } })
      await cluster.write(3)
      await cluster.reaches(() => [1, 2].every((id) => cluster.named(id, 't').log.sizeBytes === 0))
      expect(cluster.head).toMatchObject({ startOffset: 0, endOffset: 6 })
    },
  )

  it('wait for an open transaction, and record that a later segment aborts it', async () => {
    const cluster = await UploadingCluster.with(TIERED)
    const producer = { producerId: 7, producerEpoch: 0 }
    const batch = batchOf(['a'], cluster.wallMs, { ...producer, baseSequence: 0, transactional: true })
    await cluster.answer((done) => cluster.leader.produced.append(batch, -1, done))
    await cluster.write(3)
    await cluster.pass(1000)
    expect(cluster.keys).toEqual([])
    expect(cluster.status.topics[0]?.blocked).toContain('open transaction at offset 0')
    await cluster.answer((done) =>
      cluster.leader.transactions.end({ ...producer, commit: false, coordinatorEpoch: 0, raisedEpoch: false }, done),
    )
    await cluster.reaches(() => cluster.head.endOffset === 5)
    expect(cluster.uploaded[0]?.aborted).toMatchObject([{ producerId: 7, firstOffset: 0, lastOffset: 7 }])
  })

  it('leave a hole, and keep the older remote records, if the local log starts above the head', async () => {
    const cluster = await UploadingCluster.with(TIERED)
    await cluster.write(3)
    await cluster.reaches(() => cluster.head.endOffset === 4)
    cluster.bucket.outage('refused', 1_000_000)
    await cluster.write(4)
    cluster.leader.step({ kind: 'logStart', offset: 8 })
    await cluster.reaches(() => cluster.logged('the remote tier lacks these offsets') === 1)
    expect(cluster.manifest).toMatchObject({ startOffset: 0, segments: [{ endOffset: 4 }, { baseOffset: 8 }] })
  })

  it('keep to a rate that can be changed', async () => {
    const cluster = await UploadingCluster.with(TIERED)
    cluster.set(ALL_BROKERS, 'remote.log.manager.copy.max.bytes.per.second', '10')
    await cluster.pass(50)
    await cluster.write(9)
    await cluster.pass(5000)
    expect(cluster.status.requests.upload.bytes).toBeLessThan(2500)
    cluster.set(ALL_BROKERS, 'remote.log.manager.copy.max.bytes.per.second', '100000')
    await cluster.reaches(() => cluster.head.endOffset === 16)
    expect(cluster.status.requests.upload).toMatchObject({ requests: 4, failures: 0 })
  })

  it('stop at a missing manifest, and remove nothing, until its records are deleted', async () => {
    const broker = { 'remote.log.sweep.interval.ms': '500' }
    const cluster = await UploadingCluster.with(TIERED, { replicas: [1, 2], broker })
    await cluster.write(3)
    await cluster.reaches(() => cluster.head.endOffset === 4)
    cluster.bucket.objects.delete(objectKey(cluster.leader, cluster.head.manifest as string))
    cluster.controller.force('t', { leader: 2 })
    await cluster.pass(500)
    await cluster.write(2)
    await cluster.pass(3000)
    expect(cluster.status.topics[0]?.blocked).toContain('the manifest is missing or corrupt')
    expect([cluster.head.endOffset, cluster.keys.length, cluster.status.requests.upload.requests]).toEqual([4, 2, 1])
    await cluster.answer((done) => cluster.leader.deleteRecords(4, done))
    await cluster.reaches(() => cluster.head.endOffset === 8 && cluster.keys.length === 2)
  })
})

describe('a missing page', () => {
  it.each(['are deleted', 'expire'])('does not stop uploads, and is reported until its records %s', async (end) => {
    using _ = overrideLimits({ manifestSegments: 2 })
    const cluster = await UploadingCluster.with(TIERED, { replicas: [1, 2] })
    await cluster.write(7)
    await cluster.reaches(() => cluster.head.endOffset === 12)
    cluster.bucket.objects.delete(objectKey(cluster.leader, cluster.manifest.pages[0]?.name as string))
    cluster.controller.force('t', { leader: 2 })
    await cluster.pass(10_000)
    await cluster.answer((done) => cluster.leader.deleteRecords(1, done))
    await cluster.write(2)
    await cluster.reaches(() => cluster.head.endOffset >= 16)
    expect(cluster.status.topics[0]?.blocked).toMatch(/page is missing or corrupt.*deleting those below offset 8$/)
    if (end === 'expire') await cluster.configure({ ...TIERED, 'retention.ms': '9000' })
    else await cluster.answer((done) => cluster.leader.deleteRecords(8, done))
    await cluster.pass(3000)
    expect(cluster.status.topics[0]?.blocked).toBeNull()
    expect(cluster.head.startOffset).toBe(end === 'expire' ? 12 : 8)
    expect(cluster.keys).toHaveLength(cluster.head.segments + cluster.manifest.pages.length + 1)
  })
})

describe.each([[[1]], [[2]], [[1, 2]]])(
  'the disks of the brokers %j that an outage of the bucket has filled',
  (ids) => {
    it.each(['the bucket is back', 'retention is lowered'])('get room when %s', async (remedy) => {
      const cluster = await UploadingCluster.with(TIERED, { replicas: [1, 2] })
      cluster.bucket.outage('refused', HOUR_US)
      await cluster.write(11)
      for (const id of ids) cluster.limitDisk(id, 8000)
      await cluster.reaches(() => ids.every((id) => cluster.named(id, 't').unwritable))
      await cluster.pass(2000)
      expect([1, 2].map((id) => cluster.named(id, 't').log.logStart)).toEqual([0, 0])
      if (remedy === 'the bucket is back') cluster.bucket.heal()
      else await cluster.configure({ ...TIERED, 'retention.bytes': '3000' })
      await cluster.reaches(() => ids.every((id) => !cluster.named(id, 't').unwritable))
      await cluster.reaches(() => cluster.controller.partition('t').isr.length === 2)
      await cluster.write(1)
      expect(cluster.leader.logStart).toBe(remedy === 'the bucket is back' ? 0 : 16)
    })
  },
)

describe('total retention', () => {
  it('counts a segment that is in both tiers once', async () => {
    const cluster = await UploadingCluster.with({ 'remote.storage.enable': 'true', 'retention.bytes': '5000' })
    await cluster.write(11)
    await cluster.pass(3000)
    expect(cluster.manifest).toMatchObject({ startOffset: 12, endOffset: 20 })
    expect(cluster.keys).toHaveLength(3)
  })

  it.each([
    [{ 'retention.bytes': '3000' }, 16],
    [{ 'retention.ms': '5000' }, 22],
  ])('frees the local disk by %o while the bucket is down', async (limit, start) => {
    const cluster = await UploadingCluster.with({ ...TIERED, ...limit })
    await cluster.write(3)
    await cluster.reaches(() => cluster.leader.log.logStart === 4)
    cluster.bucket.outage('hangs', HOUR_US)
    await cluster.write(8)
    await cluster.reaches(() => cluster.leader.log.logStart === start)
    expect(cluster.head).toMatchObject({ startOffset: start, endOffset: 4 })
  })

  it('waits an hour after a startup with a clock that is far ahead', async () => {
    const cluster = await UploadingCluster.with({ ...TIERED, 'retention.ms': String(365 * DAY_MS) })
    const { clock } = cluster.hardware(1)
    await cluster.write(5)
    await cluster.reaches(() => cluster.leader.log.logStart === 8)
    await cluster.stop(1)
    clock.jump(1000 * DAY_MS)
    cluster.start(1)
    await cluster.pass(5000)
    expect(cluster.head).toMatchObject({ startOffset: 0, endOffset: 10 })
    await cluster.starve(1, HOUR_US / 1000)
    await cluster.reaches(() => cluster.keys.length === 1)
    expect(cluster.head.startOffset).toBe(10)
  })

  it('waits an hour if the broker has no past to compare its clock with, as after a restore from the bucket', async () => {
    const cluster = await UploadingCluster.with({ ...TIERED, 'retention.ms': String(365 * DAY_MS) })
    await cluster.write(5)
    await cluster.reaches(() => cluster.leader.log.logStart === 8)
    using restore = vi.spyOn(TrustedClock.prototype, 'restore').mockReturnValueOnce()
    for (const jumpMs of [1000 * DAY_MS, 0]) {
      await cluster.stop(1)
      cluster.hardware(1).clock.jump(jumpMs)
      cluster.start(1)
      await cluster.pass(5000)
      expect(cluster.head.startOffset).toBe(0)
    }
    expect(restore).toHaveBeenCalledTimes(2)
    await cluster.starve(1, HOUR_US / 1000)
    await cluster.reaches(() => cluster.head.startOffset === 10)
  })

  it('counts the age of a segment without timestamps from its last write, not from its upload', async () => {
    const cluster = await UploadingCluster.with({})
    await cluster.answer((done) => cluster.leader.produced.append(batchOf(['a'.repeat(2000)], -1), -1, done))
    await cluster.write(3)
    await cluster.pass(6000)
    await cluster.configure({ ...TIERED, 'retention.ms': '8000' })
    await cluster.reaches(() => cluster.leader.log.logStart >= 5)
    expect([cluster.head.startOffset, cluster.manifest.segments[0]?.maxTimestamp]).toEqual([0, -1])
    await cluster.pass(4000)
    expect(cluster.head.startOffset).toBe(7)
  })

  it('applies to a topic whose uploads are disabled', async () => {
    const topic = { 'remote.storage.enable': 'true', 'remote.log.copy.disable': 'true', 'retention.ms': '2000' }
    const cluster = await UploadingCluster.with(topic)
    await cluster.write(5)
    await cluster.reaches(() => cluster.leader.log.sizeBytes === 0)
    expect(cluster.status.requests.upload.requests).toBe(0)
  })
})

describe('the objects of a topic', () => {
  it('are removed when tiered storage is disabled', async () => {
    const cluster = await UploadingCluster.with(TIERED)
    await cluster.write(5)
    await cluster.reaches(() => cluster.leader.log.logStart === 8)
    await cluster.configure({ 'remote.log.delete.on.disable': 'true' })
    await cluster.pass(500)
    expect([cluster.keys, cluster.leader.logStart]).toEqual([[], 8])
  })

  it('are not listed more often if the bucket denies aborting uploads', async () => {
    const cluster = await UploadingCluster.with(TIERED)
    const { context, tiering } = cluster.broker(1)
    const store = tiering?.store as ObjectStore
    store.abortUploads = (prefix, _, done) =>
      context.world.timers.after(0, () => done(new IoError('EACCES', prefix, 'denied')))
    await cluster.write(5)
    await cluster.reaches(() => cluster.head.endOffset === 8)
    await cluster.configure({ 'remote.log.delete.on.disable': 'true' })
    await cluster.pass(5000)
    expect([cluster.keys, cluster.status.failures]).toEqual([[], 1])
    cluster.controller.deleteTopic('t')
    await cluster.pass(5000)
    expect(tiering?.status().failures).toBe(2)
  })

  it('are removed with it, including a late one, and unknown prefixes stay', async () => {
    const cluster = await UploadingCluster.with(TIERED, { broker: { 'remote.log.sweep.interval.ms': '2000' } })
    await cluster.write(5)
    await cluster.reaches(() => cluster.head.endOffset === 8)
    const late = cluster.keys[0] as string
    const foreign = 'topics/t~AAAAAAAAAAAAAAAAAAAAAQ/0/x'
    cluster.controller.deleteTopic('t')
    await cluster.pass(500)
    expect(cluster.keys).toEqual([])
    for (const key of [late, foreign]) cluster.bucket.objects.set(key, new Uint8Array(1))
    await cluster.reaches(() => cluster.controller.image.deletedTieredTopics.size === 0)
    expect(cluster.keys).toEqual([foreign])
    expect(cluster.logged('that this cluster does not know')).toBeGreaterThan(0)
    cluster.bucket.objects.set(late, new Uint8Array(1))
    await cluster.pass(5000)
    expect(cluster.keys).toEqual([foreign])
  })
})
