import { createTestCluster, type TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { expectIntactReplicas } from '../../../node/testing/test/intact-replicas.ts'
import { propertiesFile } from '../command.ts'
import { RARE_POINTS, Site, valuesOf, until } from '../restore-site.ts'

const TOPICS = { topics: { mirrored: { partitions: 1 } } }

/** Commits one transaction and aborts another. */
async function transact({ client }: TestCluster, topic: string, value: string): Promise<void> {
  const producer = client.producer({ transactionalId: value })
  await producer.transaction((tx) => tx.send({ topic, value }))
  const aborted = producer.transaction(async (tx) => {
    await tx.send({ topic, value: 'aborted' })
    throw new Error('no')
  })
  await expect(aborted).rejects.toThrow('no')
  await until(async () => (await client.admin.transactions.list()).every(({ state }) => state.startsWith('Complete')))
}

/** Changes a byte in the first segment of each of a node's logs. Returns the partitions. */
function damageAll(cluster: TestCluster, id: number): string[] {
  const { broker } = cluster.node(id)
  if (!broker) throw new Error(`node ${id} has no broker`)
  const { context, inspection } = broker
  const logs = Array.from(inspection.replicas(), ({ log }) => log).filter(({ sizeBytes }) => sizeBytes > 0)
  return logs.map(({ topic, partition }) => {
    const path = `/data/${topic}-${partition}/00000000000000000000.log`
    const file = context.world.disk.openBlocking(path, 'append')
    const bytes = new Uint8Array(file.size)
    file.readBlocking(0, bytes)
    bytes[44] = (bytes[44] as number) ^ 1
    file.truncateBlocking(0)
    file.appendBlocking([bytes])
    file.close(() => {})
    return `${topic}-${partition}`
  })
}

it('a restored cluster repairs its mirror, transactional and internal topics', { timeout: 120_000 }, async () => {
  const site = new Site()
  await using source = await createTestCluster(TOPICS)
  const properties = {
    ...RARE_POINTS,
    'migration.source.config': propertiesFile(source),
    'remote.log.owner.lease.ms': '3000',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
  }
  const lost = await site.cluster({ nodes: 3, properties })
  const { topicId } = await source.client.admin.describeTopic('mirrored')
  await lost.client.admin.createTopics([
    { name: 'mirrored', partitions: 1, replicationFactor: 3, configs: { 'mirror.source': `${topicId}:mirrored` } },
    { name: 'orders', partitions: 1, replicationFactor: 3 },
  ])
  await Promise.all([transact(source, 'mirrored', 'a'), transact(lost, 'orders', 'a')])
  await lost.client.admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 1 }])
  await until(async () => (await valuesOf(lost, 'mirrored')).length === 1)
  await lost.client.admin.backUpCluster()
  for (const id of [1, 2, 3]) lost.kill(id)

  const next = await site.cluster({ nodes: 3, properties })
  const { admin } = next.client
  await site.report(next)
  await Promise.all([transact(source, 'mirrored', 'b'), transact(next, 'orders', 'b')])
  await until(async () => (await valuesOf(next, 'mirrored')).length === 2)
  await next.inSync()
  await expectIntactReplicas(next.client)

  const damaged = [1, 2].flatMap((id) => damageAll(next, id))
  expect(damaged).toEqual(expect.arrayContaining(['mirrored-0', '__consumer_offsets-0', '__transaction_state-0']))
  const results = await Promise.all((await admin.listTopics()).map(({ name }) => admin.integrity.verify(name)))
  const found = results.flat().filter(({ status }) => status !== 'intact')
  expect(new Set(found.map(({ topic, partition, status }) => `${topic}-${partition} ${status}`))).toEqual(
    new Set(damaged.map((name) => `${name} repaired`)),
  )

  // The restart empties the caches, so the records below come from the repaired files.
  for (const id of [1, 2, 3]) next.kill(id)
  await Promise.all([1, 2, 3].map((id) => next.start(id)))
  await next.inSync()
  for (const topic of ['mirrored', 'orders']) expect(await valuesOf(next, topic)).toEqual(['a', 'b'])
  expect(await admin.groups.offsets('billing')).toMatchObject([{ offset: 1 }])
  await expectIntactReplicas(next.client)
})
