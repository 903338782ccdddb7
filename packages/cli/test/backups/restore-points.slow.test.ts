import { readFileSync, rmSync, writeFileSync } from 'node:fs'
import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { createClient, text } from '@millrace/client'
import { WriteTxnMarkersApi } from '@millrace/protocol'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { expectIntactReplicas } from '../../../node/testing/test/intact-replicas.ts'
import { connectTo, propertiesFile, run } from '../command.ts'
import { AUTHORIZER, register, Site as QuickSite, TIERED, tieringOf, upload, valuesOf, until } from '../restore-site.ts'

const DAY_MS = 86_400_000
const iso = (ms: number) => new Date(ms).toISOString()
const broker = (cluster: TestCluster, id = 1) => cluster.node(id).broker ?? expect.unreachable()
const backUp = async ({ client }: TestCluster) => (await client.admin.backUpCluster()).takenAt
const send = (cluster: TestCluster, topic: string, ...values: string[]) =>
  cluster.send(
    topic,
    values.map((value) => ({ key: 'k', value })),
  )
const contents = async (cluster: TestCluster, topic: string) =>
  (await cluster.records(topic))
    .map(({ partition, offset, value }) => `${partition} ${offset} ${value?.slice(0, 20)}`)
    .toSorted()
const millrace = (cluster: TestCluster, ...args: string[]) => run([...args, ...connectTo(cluster)])

/** A test bucket (`Site`) whose clusters take restore points only on request. */
class Site extends QuickSite {
  override cluster(options: TestClusterOptions = {}): Promise<TestCluster> {
    const rarely = {
      'remote.log.snapshot.interval.ms': '3600000',
      'backup.interval.ms': '3600000',
      'backup.retention.ms': '3600000',
    }
    return super.cluster({ ...options, properties: { ...rarely, ...options.properties } })
  }
}

/** Creates a client that is closed without waiting, because its cluster may be gone by then. */
function application(cluster: TestCluster) {
  const client = createClient({ ...cluster.connection, retryTimeoutMs: 2000 })
  onTestFinished(() => client.close({ timeoutMs: 0 }).catch(() => {}))
  return client
}

/**
 * Leaves four transactions: `committed`, `aborted`, `open` and `decided` (committed, but its markers are not written).
 * Only the records of `committed` and `decided` should be visible after a restore.
 */
async function transact(cluster: TestCluster, topics: readonly string[]): Promise<void> {
  const client = application(cluster)
  const write = (value: string, end: () => unknown) =>
    client.producer({ transactionalId: value }).transaction(async (tx) => {
      for (const topic of topics) await tx.send({ topic, key: value, value })
      await end()
    })
  await write('committed', () => {})
  await expect(write('aborted', () => Promise.reject(new Error('no')))).rejects.toThrow('no')
  await until(async () => (await client.admin.transactions.list()).every(({ state }) => state.startsWith('Complete')))
  await upload(cluster, 'orders', [])
  await new Promise((written) => void write('open', () => new Promise(() => written(null))).catch(() => {}))
  const handlers = Reflect.get(broker(cluster).requests, 'handlers') as Map<number, () => void>
  handlers.set(WriteTxnMarkersApi.key, () => {})
  await write('decided', () => {})
}

/** Stalls a node's downloads of backup data (`.pack` files) until the node restarts. `isHeld` selects the files. */
function holdPacks(cluster: TestCluster, id: number, isHeld: (key: string) => boolean): void {
  const store = tieringOf(cluster, id).unguardedStore
  const get = store.get.bind(store)
  vi.spyOn(store, 'get').mockImplementation((key, range, done) =>
    get(key, range, key.endsWith('.pack') && isHeld(key) ? () => {} : done),
  )
}

/**
 * Writes to the topic `plain` twice, and takes a restore point after each write. Returns the time of the first restore
 * point, and the pack files that the second one added.
 */
