import { ErrorCode, IoError, type ObjectDone } from '@millrace/base'
import { encodeBatch, readRecords, splitBatches } from '@millrace/records'
import { Bucket, listPoints, objectKey, openPoint, readLogs, type RestorePoint } from '@millrace/tiering'
import { expect, it, vi } from 'vitest'
import type { Backups } from '../../src/index.ts'
import { batchOf } from '../cluster.ts'
import { TIERED, UploadingCluster } from '../tiering/uploading-cluster.ts'

const ALL_BROKERS = { resourceKind: 4, resourceName: '' }
const QUICK = { 'backup.interval.ms': '1000', 'backup.retention.ms': '10000', 'remote.log.sweep.interval.ms': '2000' }

/** A cluster that takes restore points. */
class Site {
  readonly cluster: UploadingCluster

  constructor(cluster: UploadingCluster) {
    this.cluster = cluster
    cluster.controller.onForward = () => ({ error: ErrorCode.NONE, body: new Uint8Array(0) })
    for (const id of cluster.running) this.enable(id)
  }

  static async with(...args: Parameters<typeof UploadingCluster.with>): Promise<Site> {
    const site = new Site(await UploadingCluster.with(...args))
    await site.take()
    return site
  }

  enable(id: number): void {
    this.backups(id).enable()
    this.backups(id).start()
  }

  backups(id = this.cluster.running.at(-1) ?? 0): Backups {
    return this.cluster.broker(id).backups ?? expect.unreachable()
  }

  get store() {
    return this.cluster.broker(this.cluster.running[0] ?? 0).tiering?.unguardedStore ?? expect.unreachable()
  }

  get bucket(): Bucket {
    return new Bucket(this.store, this.cluster.broker(this.cluster.running[0] ?? 0).context.world)
  }

  async settle<T>(promise: Promise<T>): Promise<T> {
    await this.cluster.answer((done) => void promise.then(done, done))
    return promise
  }

  take(): ReturnType<Backups['takePoint']> {
    return this.settle(this.backups().takePoint())
  }

  points(): Promise<RestorePoint[]> {
    const { bucket } = this
    return this.settle(listPoints(bucket).then((listed) => Promise.all(listed.map((one) => openPoint(bucket, one)))))
  }

  /** The first character of each value in the packs of the newest point. */
  async values(): Promise<string> {
    const point = (await this.points()).at(-1) ?? expect.unreachable()
    const read = async (): Promise<string> => {
      let text = ''
      for await (const { batches } of readLogs(this.bucket, point, point.logs))
        for (const batch of splitBatches(batches))
          for (const { value } of readRecords(batch, 0)) text += String.fromCharCode(value?.[0] ?? 0)
      return text
    }
    return this.settle(read())
  }
}

it('never has an effect without its cause, although they are on different brokers', async () => {
  const site = await Site.with({}, { replicas: [1, 2, 3], broker: { 'backup.interval.ms': '20' } })
  const { cluster } = site
  await cluster.topic('ring', [[1], [2], [3]])
  // Broker 3 notes its offsets late.
  const { requests, context } = cluster.broker(1)
  const send = requests.send.bind(requests)
  vi.spyOn(requests, 'send').mockImplementation((...args) => {
    context.world.timers.after(args[0] === 3 ? 20_000 : 0, () => send(...args))
  })
  const seen = new Set<number | null>()
  for (let count = 0; count < 3000 && seen.add(site.backups(1).status.pointAt).size < 6; count++) {
    const partition = count % 3
    expect(await cluster.produce(partition + 1, 'ring', partition)).toBe(ErrorCode.NONE)
  }
  await site.take()
  const points = await site.points()
  expect(points.length).toBeGreaterThan(5)
  const topicId = cluster.named(1, 'ring').topicId
  for (const { logs } of points) {
    const [a = 0, b = 0, c = 0] = logs.filter((log) => log.topicId === topicId).map(({ endOffset }) => endOffset)
    expect(a >= b && b >= c && c >= a - 1, `${a} ${b} ${c}`).toBe(true)
  }
})

it('holds acknowledgements during a cut, and releases them if the taker stalls', async () => {
  const site = await Site.with({}, { replicas: [1, 2] })
  const { cluster } = site
  await cluster.topic('u', [[2]])
  const replica = cluster.named(2, 'u')
  const taken = site.backups().takePoint()
  await cluster.reaches(() => replica.pin !== null)
  cluster.hardware(1).stall(800_000)
  const acknowledged = vi.fn()
  replica.append(batchOf(['x']), -1, acknowledged)
  await cluster.pass(400)
  expect(acknowledged).not.toHaveBeenCalled()
  await cluster.pass(200)
  expect(acknowledged).toHaveBeenCalled()
  await site.settle(taken)
  expect(await site.values()).toBe('x')
})

it('uploads only new records after the taker and leader has failed', async () => {
  const site = await Site.with({}, { replicas: [1, 2, 3] })
  await site.cluster.write(2)
  await site.take()
  site.cluster.kill(1)
  await site.cluster.pass(1000)
  await site.cluster.write(1)
  expect((await site.take()).uploadedBytes).toBe(site.cluster.batch().length)
  expect(await site.values()).toBe('ababab')
})

