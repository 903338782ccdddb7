import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createClient, text } from '@millrace/client'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { expectIntactReplicas } from '../../../node/testing/test/intact-replicas.ts'
import { connectTo, run, runConfirmed } from '../command.ts'
import { AUTHORIZER, RARE_POINTS, Site, stallPacks, tieringOf, upload, valuesOf, until } from '../restore-site.ts'

const POLL = { timeout: 40_000, interval: 50 }
const ORDERS = { topic: 'orders', partition: 0 }
const topic = (cluster: TestCluster, ...args: string[]) => run(['topic', ...args, ...connectTo(cluster)])
const contextOf = (cluster: TestCluster) => cluster.node(1).broker?.context ?? expect.unreachable()
const imageOf = (cluster: TestCluster) => contextOf(cluster).image
const backupsOf = (cluster: TestCluster) => cluster.node(1).broker?.backups ?? expect.unreachable()
const send = (cluster: TestCluster, ...values: string[]) =>
  cluster.send(
    'orders',
    values.map((value) => ({ value })),
  )
const start = (options: TestClusterOptions = {}, site = new Site()) =>
  site.cluster({
    topics: { orders: { partitions: 1 } },
    ...options,
    properties: { ...RARE_POINTS, ...options.properties },
  })

function impatient(cluster: TestCluster) {
  const client = createClient({ ...cluster.connection, retryTimeoutMs: 500 })
  onTestFinished(() => client.close({ timeoutMs: 0 }).catch(() => {}))
  return client
}

/** Repeats a call that must never succeed. On a busy machine, it can time out before the broker gives the reason. */
async function expectRefusal(reason: string, call: () => Promise<unknown>): Promise<void> {
  await until(() =>
    call().then(
      () => expect.unreachable('the call succeeded'),
      (error: Error) => error.message.includes(reason),
    ),
  )
}

function expectWritesRefused(cluster: TestCluster, reason: string): Promise<void> {
  const client = impatient(cluster)
  let deliveryTimeoutMs = 0
  return expectRefusal(reason, () => {
    deliveryTimeoutMs += 500
    return client.producer({ deliveryTimeoutMs }).send({ ...ORDERS, value: 'x' })
  })
}