async function twoPoints(site: Site, cluster: TestCluster) {
  await send(cluster, 'plain', 'first'.padEnd(500_000))
  const firstAt = await backUp(cluster)
  const before = site.files('points/**/*.pack')
  await send(cluster, 'plain', 'second')
  await backUp(cluster)
  const packs = site.files('points/**/*.pack').filter((file) => !before.includes(file))
  return { firstAt, packs, isSecond: (key: string) => packs.some((file) => file.replaceAll('\\', '/').endsWith(key)) }
}

const PLAIN = { topics: { plain: { partitions: 1 } } }

describe('millrace restore from a point', { timeout: 120_000 }, () => {
  it('restores whole transactions, as a cluster and as single topics, and retires their producers', async () => {
    const site = new Site()
    const lost = await site.withOrders({ ...PLAIN, registry: true })
    await register(lost, 'one', 'int')
    await send(lost, 'plain', 'deleted', 'b')
    for (const topic of ['plain', 'orders']) await lost.client.admin.deleteRecords(topic, 0, 1)
    await transact(lost, ['plain', 'orders'])
    const { takenAt } = JSON.parse((await millrace(lost, 'backup', 'now', '--json')).stdout) as { takenAt: number }
    const expected = ['0 1 b', '0 2 committed', '0 7 decided']
    for (const topic of ['plain', 'orders']) {
      expect(await site.restore(lost, '--topic', topic, '--as', `${topic}2`)).toMatchObject({ code: 0 })
      expect(await contents(lost, `${topic}2`)).toEqual(expected)
      expect(await lost.client.admin.producers(`${topic}2`, 0)).toEqual([])
    }
    await upload(lost, 'orders2', ['new'])
    await expectIntactReplicas(lost.client)
    lost.kill(1)

    const next = await site.cluster({ registry: true })
    await next.client.producer({ transactionalId: 'early' }).transaction(() => {})
    expect(await site.report(next)).toMatchObject({ pointAt: takenAt, damage: [] })
    for (const topic of ['plain', 'orders']) expect(await contents(next, topic)).toEqual(expected)
    const listed = await next.client.admin.transactions.list()
    expect(listed.filter(({ producerId }) => producerId < 1e9)).toEqual([])
    expect([await register(next, 'two', 'long'), await register(next, 'one', 'int')]).toEqual([1_000_002, 1])
    await upload(next, 'orders', ['c'])
    expect(await valuesOf(next, 'orders')).toEqual(['b', 'committed', 'decided', 'c'])
    await expectIntactReplicas(next.client)
  })

  it('restores the progress of groups, queues and send-back, without the old members', async () => {
    const site = new Site()
    const excluded = { partitions: 1, configs: { 'backup.enable': 'false' } }
    const lost = await site.cluster({
      topics: { ...PLAIN.topics, excluded, pay: { partitions: 1 }, dead: { partitions: 1 } },
    })
    for (const topic of ['plain', 'excluded']) await send(lost, topic, 'a', 'b')
    await lost.client.admin.groups.alterOffsets('ahead', [{ topic: 'excluded', partition: 0, offset: 2 }])
    const client = application(lost)
    for (const protocol of ['classic', 'consumer'] as const) {
      client
        .consumer({ group: protocol, protocol, topics: ['plain'], from: 'earliest' })
        .run(() => {})
        .catch(() => {})
      await lost.caughtUp(protocol)
    }
    client
      .queue({ group: 'jobs', topics: ['plain'] })
      .run({}, () => {})
      .catch(() => {})
    await until(async () => (await client.admin.shareGroups.offsets('jobs'))[0]?.offset === 2)
    const origin = { topic: 'pay', partition: '0', offset: '0', 'exception.message': 'failed' }
    const headers = Object.entries(origin).flatMap(([name, value]) => ['-H', `__connect.errors.${name}=${value}`])
    await millrace(lost, 'produce', 'dead', '--value', 'invoice', ...headers)
    const sendBack = (cluster: TestCluster) => millrace(cluster, 'dead-letters', 'send-back', 'dead', '--origin', 'pay')
    expect(await sendBack(lost)).toMatchObject({ code: 0 })
    await backUp(lost)
    lost.kill(1)

    const next = await site.cluster()
    const { admin } = next.client
    expect(await site.report(next)).toMatchObject({
      loweredOffsets: [],
      notes: [expect.stringContaining('excluded')],
    })
    expect(await admin.groups.list()).toMatchObject(
      ['ahead', 'classic', 'consumer', 'jobs'].map((groupId) => ({ groupId, state: 'Empty' })),
    )
    const { earliest } = await admin.offsets('excluded', 0)
    expect(await admin.groups.offsetsOfAll(['ahead', 'classic', 'consumer'])).toMatchObject(
      [earliest, RESTORE_OFFSET_GAP + 2, RESTORE_OFFSET_GAP + 2].map((offset) => [{ offset }]),
    )
    await send(next, 'plain', 'c')
    const queue = application(next).queue({ group: 'jobs', topics: ['plain'], value: text })
    expect(
      await new Promise((resolve, reject) => void queue.run({}, ({ value }) => resolve(value)).catch(reject)),
    ).toBe('c')
    expect(await sendBack(next)).toMatchObject({ code: 0 })
    expect(await valuesOf(next, 'pay')).toEqual(['invoice'])
  })

  it('restores an earlier point, and later ones afterwards, each time with higher epochs and producer IDs', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    const early = await backUp(lost)
    await upload(lost, 'orders', ['late'])
    const late = await backUp(lost)
    lost.kill(1)
    expect((await run(['restore', site.url, '--list'])).stdout).toMatch(new RegExp(`${iso(early)}[^]*${iso(late)}`))
    for (const [round, at] of [late - 1, late].entries()) {
      const next = await site.cluster()
      expect((await site.restore(next, '--at', '2001-01-01')).stderr).toContain('The oldest is')
      expect(await site.restore(next, '--at', 'noon')).toMatchObject({ code: 2 })
      expect((await site.report(next, '--at', iso(at))).pointAt).toBe(round === 0 ? early : late)
      await upload(next, 'orders', ['new'])
      expect(await valuesOf(next, 'orders')).toEqual(round === 0 ? ['a', 'b', 'new'] : ['a', 'b', 'late', 'new'])
      expect(broker(next).context.image.topicByName('orders')?.partitions[0]?.leaderEpoch).toBe((round + 1) * 1e5)
      expect(
        (await next.client.admin.producers('orders', 0)).some(({ producerId }) => producerId >= (round + 1) * 1e9),
      ).toBe(true)
      await backUp(next)
      const sweeps = () => tieringOf(next).status().sweepRounds
      const before = sweeps()
      await until(() => sweeps() > before + 1)
      next.kill(1)
    }
  })

  it.each([TIERED, {}])(
    'keeps the segments of later points if a partition had none at the restored one: %#',
    async (configs) => {
      const site = new Site()
      const lost = await site.cluster()
      await lost.client.admin.createTopic({ name: 'orders', partitions: 1, configs })
      const early = await backUp(lost)
      await lost.client.admin.alterTopicConfigs('orders', TIERED)
      for (const value of 'abc') await upload(lost, 'orders', [value])
      const late = await backUp(lost)
      lost.kill(1)
      const next = await site.cluster()
      await site.report(next, '--at', iso(early))
      await next.client.admin.alterTopicConfigs('orders', TIERED)
      await upload(next, 'orders', ['new'])
      const before = tieringOf(next).status().sweepRounds
      await until(() => tieringOf(next).status().sweepRounds > before + 1)
      await next.client.admin.restoreTopic('orders', { as: 'later', at: late })
      expect([await valuesOf(next, 'orders'), await valuesOf(next, 'later')]).toEqual([['new'], ['a', 'b', 'c']])
    },
  )

  it('keeps the records of a producer that got its ID from the empty cluster', async () => {
    const site = new Site()
    const lost = await site.cluster(PLAIN)
    await send(lost, 'plain', 'old')
    await backUp(lost)
    lost.kill(1)
    const next = await site.cluster()
    const producer = next.client.producer()
    await next.client.admin.createTopic({ name: 'early', partitions: 1 })
    await producer.send({ topic: 'early', value: 'too early' })
    await next.client.admin.deleteTopic('early')
    await site.report(next)
    await producer.send({ topic: 'plain', value: 'new' })
    expect(await valuesOf(next, 'plain')).toEqual(['old', 'new'])
  })

  it('restores compacted logs with their offsets, and lets mirror topics continue', async () => {
    const site = new Site()
    await using source = await createTestCluster(PLAIN)
    const properties = { 'migration.source.config': propertiesFile(source), 'log.cleaner.backoff.ms': '20' }
    const lost = await site.cluster({ properties })
    const { topicId } = await source.client.admin.describeTopic('plain')
    const compact = { 'cleanup.policy': 'compact', 'segment.ms': '1', 'min.cleanable.dirty.ratio': '0' }
    await lost.client.admin.createTopics([
      { name: 'plain', partitions: 1, configs: { 'mirror.source': `${topicId}:plain` } },
      { name: 'prices', partitions: 1, configs: compact },
    ])
    await send(source, 'plain', 'a')
    await send(lost, 'prices', 'old')
    await until(async () => (await send(lost, 'prices', 'newer'), !(await valuesOf(lost, 'prices')).includes('old')))
    await send(lost, 'prices', 'last')
    const offset = (await lost.client.admin.offsets('prices', 0)).latest - 1
    await until(async () => (await valuesOf(lost, 'plain')).length === 1)
    await backUp(lost)
    lost.kill(1)
    await send(source, 'plain', 'b')
    const next = await site.cluster({ properties })
    await site.report(next)
    await next.client.admin.restoreTopic('prices', { as: 'copy' })
    for (const topic of ['prices', 'copy'])
      expect((await next.records(topic)).at(-1)).toMatchObject({ offset, value: 'last' })
    await until(async () => (await valuesOf(next, 'plain')).join() === 'a,b')
    await expectIntactReplicas(next.client)
  })

  it('continues with another leader, and with the same point after its own broker was killed', async () => {
    const site = new Site()
    const properties = { 'remote.log.owner.lease.ms': '2000' }
    const lost = await site.cluster({ ...PLAIN, nodes: 3, properties })
    const { firstAt, isSecond } = await twoPoints(site, lost)
    const before = await contents(lost, 'plain')
    for (const id of [1, 2, 3]) lost.kill(id)
    const next = await site.cluster({ nodes: 3, properties })
    for (const id of [1, 2, 3]) holdPacks(next, id, isSecond)
    const stop = new AbortController()
    const interrupted = next.client.admin.restoreCluster(site.url, { signal: stop.signal }).catch(() => {})
    const replica = (id: number) => [...broker(next, id).inspection.replicas()].find(({ topic }) => topic === 'plain')
    await until(() => [1, 2, 3].every((id) => replica(id)?.log.endOffset === 1))
    stop.abort()
    await interrupted
    for (const id of new Set([1, await next.leader('plain')])) {
      next.kill(id)
      await next.start(id)
    }
    vi.restoreAllMocks()
    expect((await site.restore(next, '--at', iso(firstAt))).stderr).toContain('cannot continue with anything else')
    await site.report(next)
    await next.inSync()
    next.kill(await next.leader('plain'))
    expect(await contents(next, 'plain')).toEqual(before)
  })

  it('names damage, suggests an intact point, and restores the rest only on request', async () => {
    const site = new Site()
    const lost = await site.withOrders(PLAIN)
    const {
      firstAt,
      packs: [pack = ''],
    } = await twoPoints(site, lost)
    expect(await millrace(lost, 'backup', 'verify')).toMatchObject({
      code: 0,
      stdout: expect.stringContaining('is intact'),
    })
    lost.kill(1)
    const next = await site.cluster()
    const [segment = ''] = site.files('topics/*/0/segments/*')
    const flipped = (file: string) => readFileSync(file).map((byte, at) => (at === 30 ? ~byte : byte))
    const corrupt = flipped(pack)
    rmSync(pack)
    expect((await site.restore(next)).stderr).toMatch(
      new RegExp(`is damaged[^]*pack is missing[^]*--at ${iso(firstAt)}`),
    )
    writeFileSync(pack, corrupt)
    writeFileSync(segment, flipped(segment))
    expect(await millrace(next, 'backup', 'verify')).toMatchObject({
      code: 1,
      stdout: expect.stringMatching(/plain-0: offsets 1 to 1[^]*orders-0: .*checksum/),
    })
    expect((await site.restore(next)).stderr).toMatch(/is damaged.*checksum.*--allow-missing/)
    expect((await site.report(next, '--allow-missing')).damage).toEqual([
      expect.stringContaining('plain-0: offsets 1 to 1'),
    ])
    await send(next, 'plain', 'third')
    expect((await next.records('plain')).map(({ offset }) => offset)).toEqual([0, RESTORE_OFFSET_GAP + 2])
  })

  it.each(['orders', 'newer'])('refuses a point that is much older than the uploads of topic %s', async (topic) => {
    const site = new Site()
    const lost = await site.withOrders({ properties: { 'remote.log.snapshot.interval.ms': '100' } })
    const at = await backUp(lost)
    const before = site.files('points/**')
    if (topic === 'newer') await lost.client.admin.createTopic({ name: topic, partitions: 1, configs: TIERED })
    await upload(lost, topic, ['late'])
    vi.spyOn(broker(lost).context.world.clock, 'wallMs').mockImplementation(() => Date.now() + 20 * 60_000)
    await site.snapshot()
    lost.kill(1)
    vi.restoreAllMocks()
    for (const file of site.files('points/**'))
      if (!before.includes(file)) rmSync(file, { recursive: true, force: true })
    const next = await site.cluster()
    expect((await site.restore(next)).stderr).toContain('went on without points')
    expect(await site.report(next, '--dry-run', '--at', iso(at))).toMatchObject({ pointAt: at })
    await site.report(next, '--from-snapshot')
    expect(await valuesOf(next, topic)).toContain('late')
  })

  it('keeps the segments of an excluded topic that had none at the point', async () => {
    const site = new Site()
    const excluded = { partitions: 1, configs: { ...TIERED, 'backup.enable': 'false' } }
    const lost = await site.cluster({ topics: { excluded } })
    await backUp(lost)
    await upload(lost, 'excluded', ['a'])
    await upload(lost, 'excluded', ['b'])
    lost.kill(1)
    const next = await site.cluster()
    await site.report(next)
    await upload(next, 'excluded', ['c'])
    expect(await valuesOf(next, 'excluded')).toEqual(['a', 'b', 'c'])
  })

  it('refuses too few brokers, and accepts writes with fewer replicas', async () => {
    const site = new Site()
    const plain = { partitions: 1, configs: { 'min.insync.replicas': '2' } }
    const lost = await site.cluster({
      nodes: 3,
      topics: { plain },
      properties: { 'remote.log.owner.lease.ms': '2000' },
    })
    await send(lost, 'plain', 'a')
    await backUp(lost)
    for (const id of [1, 2, 3]) lost.kill(id)
    const next = await site.cluster()
    const fewer = ['--max-replication-factor', '1']
    expect((await site.restore(next)).stderr).toContain(fewer.join(' '))
    await site.report(next, ...fewer)
    await send(next, 'plain', 'b')
    expect(await valuesOf(next, 'plain')).toEqual(['a', 'b'])
  })

  it('keeps a retention that was set on single brokers', async () => {
    const site = new Site()
    const lost = await site.withOrders(PLAIN)
    const year = String(365 * DAY_MS)
    await lost.client.admin.configs.alter([{ type: 'broker', name: '1', changes: { 'log.retention.ms': year } }])
    await backUp(lost)
    await lost.stop(1)
    const next = await site.cluster()
    expect((await site.report(next, '--from-snapshot', '--dry-run')).notes.join()).toContain(
      `orders gets retention.ms=${year}`,
    )
    await site.report(next)
    for (const topic of ['orders', 'plain'])
      expect(await next.client.admin.topicConfigs(topic)).toContainEqual(
        expect.objectContaining({ name: 'retention.ms', value: year }),
      )
  })
})