it('takes no point of an idle cluster, and all brokers know that the newest one is current', async () => {
  const site = await Site.with({}, { replicas: [1, 2], broker: QUICK })
  const { takenMs } = await site.take()
  await site.cluster.pass(45_000)
  expect(await site.points()).toMatchObject([{ takenMs }])
  for (const id of [1, 2]) {
    expect(site.backups(id).status).toMatchObject({ pointAt: takenMs, failure: null })
    expect(site.backups(id).status.ageMs).toBeLessThan(2000)
  }
})

it('names a partition without a leader, and goes on when its topic opts out', async () => {
  const site = await Site.with({}, { replicas: [1, 2] })
  await site.cluster.topic('u', [[2]])
  site.cluster.kill(2)
  await expect(site.take()).rejects.toThrow('u-0 has no leader')
  site.cluster.set({ resourceKind: 2, resourceName: 'u' }, 'backup.enable', 'false')
  expect(await site.take()).toMatchObject({ partitions: 1, uncoveredTopics: 1 })
})

it('covers the untiered topics of an upgraded cluster only when its operator says so', async () => {
  const site = await Site.with(TIERED)
  const { cluster } = site
  await cluster.topic('u', [[1]])
  cluster.controller.commit([
    { name: 'config', value: { resourceKind: 4, resourceName: 'founding', name: 'backups', value: null } },
  ])
  await cluster.pass(50)
  expect(await site.take()).toMatchObject({ partitions: 1, uncoveredTopics: 1 })
  cluster.set(ALL_BROKERS, 'log.backup.enable', 'true')
  expect(await site.take()).toMatchObject({ partitions: 2, uncoveredTopics: 0 })
})

it('does not compact a value of the cut away before it is uploaded', async () => {
  const topic = { 'cleanup.policy': 'compact', 'min.cleanable.dirty.ratio': '0', 'segment.ms': '10' }
  const site = await Site.with(topic, { broker: { 'log.cleaner.backoff.ms': '100' } })
  const { cluster } = site
  const write = async (value: string): Promise<void> => {
    const batch = encodeBatch([{ key: Buffer.from('k'), value: Buffer.from(value), timestamp: cluster.wallMs }])
    await cluster.answer((done) => cluster.leader.append(batch, -1, done))
    await cluster.pass(100)
  }
  await write('a')
  const { log } = cluster.leader
  const read = log.readProven.bind(log)
  vi.spyOn(log, 'readProven').mockImplementationOnce((...args) => {
    cluster.broker(1).context.world.timers.after(25_000_000, () => {
      const cached = read(...args)
      if (cached !== null) args[3](null, cached)
    })
    return null
  })
  const taken = site.backups().takePoint()
  await cluster.reaches(() => cluster.leader.pin !== null)
  for (const value of 'bcd') await write(value)
  await site.settle(taken)
  expect(await site.values()).toBe('a')
  await cluster.reaches(() => log.inspection.cleanedEnd === 3)
})

it.each(['records', 'topic', 'tier', 'records, with a restart'])(
  'keeps tiered objects until their points expire: deleted %s',
  async (what) => {
    const site = await Site.with(TIERED, { broker: QUICK })
    const { cluster } = site
    await cluster.write(7)
    await cluster.reaches(() => cluster.head.endOffset === 12)
    await site.take()
    expect(await site.values()).toBe('ab')
    const { leader, manifest, head } = cluster
    const keys = [head.manifest ?? '', ...manifest.segments.map(({ name }) => name)].map((name) =>
      objectKey(leader, name),
    )
    if (what === 'topic') cluster.controller.deleteTopic('t')
    else if (what === 'tier')
      await cluster.configure({ 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' })
    else await cluster.answer((done) => leader.deleteRecords(12, done))
    await cluster.pass(2000)
    if (what.endsWith('restart')) {
      await cluster.stop(1)
      cluster.start(1)
      site.enable(1)
    }
    await cluster.pass(7000)
    expect(cluster.keys).toEqual(expect.arrayContaining(keys))
    await cluster.reaches(() => !keys.some((key) => cluster.keys.includes(key)))
  },
)

it('frees a full store of a deleted topic, although the newest point has it', async () => {
  const site = await Site.with(TIERED, { broker: QUICK })
  const { cluster, store } = site
  await cluster.write(7)
  await cluster.reaches(() => cluster.head.endOffset === 12)
  await site.take()
  const refuse = (key: string, _: unknown, done: ObjectDone<void>) =>
    cluster.broker(1).context.world.timers.after(0, () => done(new IoError('EOTHER', key, 'the quota is exceeded')))
  const spies = [
    vi.spyOn(store, 'put').mockImplementation(refuse),
    vi.spyOn(store, 'upload').mockImplementation(refuse),
  ]
  cluster.controller.deleteTopic('t')
  await cluster.pass(8000)
  expect(cluster.keys).not.toEqual([])
  expect(site.backups().status.failure).toContain('lower backup.retention.ms')
  await cluster.reaches(() => cluster.keys.length === 0)
  for (const spy of spies) spy.mockRestore()
  expect(await site.take()).toMatchObject({ partitions: 0 })
})
