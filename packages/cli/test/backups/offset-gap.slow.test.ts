import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { Kafka, logLevel } from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo, run } from '../command.ts'
import { failUploads, RARE_POINTS, Site, TIERED, tieringOf, upload, valuesOf, until } from '../restore-site.ts'

it('new records do not reuse lost offsets, and neither consumers nor their lag notice the gap', async () => {
  const site = new Site()
  const topics = { orders: { partitions: 1 }, idle: { partitions: 1 } }
  const lost = await site.cluster({ topics, properties: RARE_POINTS })
  await lost.send('orders', [{ value: 'a' }, { value: 'b' }])
  for (const [group, offset] of Object.entries({ behind: 1, current: 2 }))
    await lost.client.admin.groups.alterOffsets(group, [{ topic: 'orders', partition: 0, offset }])
  await lost.client.admin.backUpCluster()
  await lost.send('orders', [{ value: 'lost' }])
  lost.kill(1)

  const next = await site.cluster({ properties: RARE_POINTS })
  await site.report(next)
  const { admin } = next.client
  expect(await admin.offsets('idle', 0)).toMatchObject({ latest: RESTORE_OFFSET_GAP })
  expect(await admin.groups.offsets('current')).toMatchObject([{ offset: RESTORE_OFFSET_GAP + 2 }])
  await next.send('orders', [{ value: 'c' }])
  expect((await next.records('orders')).map(({ offset }) => offset)).toEqual([0, 1, RESTORE_OFFSET_GAP + 2])
  expect(await valuesOf(next, 'idle')).toEqual([])
  expect(await admin.groups.lag('behind')).toMatchObject({ total: 2 })
  expect((await run(['group', 'describe', 'behind', '--json', ...connectTo(next)])).stdout).toMatch(/"lag": ?2\b/)

  const consumer = new Kafka({ brokers: [...next.bootstrap], logLevel: logLevel.NOTHING }).consumer({
    groupId: 'behind',
    maxWaitTimeInMs: 100,
  })
  onTestFinished(() => consumer.disconnect())
  const seen: string[] = []
  await consumer.subscribe({ topic: 'orders' })
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(String(message.value)) })
  await until(() => seen.length === 2)
  expect(seen).toEqual(['b', 'c'])
})

it.each([
  ['is excluded from backups', []],
  ['is restored from a snapshot', ['--from-snapshot']],
])('a topic that %s starts after a gap, and so do its groups', async (_, args) => {
  const site = new Site()
  const topics = { clicks: { partitions: 1, configs: { 'backup.enable': 'false' } } }
  const lost = await site.cluster({ topics, properties: { 'backup.retention.ms': '86400000' } })
  await lost.send('clicks', [{ value: 'a' }, { value: 'b' }])
  await lost.client.admin.groups.alterOffsets('stats', [{ topic: 'clicks', partition: 0, offset: 1 }])
  await lost.client.admin.backUpCluster()
  await site.snapshot()
  lost.kill(1)

  const next = await site.cluster({ nodes: 2, properties: RARE_POINTS })
  await site.report(next, ...args)
  const start = RESTORE_OFFSET_GAP + 2
  expect(await next.client.admin.offsets('clicks', 0)).toEqual({ earliest: start, latest: start })
  expect(await next.client.admin.groups.offsets('stats')).toMatchObject([{ offset: start }])
  await next.send('clicks', [{ value: 'c' }])
  expect(await next.records('clicks')).toMatchObject([{ offset: start, value: 'c' }])
})

const UNCOVERED = [
  ['is excluded from backups', []],
  ['is restored from a snapshot', ['--from-snapshot']],
] as const

/** Loses a cluster whose tiered topic has uploaded two records of partition 0, and none of partition 1. */
async function loseTiered(site: Site): Promise<void> {
  const topics = { clicks: { partitions: 2, configs: { ...TIERED, 'backup.enable': 'false' } } }
  const lost = await site.cluster({ topics, properties: { 'backup.retention.ms': '86400000' } })
  await upload(lost, 'clicks', ['a', 'b'])
  failUploads(lost, 'topics/')
  for (const partition of [0, 1]) await lost.send('clicks', [{ value: 'lost', partition }])
  for (const [group, offset] of Object.entries({ behind: 1, ahead: 3 }))
    await lost.client.admin.groups.alterOffsets(group, [{ topic: 'clicks', partition: 0, offset }])
  await lost.client.admin.backUpCluster()
  await site.snapshot()
  lost.kill(1)
}

it.each(UNCOVERED)('a tiered topic that %s gets one gap, even if the restore is repeated', async (_, args) => {
  const site = new Site()
  await loseTiered(site)
  const next = await site.cluster({ properties: RARE_POINTS })
  const failure = failUploads(next, 'snapshots/')
  expect((await site.restore(next, ...args)).code).toBe(1)
  failure.mockRestore()
  expect(await site.report(next, ...args)).toMatchObject({
    topics: [{ partitions: [{ endOffset: 2, missing: 1 }, { missing: 1 }] }],
    damage: [],
  })
  const { admin } = next.client
  expect(await admin.groups.offsets('ahead')).toMatchObject([{ offset: RESTORE_OFFSET_GAP + 2 }])
  for (const partition of [0, 1]) await upload(next, 'clicks', ['new'], partition)
  const records = await next.records('clicks')
  expect([0, 1].map((at) => records.filter(({ partition }) => partition === at).map(({ offset }) => offset))).toEqual([
    [0, 1, RESTORE_OFFSET_GAP + 2],
    [RESTORE_OFFSET_GAP + 1],
  ])
  expect(await admin.groups.lag('behind')).toMatchObject({ total: 2 })
})

it.each(UNCOVERED)(
  'a tiered topic that %s keeps its records and gets another gap in a second restore',
  async (_, args) => {
    const site = new Site()
    await loseTiered(site)
    const second = await site.cluster({ properties: RARE_POINTS })
    const { pointAt, loweredOffsets } = await site.report(second, ...args)
    expect(loweredOffsets).toMatchObject([{ group: 'ahead', from: 3, to: 2 }])
    const { sweepRounds } = tieringOf(second).status()
    await until(() => tieringOf(second).status().sweepRounds > sweepRounds + 2)
    second.kill(1)
    const third = await site.cluster({ nodes: 2, properties: RARE_POINTS })
    const source = pointAt === null ? args : ['--at', new Date(pointAt).toISOString()]
    expect(await site.report(third, ...source)).toMatchObject({
      damage: [],
      notes: expect.not.arrayContaining([expect.stringContaining('lacks')]),
    })
    await third.send('clicks', [{ value: 'new', partition: 0 }])
    expect((await third.records('clicks')).map(({ offset }) => offset)).toEqual([0, 1, 2 * RESTORE_OFFSET_GAP + 2])
  },
)

it('a queue does not stop if only the gap was deleted', async () => {
  const site = new Site()
  await loseTiered(site)
  const next = await site.cluster({ properties: RARE_POINTS })
  await site.report(next)
  const { admin } = next.client
  await admin.shareGroups.alterOffsets('jobs', [{ topic: 'clicks', partition: 0, offset: 2 }])
  await admin.deleteRecords('clicks', 0, RESTORE_OFFSET_GAP + 2)
  await next.send('clicks', [{ value: 'new', partition: 0 }])
  const queue = next.client.queue({ group: 'jobs', topics: ['clicks'] })
  const offsets: number[] = []
  await queue.run(({ offset }) => void (offsets.push(offset) && queue.close()))
  expect(offsets).toEqual([RESTORE_OFFSET_GAP + 2])
})
