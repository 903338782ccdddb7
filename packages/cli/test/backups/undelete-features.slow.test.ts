// Tests how undeleting a topic interacts with other topic features.
import { createClient, text } from '@millrace/client'
import type { TestCluster, TestClusterOptions } from '@millrace/testing'
import { describe, expect, it, onTestFinished } from 'vitest'
import { RARE_POINTS, Site, TIERED, upload, valuesOf } from '../restore-site.ts'

const POLL = { timeout: 40_000, interval: 50 }
const WORKERS = { group: 'billing', topics: ['orders'], from: 'earliest', value: text } as const
const SCHEDULE = '__scheduled.orders'
const start = (options: TestClusterOptions = {}, site = new Site()) =>
  site.cluster({ topics: { orders: { partitions: 1 }, dead: { partitions: 1 } }, properties: RARE_POINTS, ...options })
const send = (cluster: TestCluster, ...values: string[]) =>
  cluster.send(
    'orders',
    values.map((value) => ({ value })),
  )

function clientOf({ connection }: Pick<TestCluster, 'connection'>) {
  const client = createClient(connection)
  onTestFinished(() => client.close({ timeoutMs: 0 }).catch(() => {}))
  return client
}

describe.each(['consumer', 'queue'] as const)('a running %s with least privilege', (kind) => {
  it.each(['orders', '__retry.billing'])('retries each record once although %s was deleted', async (name) => {
    const onTopic = { resourceType: 'topic', resourceName: name } as const
    const cluster = await start({
      users: { owner: 'secret', operator: 'secret' },
      acls: [
        { ...onTopic, principal: 'User:owner', operation: 'delete' },
        { ...onTopic, principal: 'User:operator', operation: 'read' },
        { ...onTopic, principal: 'User:operator', operation: 'create' },
        { resourceType: 'cluster', resourceName: 'kafka-cluster', principal: 'User:operator', operation: 'alter' },
      ],
    })
    const application = { user: 'billing', kind, group: 'billing', topics: ['orders'], retryTopic: '__retry.billing' }
    const client = clientOf(await cluster.addApplication(application))
    const calls: string[] = []
    const handle = ({ value }: { value: unknown }, { attempt }: { attempt: number }): void => {
      calls.push(`${String(value)}${attempt}`)
      if (attempt === 1) throw new Error('down')
    }
    const options = { retry: { delays: ['10m'] } } as const
    void (kind === 'queue' ? client.queue(WORKERS).run(options, handle) : client.consumer(WORKERS).run(options, handle))
    const fail = async (value: string) => {
      await send(cluster, value)
      await expect.poll(() => valuesOf(cluster, '__scheduled.__retry.billing'), POLL).toContain(value)
      // Wait for the commit now, because advancing the clock will expire the member's session.
      await cluster.caughtUp('billing')
    }
    await fail('a')
    await cluster.advance('11m')
    await expect.poll(() => calls, POLL).toEqual(['a1', 'a2'])
    await fail('b')
    expect(await clientOf(cluster.login('owner')).admin.backUpAndDeleteTopic(name)).toMatchObject({ problem: null })
    await cluster.advance('11m')
    expect(await clientOf(cluster.login('operator')).admin.undeleteTopic(name)).toMatchObject({ isComplete: true })
    await fail('c')
    await cluster.advance('11m')
    await expect.poll(() => calls.toSorted(), POLL).toEqual(['a1', 'a2', 'b1', 'b2', 'c1', 'c2'])
  })
})

it('a queue skips the lost records that it had not finished', async () => {
  const cluster = await start()
  const { admin } = cluster.client
  await send(cluster, 'held', 'done')
  await admin.backUpCluster()
  await send(cluster, 'held and lost', 'done and lost')
  const first = clientOf(cluster)
  void first
    .queue(WORKERS)
    .run({ concurrency: 4 }, async ({ value }) => {
      if (value?.startsWith('held') === true) await new Promise(() => {})
    })
    .catch(() => {})
  await expect.poll(() => admin.shareGroups.offsets('billing'), POLL).toMatchObject([{ lag: 2 }])
  await admin.deleteTopic('orders', { skipBackup: true })
  await first.close({ timeoutMs: 0 }).catch(() => {})
  await admin.undeleteTopic('orders')
  const seen: unknown[] = []
  void cluster.client.queue(WORKERS).run(({ value }) => void seen.push(value))
  await send(cluster, 'new')
  await expect.poll(() => admin.shareGroups.offsets('billing'), POLL).toMatchObject([{ offset: 5, lag: 0 }])
  expect(seen).toEqual(['held', 'new'])
})

