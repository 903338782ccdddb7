import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { text } from '@millrace/client'
import { createClientIn } from '@millrace/client/internal'
import type { TestCluster } from '@millrace/testing'
import { expect, it, onTestFinished } from 'vitest'
import { PROCESS } from '../../../sdk/client/src/process-world.ts'
import { Site, valuesOf, until } from '../restore-site.ts'

const PROTOCOLS = ['classic', 'consumer'] as const
const properties = { 'backup.interval.ms': '3600000', 'remote.log.snapshot.interval.ms': '3600000' }

/**
 * Creates a client that always connects to the current cluster, as if the restored cluster had taken over the old
 * address.
 */
function followingClient(current: () => TestCluster) {
  const connect: typeof PROCESS.connect = ({ host }, ...rest) =>
    PROCESS.connect({ host, port: Number(current().bootstrap[0]?.split(':')[1]) }, ...rest)
  const client = createClientIn({ ...PROCESS, connect }, current().connection)
  onTestFinished(() => client.close({ timeoutMs: 0 }))
  return client
}

it('clients that keep running during a restore continue at the restored offsets', { timeout: 120_000 }, async () => {
  const site = new Site()
  const topics = Object.fromEntries(['orders', ...PROTOCOLS].map((name) => [name, { partitions: 1 }]))
  let cluster: TestCluster = await site.cluster({ topics, properties })
  const client = followingClient(() => cluster)
  const producer = client.producer()
  const order = (...values: string[]) => producer.sendAll(values.map((value) => ({ topic: 'orders', value })))
  const failures: unknown[] = []
  const applications = PROTOCOLS.map((protocol) => {
    const options = { protocol, topics: ['orders'], value: text }
    const reader = client.consumer({ ...options, group: `read-${protocol}` })
    const copier = client.consumer({ ...options, group: `copy-${protocol}` })
    const seen: unknown[] = []
    const reading = reader.run(({ value }) => seen.push(value))
    const copying = copier.runInTransactions(client.producer({ transactionalId: protocol }), (records, tx) =>
      tx.sendAll(records.map(({ value }) => ({ topic: protocol, value }))),
    )
    Promise.all([reading, copying]).catch((error: unknown) => failures.push(error))
    return { protocol, seen, consumers: [reader, copier] }
  })
  const committed = async (offset: number): Promise<void> => {
    for (const group of PROTOCOLS.flatMap((protocol) => [`read-${protocol}`, `copy-${protocol}`]))
      await until(
        async () => failures.length > 0 || (await cluster.client.admin.groups.offsets(group))[0]?.offset === offset,
      )
    expect(failures).toEqual([])
  }
  const consumers = applications.flatMap((app) => app.consumers)

  await order('handled')
  await committed(1)
  for (const consumer of consumers) consumer.pause({ topic: 'orders', partition: 0 })
  await order('pending')
  await cluster.client.admin.backUpCluster()
  for (const consumer of consumers) consumer.resume({ topic: 'orders', partition: 0 })
  await order('lost')
  await committed(3)
  for (const { seen } of applications) seen.length = 0
  cluster.kill(1)

  const next = await site.cluster({ properties })
  await site.report(next)
  cluster = next
  await order('new 1', 'new 2')
  await committed(RESTORE_OFFSET_GAP + 4)
  for (const { protocol, seen } of applications) {
    expect(seen.slice(-3)).toEqual(['pending', 'new 1', 'new 2'])
    await expect.poll(() => valuesOf(next, protocol)).toEqual(['handled', 'pending', 'new 1', 'new 2'])
  }
})

it('a running consumer reads a partition that is added again after a restore', { timeout: 120_000 }, async () => {
  const site = new Site()
  const kept = { ...properties, 'backup.retention.ms': '3600000' }
  let cluster = await site.cluster({ topics: { orders: { partitions: 1 } }, properties: kept })
  const { takenAt } = await cluster.client.admin.backUpCluster()
  await cluster.client.admin.createPartitions('orders', 2)
  // Restart the broker to bump the leader epochs.
  await cluster.stop(1)
  await cluster.start(1)
  await cluster.send('orders', [{ value: 'lost', partition: 1 }])
  const seen: unknown[] = []
  followingClient(() => cluster)
    .consumer({ group: 'readers', topics: ['orders'], value: text })
    .run(({ value }) => seen.push(value))
    .catch((error: unknown) => seen.push(error))
  await until(() => seen.length > 0)
  cluster.kill(1)

  const next = await site.cluster({ properties: kept })
  await next.client.admin.restoreCluster(site.url, { at: takenAt })
  await next.client.admin.createPartitions('orders', 2)
  await next.send('orders', [{ value: 'new', partition: 1 }])
  cluster = next
  await expect.poll(() => seen, { timeout: 40_000 }).toEqual(['lost', 'new'])
})
