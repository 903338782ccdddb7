import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { connectTo, run } from '../command.ts'
import { Site, valuesOf } from '../restore-site.ts'

const POLL = { timeout: 40_000, interval: 50 }
const RARE_POINTS = { 'backup.interval.ms': '3600000', 'backup.retention.ms': '36000000' }

/** Creates a cluster whose restore point has three scheduled records: one delivered, one cancelled and one pending. */
async function withSchedule(site: Site): Promise<TestCluster> {
  const cluster = await site.cluster({ properties: RARE_POINTS })
  await cluster.client.admin.createTopic({ name: 'emails', partitions: 1 })
  const producer = cluster.client.producer()
  for (const [value, deliverAfter] of Object.entries({ delivered: 0, cancelled: 600_000, waiting: 600_000 }))
    await producer.send({ topic: 'emails', value, scheduleId: value, deliverAfter })
  await producer.cancel({ topic: 'emails', scheduleId: 'cancelled' })
  await cluster.records('emails', { count: 1 })
  await cluster.client.admin.backUpCluster()
  return cluster
}

it('a restored cluster delivers the records that were waiting at the point', async () => {
  const site = new Site()
  await (await withSchedule(site)).close()
  const cluster = await site.cluster()
  await site.report(cluster)
  expect(await valuesOf(cluster, 'emails')).toEqual(['delivered'])
  await cluster.advance('11m')
  await expect.poll(() => valuesOf(cluster, 'emails'), POLL).toEqual(['delivered', 'waiting'])
})

it('the restore of one topic leaves its schedule out, and prints the command that restores it', async () => {
  const cluster = await withSchedule(new Site())
  const { stdout } = await run(['restore', '--topic', 'emails', '--as', 'copy', ...connectTo(cluster)])
  await cluster.advance('11m')
  expect(await valuesOf(cluster, 'copy')).toEqual(['delivered'])
  const command = /millrace (restore --topic __scheduled.emails --as __scheduled.copy --at \S+)/.exec(stdout)?.[1] ?? ''
  expect(await run([...command.split(' '), ...connectTo(cluster)])).toMatchObject({ code: 0 })
  await expect.poll(() => valuesOf(cluster, 'copy'), POLL).toEqual(['delivered', 'waiting'])
})