describe('millrace restore --topic', { timeout: 120_000 }, () => {
  it('finds a deleted topic, and an earlier one with a reused name by its time', async () => {
    const cluster = await new Site().withOrders()
    const { admin } = cluster.client
    const at = await backUp(cluster)
    await admin.deleteTopic('orders')
    await admin.createTopic({ name: 'orders', partitions: 2, configs: TIERED })
    await upload(cluster, 'orders', ['again'])
    await backUp(cluster)
    await expect(admin.restoreTopic('orders')).rejects.toThrow('already exists')
    await expect(admin.restoreTopic('orders', { as: '__consumer_offsets' })).rejects.toThrow('internal topic')
    await expect(admin.restoreTopic('other')).rejects.toThrow('No restore point has')
    await admin.deleteTopic('orders')
    await backUp(cluster)
    expect((await millrace(cluster, 'restore', '--topic', 'orders', '--dry-run')).stdout).toContain('would restore')
    await Promise.all([admin.restoreTopic('orders'), admin.restoreTopic('orders', { as: 'first', at: new Date(at) })])
    await upload(cluster, 'orders', ['new'])
    expect([await valuesOf(cluster, 'first'), await valuesOf(cluster, 'orders')]).toEqual([
      ['a', 'b'],
      ['again', 'new'],
    ])
  })

  it('holds producers back until an interrupted restore is completed', async () => {
    const site = new Site()
    const cluster = await site.cluster(PLAIN)
    const { admin } = cluster.client
    holdPacks(cluster, 1, (await twoPoints(site, cluster)).isSecond)
    const stop = new AbortController()
    const interrupted = admin.restoreTopic('plain', { as: 'copy', signal: stop.signal }).catch(() => {})
    await until(() =>
      [...broker(cluster).inspection.replicas()].some(({ topic, log }) => topic === 'copy' && log.endOffset === 1),
    )
    stop.abort()
    await interrupted
    cluster.kill(1)
    await cluster.start(1)
    const sent = send(cluster, 'copy', 'new')
    await send(cluster, 'plain', 'later')
    await backUp(cluster)
    expect((await site.report(cluster, '--dry-run')).notes.join()).toContain('copy is left out')
    await admin.restoreTopic('plain', { as: 'copy' })
    await sent
    expect((await valuesOf(cluster, 'copy')).map((value) => value?.trim())).toEqual(['first', 'second', 'new'])
    await backUp(cluster)
    await admin.restoreTopic('copy', { as: 'again' })
    expect(await contents(cluster, 'again')).toEqual(await contents(cluster, 'copy'))
  })

  it('needs ALTER on the cluster, READ on the old name and CREATE on the new one', async () => {
    const cluster = await new Site().cluster({
      ...PLAIN,
      properties: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true', 'changes.topic.enable': 'true' },
    })
    const { admin } = cluster.client
    await backUp(cluster)
    const onCluster = { resourceType: 'cluster', resourceName: 'kafka-cluster', principal: 'User:*' } as const
    const allow = (resourceName: string, operation: 'describe' | 'read' | 'create') =>
      admin.acls.create([{ resourceType: 'topic', resourceName, principal: 'User:*', operation }])
    const restore = () => admin.restoreTopic('plain', { as: 'copy' })
    await admin.acls.create([{ ...onCluster, operation: 'alter' }])
    await allow('*', 'describe')
    await expect(restore()).rejects.toThrow('to read topic plain')
    await allow('plain', 'read')
    await expect(restore()).rejects.toThrow('to create topic copy')
    await allow('copy', 'create')
    expect(await restore()).toMatchObject({ partitions: [{ endOffset: 0 }] })
    await allow('__changes', 'read')
    const audited = async () =>
      (await valuesOf(cluster, '__changes')).filter((value) => value?.includes('RestoreCluster'))
    await until(async () => (await audited()).length > 0)
    expect(await audited()).toEqual([expect.stringMatching(/"copy".*"restored.topic","from":null,"to":"plain"/)])
    await admin.acls.create([{ ...onCluster, operation: 'alter', permission: 'deny' }])
    await expect(restore()).rejects.toThrow(/authoriz/i)
    expect(await admin.listRestorePoints()).not.toEqual([])
  })
})
