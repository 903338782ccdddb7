import { IoError, type ObjectDone } from '@millrace/base'
import { tierGeneration } from '@millrace/metadata'
import { describe, expect, it, vi } from 'vitest'
import { TIERED, UploadingCluster } from './uploading-cluster.ts'

const tiering = (cluster: UploadingCluster, id = 1) => cluster.broker(id).tiering ?? expect.unreachable()
const segments = (cluster: UploadingCluster): number => cluster.keys.filter((key) => key.endsWith('.seg')).length

describe.each(['segments', 'all writes'])('a full store that refuses %s', (refused) => {
  /**
   * Creates a cluster whose object store is full after ten segments. Writes two more segments, whose uploads fail, and
   * then waits longer than `remote.log.owner.lease.ms`.
   */
  async function filled(): Promise<UploadingCluster> {
    const cluster = await UploadingCluster.with(TIERED, { broker: { 'remote.log.owner.lease.ms': '12000' } })
    await cluster.write(21)
    await cluster.reaches(() => cluster.head.endOffset === 40)
    const store = tiering(cluster).unguardedStore
    const { timers } = cluster.broker(1).context.world
    const [put, upload] = [store.put.bind(store), store.upload.bind(store)]
    const refusal = (key: string, done: ObjectDone<void>) =>
      segments(cluster) < 10 ? null : timers.after(0, () => done(new IoError('EOTHER', key, 'quota exceeded')))
    store.upload = (key, source, done) => refusal(key, done) ?? upload(key, source, done)
    if (refused === 'all writes') store.put = (key, bytes, done) => refusal(key, done) ?? put(key, bytes, done)
    await cluster.write(4)
    await cluster.pass(15_000)
    expect(cluster.status.topics[0]?.blocked).toContain('quota exceeded')
    return cluster
  }

  it.each(['retention', 'DeleteRecords'])('is freed by %s, and uploads continue', async (how) => {
    const cluster = await filled()
    if (how === 'retention') await cluster.configure({ ...TIERED, 'retention.bytes': '9000' })
    else await cluster.answer((done) => cluster.leader.deleteRecords(32, done))
    await cluster.pass(10_000)
    expect([cluster.head.startOffset, cluster.head.endOffset, segments(cluster), cluster.uploaded.length]).toEqual([
      32, 48, 4, 4,
    ])
  })

  it('is freed by deleting the topic', async () => {
    const cluster = await filled()
    cluster.controller.deleteTopic('t')
    await cluster.pass(10_000)
    expect([cluster.keys, tiering(cluster).ownership.state]).toEqual([[], 'owned'])
  })
})

it('a cluster with an earlier generation than its bucket neither uploads nor removes', async () => {
  const cluster = await UploadingCluster.with(TIERED)
  const backup = tierGeneration(cluster.controller.image)
  await cluster.write(5)
  await cluster.pass(30_000)
  await cluster.stop(1)
  const before = new Map(cluster.bucket.objects)
  cluster.set({ resourceKind: 4, resourceName: 'tier-generation' }, 'generation', String(backup))
  cluster.start(1)
  await cluster.pass(3000)
  await cluster.write(5)
  await cluster.pass(3000)
  cluster.controller.deleteTopic('t')
  await cluster.pass(30_000)
  expect(tiering(cluster).ownership.state).toBe('outdated')
  expect(cluster.bucket.objects).toEqual(before)
})

describe('requests to the bucket', () => {
  it.each(['idle', 'busy'])(
    'are under 1,500 in 60 leases for the ownership of three %s brokers, and none is a removal',
    async (load) => {
      const cluster = await UploadingCluster.with(TIERED, {
        replicas: [1, 2, 3],
        broker: { 'remote.log.owner.lease.ms': '1000' },
      })
      const brokers = cluster.running.map((id) => tiering(cluster, id))
      const count = () =>
        brokers
          .flatMap((broker) => Object.values(broker.status().requests))
          .reduce((sum, { requests }) => sum + requests, 0)
      const before = count()
      for (let step = 0; step < 600; step++) {
        if (load === 'busy') for (const { ownership } of brokers) ownership.bucketChanged()
        await cluster.pass(100)
        expect(brokers.map(({ ownership }) => ownership.state)).toEqual(['owned', 'owned', 'owned'])
      }
      expect(count() - before).toBeLessThan(1500)
      expect(brokers.map((broker) => broker.status().requests.remove.requests)).toEqual([0, 0, 0])
    },
  )

  it('do not grow with idle partitions, whose garbage is still swept', async () => {
    const broker = { 'remote.log.sweep.interval.ms': '2000', 'remote.log.roll.ms': '100' }
    const cluster = await UploadingCluster.with({}, { broker })
    await cluster.topic(
      'wide',
      Array.from({ length: 40 }, () => [1]),
    )
    cluster.set({ resourceKind: 2, resourceName: 'wide' }, 'remote.storage.enable', 'true')
    for (let at = 0; at < 40; at++)
      await cluster.answer((done) => cluster.named(1, 'wide', at).produced.append(cluster.batch(), -1, done))
    await cluster.pass(10_000)
    expect(segments(cluster)).toBe(40)
    const late = cluster.keys.find((key) => key.endsWith('.seg'))?.replace(/\w{16}\.seg/, `${'0'.repeat(16)}.seg`)
    cluster.bucket.objects.set(late ?? '', new Uint8Array(1))
    const spies = (['list', 'get', 'abortUploads'] as const).map((call) =>
      vi.spyOn(tiering(cluster).unguardedStore, call),
    )
    const { sweepRounds } = cluster.status
    await cluster.reaches(() => cluster.status.sweepRounds >= sweepRounds + 3)
    expect(segments(cluster)).toBe(40)
    expect(spies.reduce((sum, { mock }) => sum + mock.calls.length, 0)).toBeLessThan(30)
  })
})