describe('a topic that "topic delete" has deleted', () => {
  it('comes back with its ID, both tiers, its schedule and its stopped groups', async () => {
    const cluster = await new Site().withOrders({ properties: RARE_POINTS })
    const { admin } = cluster.client
    const { topicId } = await admin.describeTopic('orders')
    await admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 2, metadata: 'note' }])
    await admin.shareGroups.alterOffsets('payments', [{ ...ORDERS, offset: 1 }])
    await cluster.client.producer().send({ topic: 'orders', value: 'scheduled', deliverAfter: '10m' })
    await send(cluster, 'c')
    expect((await topic(cluster, 'delete', '--yes', 'orders')).stderr).toContain('millrace topic undelete orders')
    expect((await topic(cluster, 'undelete', 'orders', '--dry-run')).stdout).toMatch(
      /would undelete.*No record is missing[^]*__scheduled.orders[^]*group billing[^]*queue payments/,
    )
    expect(imageOf(cluster).topics.has(topicId)).toBe(false)
    expect(await admin.undeleteTopic('orders')).toMatchObject({ topicId, isComplete: true, notes: [] })
    expect(await admin.groups.offsets('billing')).toMatchObject([{ offset: 2, metadata: 'note' }])
    await expect.poll(() => admin.shareGroups.offsets('payments'), POLL).toMatchObject([{ offset: 1 }])
    await upload(cluster, 'orders', ['d'])
    await cluster.advance('11m')
    await expect.poll(() => valuesOf(cluster, 'orders'), POLL).toEqual(['a', 'b', 'c', 'd', 'scheduled'])
    await admin.backUpCluster()
    expect((await admin.verifyBackup()).damage).toEqual([])
    expect((await topic(cluster, 'undelete', 'orders')).stderr).toContain('Topic orders exists')
  })

  it('keeps being read by running consumers and queues, which handle nothing twice', async () => {
    const cluster = await start()
    const { client } = cluster
    const seen = { classic: [] as unknown[], consumer: [] as unknown[], queue: [] as unknown[] }
    const options = { topics: ['orders'], from: 'earliest', value: text } as const
    for (const protocol of ['classic', 'consumer'] as const)
      void client
        .consumer({ ...options, group: protocol, protocol })
        .run(({ value }) => void seen[protocol].push(value))
    void client.queue({ ...options, group: 'queue' }).run(({ value }) => void seen.queue.push(value))
    const haveSeen = (all: string[]) =>
      expect.poll(() => seen, POLL).toEqual({ classic: all, consumer: all, queue: all })
    await send(cluster, 'a')
    await haveSeen(['a'])
    await client.admin.backUpAndDeleteTopic('orders')
    await until(async () => (await client.admin.groups.offsets('classic')).length === 0)
    await client.admin.undeleteTopic('orders')
    await send(cluster, 'b')
    await haveSeen(['a', 'b'])
  })

  it('does not come back without its schedule if that name was used again', async () => {
    const { client } = await start()
    const { admin } = client
    await client.producer().send({ topic: 'orders', value: 'scheduled', deliverAfter: '10m' })
    await admin.backUpAndDeleteTopic('orders')
    await admin.createTopic({ name: '__scheduled.orders' })
    await expect(admin.undeleteTopic('orders')).rejects.toThrow('__scheduled.orders was created again')
    await admin.deleteTopic('__scheduled.orders')
    expect(await admin.undeleteTopic('orders')).toMatchObject({ companions: ['__scheduled.orders'] })
  })

  it('needs only the restore points next to its deletion to be intact', async () => {
    const site = new Site()
    const cluster = await start({}, site)
    const { admin } = cluster.client
    await send(cluster, 'a')
    await admin.backUpAndDeleteTopic('orders')
    for (const _ of [1, 2, 3]) await admin.backUpCluster()
    const [last = '', successor = '', later = ''] = site.files('points/*.point').slice(-4)
    writeFileSync(later, 'x')
    for (const file of [last, successor]) {
      const bytes = readFileSync(file)
      writeFileSync(file, 'x')
      await expect(admin.undeleteTopic('orders')).rejects.toThrow('is damaged')
      writeFileSync(file, bytes)
    }
    expect(await admin.undeleteTopic('orders')).toMatchObject({ isComplete: true })
    expect(await valuesOf(cluster, 'orders')).toEqual(['a'])
  })

  it('needs only the Delete permission, whereas an undelete needs Alter on the cluster', async () => {
    const cluster = await start({
      properties: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' },
      topics: { orders: {}, other: {} },
    })
    const { admin } = cluster.client
    const allow = (...args: string[]) => run(['acl', 'add', '--user', 'ANONYMOUS', ...args, ...connectTo(cluster)])
    await allow('--topic', 'orders', '--allow', 'delete')
    await allow('--topic', 'other', '--allow', 'read')
    await allow('--cluster', '--allow', 'describe')
    await expect(admin.backUpAndDeleteTopic('other')).rejects.toThrow('not authorized')
    expect(await admin.backUpAndDeleteTopic('orders')).toMatchObject({ problem: null })
    await expect(admin.undeleteTopic('orders')).rejects.toThrow(/authoriz/i)
  })
})

describe('a deletion that cannot take its restore point', () => {
  it('says so, and a script goes on if the topic is excluded from backups', async () => {
    const cluster = await start({ properties: { 'log.backup.enable': 'false' } })
    const stderr = expect.stringContaining('backup.enable')
    await cluster.client.admin.backUpCluster()
    expect(await topic(cluster, 'delete', '--yes', 'orders')).toMatchObject({ code: 0, stderr })
    expect(await topic(cluster, 'undelete', 'orders')).toMatchObject({ code: 1, stderr })
  })

  it('deletes nothing in a cluster without a bucket, or one that forbids it', async () => {
    await using plain = await createTestCluster({ topics: { orders: {} } })
    for (const cluster of [plain, await start({ properties: { 'delete.topic.enable': 'false' } })]) {
      expect(await cluster.client.admin.backUpAndDeleteTopic('orders')).toMatchObject({ pointAt: null })
      await send(cluster, 'a')
    }
  })

  it.each(['fails', 'is killed'])('opens the topic again if the broker %s', async (how) => {
    const cluster = await start({ nodes: 3 })
    const backups = backupsOf(cluster)
    const second = Promise.withResolvers<never>()
    const take = backups.takePoint.bind(backups)
    const spy = vi.spyOn(backups, 'takePoint').mockImplementationOnce(take).mockReturnValueOnce(second.promise)
    const deletion = impatient(cluster).admin.backUpAndDeleteTopic('orders').catch(String)
    await until(() => spy.mock.calls.length === 2)
    await expectWritesRefused(cluster, 'is being deleted')
    expect((await run(['doctor', ...connectTo(cluster)])).stdout).toContain('its deletion has not ended')
    if (how === 'fails') second.reject(new Error('the bucket is down'))
    else cluster.kill(1)
    await deletion
    await send(cluster, 'a')
    expect(await valuesOf(cluster, 'orders')).toEqual(['a'])
  })
})