it('dead letters that were sent back are not sent again', async () => {
  const cluster = await start()
  const { client } = cluster
  const consumer = client.consumer(WORKERS)
  void consumer.run({ deadLetter: 'dead' }, () => Promise.reject(new Error('down')))
  await send(cluster, 'a')
  await cluster.records('dead', { count: 1 })
  await consumer.close()
  const sendBack = () => client.deadLetters.sendBack('dead', { origin: 'orders' })
  expect(await sendBack()).toMatchObject({ sent: 1 })
  for (const name of ['dead', 'dead.sent-back']) await client.admin.backUpAndDeleteTopic(name)
  await client.admin.undeleteTopic('dead')
  expect(await sendBack()).toMatchObject({ sent: 0 })
  await client.admin.backUpAndDeleteTopic('dead.sent-back')
  await expect(sendBack()).rejects.toMatchObject({ fix: expect.stringContaining('topic undelete dead.sent-back') })
  await client.admin.undeleteTopic('dead.sent-back')
  expect(await sendBack()).toMatchObject({ sent: 0 })
})

it('a schedule does not come back before its topic', async () => {
  const cluster = await start()
  const { admin } = cluster.client
  await cluster.client.producer().send({ topic: 'orders', value: 'scheduled', deliverAfter: '10m' })
  await admin.backUpAndDeleteTopic('orders')
  await expect(admin.undeleteTopic(SCHEDULE)).rejects.toMatchObject({ fix: expect.stringMatching(/undelete orders$/) })
  await cluster.advance('11m')
  await admin.undeleteTopic('orders')
  await expect.poll(() => valuesOf(cluster, 'orders'), POLL).toEqual(['scheduled'])
})

it('a scheduled record waits again if the point has only the first half of its delivery', async () => {
  const cluster = await start({ topics: { orders: { partitions: 1, configs: { 'scheduler.enable': 'false' } } } })
  const { client } = cluster
  await client.producer().send({ topic: 'orders', value: 'scheduled', scheduleId: 'id', deliverAfter: 1 })
  await client.producer({ transactionalId: SCHEDULE }).transaction(async (tx) => {
    await tx.send({ topic: SCHEDULE, key: 'id', value: null })
    await client.admin.backUpCluster()
    await tx.send({ topic: 'orders', value: 'scheduled' })
  })
  await client.admin.deleteTopic('orders', { skipBackup: true })
  await client.admin.undeleteTopic('orders')
  await client.admin.alterTopicConfigs('orders', { 'scheduler.enable': 'true' })
  await expect.poll(() => valuesOf(cluster, 'orders'), POLL).toEqual(['scheduled'])
})

it('a tiered topic has neither aborted nor lost records, also after a restore of its cluster', async () => {
  const site = new Site()
  const cluster = await start({ topics: { orders: { partitions: 1, configs: TIERED } } }, site)
  const { admin } = cluster.client
  const producer = cluster.client.producer({ transactionalId: 'checkout' })
  const transact = (value: string) =>
    producer.transaction(async (tx) => {
      await tx.send({ topic: 'orders', value })
      if (value === 'aborted') throw new Error(value)
    })
  await expect(transact('aborted')).rejects.toThrow('aborted')
  await upload(cluster, 'orders', ['a'])
  await admin.backUpCluster()
  await transact('lost')
  await upload(cluster, 'orders', ['lost too'])
  await admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 6 }])
  await admin.deleteTopic('orders', { skipBackup: true })
  await admin.undeleteTopic('orders')
  await transact('b')
  await upload(cluster, 'orders', ['c'])
  expect(await valuesOf(cluster, 'orders')).toEqual(['a', 'b', 'c'])
  await admin.backUpCluster()
  cluster.kill(1)

  const next = await start({ topics: {} }, site)
  expect(await site.report(next)).toMatchObject({ damage: [] })
  await send(next, 'd')
  await next.client.admin.backUpAndDeleteTopic('orders')
  await next.client.admin.undeleteTopic('orders')
  expect(await valuesOf(next, 'orders')).toEqual(['a', 'b', 'c', 'd'])
})
