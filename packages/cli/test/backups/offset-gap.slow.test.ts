import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { Kafka, logLevel } from 'kafkajs'
import { expect, it, onTestFinished } from 'vitest'
import { connectTo, run } from '../command.ts'
import { RARE_POINTS, Site, valuesOf, until } from '../restore-site.ts'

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