describe('a script does not delete a topic without a restore point', () => {
  it.each(['created again', 'undeleted'])('if the topic was deleted and %s meanwhile', async (how) => {
    const cluster = await start()
    const { admin } = cluster.client
    const backups = backupsOf(cluster)
    await admin.backUpCluster()
    vi.spyOn(backups, 'takePoint').mockImplementationOnce(async () => {
      await admin.deleteTopic('orders', { skipBackup: true })
      await (how === 'undeleted' ? admin.undeleteTopic('orders') : admin.createTopic({ name: 'orders' }))
      return backups.takePoint()
    })
    expect(await topic(cluster, 'delete', '--yes', 'orders')).toMatchObject({ code: 1 })
    expect(imageOf(cluster).topicByName('orders')).not.toBeNull()
  })

  it('if the upload is slow, but advances', async () => {
    const cluster = await start()
    const backups = backupsOf(cluster)
    const { timers } = contextOf(cluster).world
    const after = vi.spyOn(timers, 'after')
    vi.spyOn(backups, 'takePoint').mockImplementationOnce(async (onProgress) => {
      after.mockClear()
      await Promise.resolve()
      onProgress?.('1 GB of 2 GB')
      const minutes = after.mock.calls.filter(([delayUs]) => delayUs === 60_000_000)
      expect(minutes).toHaveLength(1)
      for (const [, elapse] of minutes) elapse()
      return backups.takePoint()
    })
    expect(await cluster.client.admin.backUpAndDeleteTopic('orders')).toMatchObject({ problem: null })
  })
})

describe('a topic that another client has deleted', () => {
  it('has a report that names the partitions which were added after the point', async () => {
    const cluster = await start()
    const { admin } = cluster.client
    await admin.backUpCluster()
    await admin.createPartitions('orders', 3)
    await admin.groups.alterOffsets('billing', [{ ...ORDERS, partition: 2, offset: 4 }])
    await admin.deleteTopic('orders', { skipBackup: true })
    expect((await topic(cluster, 'undelete', 'orders')).stdout).toMatch(
      /millrace topic alter orders --partitions 3[^]*2 +0 +0 +4 or more/,
    )
    expect((await cluster.client.metadata('orders', { refresh: true })).partitions).toHaveLength(1)
  })

  it('lacks the records after the point, and its groups neither repeat nor skip any', async () => {
    const cluster = await start()
    const { admin } = cluster.client
    await send(cluster, 'a')
    await admin.backUpCluster()
    await send(cluster, 'lost', 'lost too')
    await admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 3 }])
    await admin.deleteTopic('orders', { skipBackup: true })
    await admin.backUpCluster()
    expect((await topic(cluster, 'undelete', 'orders')).stdout).toMatch(
      /are missing[^]*run again[^]*0 +0 +1 +2 or more/,
    )
    await send(cluster, 'b')
    expect(await cluster.records('orders')).toMatchObject([{ offset: 0 }, { offset: 3, value: 'b' }])
    expect(await admin.groups.offsets('billing')).toMatchObject([{ offset: 3 }])
  })

  it('has the transactions that were open at the point as they have ended, or will end', async () => {
    const cluster = await start()
    const { admin } = cluster.client
    const begin = async (value: string) => {
      const [sent, end] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
      const done = cluster.client.producer({ transactionalId: value }).transaction(async (tx) => {
        await tx.send({ ...ORDERS, value })
        sent.resolve()
        await end.promise
        if (value === 'aborted') throw new Error(value)
      })
      await sent.promise
      return () => (end.resolve(), done.catch(String))
    }
    const [commit, abort, commitLater] = [await begin('committed'), await begin('aborted'), await begin('open')]
    await admin.backUpCluster()
    await admin.deleteTopic('orders', { skipBackup: true })
    await Promise.all([commit(), abort()])
    await admin.undeleteTopic('orders')
    await commitLater()
    await expect.poll(() => valuesOf(cluster, 'orders'), POLL).toEqual(['committed', 'open'])
    await expectIntactReplicas(cluster.client)
  })

  it('does not use the log of a broker that has missed the deletion, but keeps the new logs over a restart', async () => {
    const cluster = await start({ nodes: 3 })
    const { admin } = cluster.client
    await send(cluster, 'a')
    await admin.backUpCluster()
    await send(cluster, 'lost')
    await cluster.stop(3)
    await admin.deleteTopic('orders', { skipBackup: true })
    await admin.undeleteTopic('orders')
    await cluster.start(3)
    await cluster.inSync('orders')
    await send(cluster, 'b')
    for (const id of [1, 2, 3]) cluster.kill(id)
    await Promise.all([1, 2, 3].map((id) => cluster.start(id)))
    expect(await valuesOf(cluster, 'orders')).toEqual(['a', 'b'])
    await expectIntactReplicas(cluster.client)
  })

  it('is written and read at once by a client that has also written to another topic with its name', async () => {
    const cluster = await start()
    const { client } = cluster
    const { admin } = client
    const producer = client.producer({ deliveryTimeoutMs: 20_000 })
    const write = async (value: string) => {
      await client.metadata('orders', { refresh: true })
      await producer.send({ ...ORDERS, value })
    }
    await write('a')
    await write('b')
    const { takenAt: at } = await admin.backUpCluster()
    await admin.deleteTopic('orders', { skipBackup: true })
    await admin.createTopic({ name: 'orders' })
    await write('other')
    await admin.deleteTopic('orders', { skipBackup: true })
    await admin.undeleteTopic('orders', { at })
    await write('c')
    const seen: unknown[] = []
    void client
      .consumer({ group: 'billing', topics: ['orders'], value: text })
      .run(({ value }) => void seen.push(value))
    await expect.poll(() => seen, POLL).toEqual(['a', 'b', 'c'])
  })

  it('can be recovered with the commands in the error message if its name was reused', async () => {
    const cluster = await start()
    const { admin } = cluster.client
    await send(cluster, 'old')
    await admin.groups.alterOffsets('billing', [{ ...ORDERS, offset: 0 }])
    await admin.backUpCluster()
    await admin.deleteTopic('orders', { skipBackup: true })
    await admin.createTopic({ name: 'orders' })
    for (const group of ['billing', 'newcomer']) await admin.groups.alterOffsets(group, [{ ...ORDERS, offset: 5 }])
    await admin.backUpCluster()
    const { stderr } = await topic(cluster, 'undelete', 'orders')
    expect(stderr).toContain('was created again')
    for (const [, command = ''] of stderr.matchAll(/"millrace topic (.*?)"/g))
      expect(await runConfirmed(['topic', ...command.split(' '), ...connectTo(cluster)])).toMatchObject({ code: 0 })
    expect((await run(['consume', 'orders', '--until-end', ...connectTo(cluster)])).stdout).toContain('old')
    const { groups } = cluster.client.admin
    expect(await groups.offsets('billing')).toMatchObject([{ offset: 0 }])
    expect(await groups.offsets('newcomer')).toEqual([])
    expect((await topic(cluster, 'undelete', 'orders')).stderr).toContain('has been undeleted already')
  })
})

it('an undelete keeps the topic closed until a repeated command has completed it', async () => {
  const site = new Site()
  const cluster = await start({}, site)
  await send(cluster, 'a')
  await cluster.client.admin.backUpAndDeleteTopic('orders')
  const packs = site.files('points/data/*/*.pack').map((file) => [file, readFileSync(file)] as const)
  for (const [file] of packs) rmSync(file)
  expect((await topic(cluster, 'undelete', 'orders')).stderr).toContain('is damaged')
  for (const [file, bytes] of packs) writeFileSync(file, bytes)

  stallPacks(cluster)
  const client = impatient(cluster)
  const first = client.admin.undeleteTopic('orders').catch(String)
  await until(() => imageOf(cluster).topicByName('orders'))
  await expectRefusal('not leader', () => client.admin.offsets('orders', 0))
  await expect(cluster.client.admin.createTopic({ name: 'orders' })).rejects.toThrow('already exists')
  await expectWritesRefused(cluster, 'undeleted')
  cluster.kill(1)
  await first
  await cluster.start(1)
  await until(() => tieringOf(cluster).ownership.state === 'owned')
  const doctor = () => run(['doctor', ...connectTo(cluster)])
  expect(await doctor()).toMatchObject({ code: 1, stdout: expect.stringContaining('millrace topic undelete orders') })
  expect(await cluster.client.admin.undeleteTopic('orders')).toMatchObject({ isComplete: true })
  expect((await doctor()).stdout).not.toContain('undelete')
  expect(await valuesOf(cluster, 'orders')).toEqual(['a'])
})

it('the cluster remembers deleted topics, however they were deleted, until their restore points expire', async () => {
  const cluster = await start({ topics: { a: {}, b: {}, c: {} } })
  const { admin } = cluster.client
  const remembered = () => [...imageOf(cluster).table('recoverableTopic').keys()]
  await admin.backUpAndDeleteTopic('a')
  await admin.deleteTopic('b')
  expect(remembered()).toEqual(['a', 'b'])
  await cluster.advance('25h')
  await admin.deleteTopic('c')
  expect(remembered()).toEqual(['c'])
})
