import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { RESTORE_OFFSET_GAP } from '@millrace/base'
import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { connectTo, type Ended, propertiesFile, run } from '../command.ts'
import {
  AUTHORIZER,
  failUploads,
  QUICK,
  register,
  Site as PointSite,
  startLocal,
  TIERED,
  tieringOf,
  upload,
  valuesOf,
  until,
} from '../restore-site.ts'

const GAP_BATCH_BYTES = 61

class Site extends PointSite {
  override restore(cluster: TestCluster, ...args: string[]): Promise<Ended> {
    return super.restore(cluster, '--from-snapshot', ...args)
  }
}

/** Loads a test bucket that an earlier release wrote. Use `record-bucket.ts` to record such a bucket. */
function releasedSite(release: string): PointSite {
  const site = new PointSite()
  const objects = JSON.parse(readFileSync(new URL(`bucket-${release}.json`, import.meta.url), 'utf8')) as Record<
    string,
    string
  >
  for (const [key, content] of Object.entries(objects)) {
    mkdirSync(dirname(join(site.directory, key)), { recursive: true })
    writeFileSync(join(site.directory, key), content, 'base64')
  }
  return site
}

it.each(['a2b24852', '2b69e8157', '86cf13b44', '651ab63d3'])(
  'restores the last point of a bucket that release %s wrote',
  async (release) => {
    const site = releasedSite(release)
    const next = await site.cluster()
    expect(await site.report(next)).toMatchObject({ pointAt: expect.any(Number) as number, damage: [] })
    expect(await valuesOf(next, 'orders')).toEqual(['a', 'b'])
    expect(await valuesOf(next, 'plain')).toEqual(['first', 'committed'])
    expect(await next.client.admin.groups.offsets('readers')).toMatchObject([{ offset: 1 }])
    expect(await next.client.admin.scram.list()).toMatchObject([{ user: 'ann' }])
  },
)

describe('millrace restore from a snapshot', { timeout: 120_000 }, () => {
  it('restores a bucket that release 3bae461c wrote, with its tiered audit log', async () => {
    const site = releasedSite('3bae461c')
    const next = await site.cluster({ properties: { 'changes.topic.enable': 'true' } })
    const { admin } = next.client
    await admin.quotas.alter([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1000 } }])
    await until(() => next.node(1).broker?.context.image.topicByName('__changes'))
    await expect(admin.alterTopicConfigs('__changes', TIERED)).rejects.toThrow('cannot use tiered storage')
    expect((await site.restore(next, '--at', '1 s ago')).stderr).toContain('has no restore points')
    expect(await site.report(next)).toMatchObject({ pointAt: null, damage: [] })
    expect([await valuesOf(next, 'orders'), await valuesOf(next, 'plain')]).toEqual([['a', 'b'], []])
    expect(await admin.groups.offsets('readers')).toMatchObject([{ offset: 1 }])
    expect((await valuesOf(next, '__changes')).join()).toContain('plain')
  })

  it('is advised by doctor for a foreign bucket, and does not claim it while a needed broker is cordoned', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    await site.snapshot()
    lost.kill(1)
    const second = await site.cluster({ properties: { 'cordoned.log.dirs': '*' } })
    const { code, stdout } = await run(['doctor', ...connectTo(second)])
    expect(stdout).toMatch(/PROBLEM +bucket +The cluster does not own the bucket[^]*millrace restore/)
    expect(code).toBe(1)
    const { stderr } = await site.restore(second)
    expect(tieringOf(second).ownership.state).toBe('foreign')
    expect(stderr).toContain('besides 1 cordoned')
  })

  it('restores a cluster, says what is missing, and can do so again right afterwards', async () => {
    const site = new Site()
    const secured = { ...AUTHORIZER, 'super.users': 'User:ANONYMOUS' }
    const lost = await site.withOrders({ registry: true, properties: { ...secured, 'log.retention.ms': '-1' } })
    const { admin } = lost.client
    failUploads(lost, 'topics/')
    await admin.createTopic({ name: 'plain', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    for (const topic of ['orders', 'plain']) await lost.send(topic, [{ key: 'k', value: 'lost' }])
    await admin.groups.alterOffsets('slow', [{ topic: 'orders', partition: 0, offset: 1, metadata: 'note' }])
    await admin.groups.alterOffsets('fast', [{ topic: 'orders', partition: 0, offset: 3 }])
    await admin.shareGroups.alterOffsets('jobs', [{ topic: 'orders', partition: 0, offset: 1 }])
    await admin.acls.create([
      { resourceType: 'topic', resourceName: 'orders', principal: 'User:ann', operation: 'read' },
    ])
    await admin.scram.set([{ user: 'ann', mechanism: 'SCRAM-SHA-256', password: 'secret' }])
    await admin.quotas.alter([{ entity: { user: 'ann' }, quotas: { producer_byte_rate: 1000 } }])
    await admin.configs.alter([{ type: 'group', name: 'jobs', changes: { 'share.auto.offset.reset': 'earliest' } }])
    expect([await register(lost, 'one', 'int'), await register(lost, 'two', 'long')]).toEqual([1, 2])
    const stateOf = async ({ client: { admin: of } }: TestCluster) => [
      (await of.describeTopics(['orders', 'plain', '_schemas'])).map(({ topicId }) => topicId),
      (await of.topicConfigs('orders')).map(({ name, value }) => [name, value]),
      await of.configs.describe([{ type: 'group', name: 'jobs' }]),
      [await of.acls.list(), await of.scram.list(), await of.quotas.list(), await of.groups.offsets('slow')],
      (await of.shareGroups.offsets('jobs')).map(({ offset }) => offset),
    ]
    const before = await stateOf(lost)
    await site.snapshot()
    lost.kill(1)

    const second = await site.cluster({ properties: secured })
    const { stdout } = await site.restore(second, '--dry-run')
    expect(stdout).toMatch(/plain +1 +0 .* empty: not tiered +1 /)
    expect(stdout).toContain('orders-0: 2 to 2')
    expect(tieringOf(second).ownership.state).toBe('foreign')
    expect(await site.report(second)).toMatchObject({
      topics: [{ name: 'orders', partitions: [{ startOffset: 0, endOffset: 2, missing: 1 }] }, { isTiered: false }],
      loweredOffsets: [{ group: 'fast', from: 3, to: 2 }],
      damage: [],
    })
    second.kill(1)

    const third = await site.cluster({ registry: true, properties: secured })
    await site.report(third)
    expect(await stateOf(third)).toEqual(before)
    expect([await register(third, 'two', 'long'), await register(third, 'three', 'string')]).toEqual([2, 2_000_003])
    await upload(third, 'orders', ['c'])
    expect(await valuesOf(third, 'orders')).toEqual(['a', 'b', 'c'])
    expect((await third.client.admin.producers('orders', 0))[0]?.producerId).toBeGreaterThan(2e9)
    expect((await site.restore(third)).stderr).toContain('already restored')
  })

  it('finds what is newer than the snapshot', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    const { admin } = lost.client
    await admin.createTopics([
      { name: 'again', partitions: 1, configs: TIERED },
      { name: 'later', partitions: 1 },
    ])
    await upload(lost, 'again', ['old'])
    await admin.groups.alterOffsets('readers', [{ topic: 'again', partition: 0, offset: 1 }])
    await site.snapshot()
    failUploads(lost, 'snapshots/')
    await admin.deleteTopic('again')
    await admin.createTopics(['again', 'new'].map((name) => ({ name, partitions: 1, configs: TIERED })))
    await admin.alterTopicConfigs('later', TIERED)
    await admin.createPartitions('orders', 2)
    await admin.deleteRecords('orders', 0, 1)
    for (const topic of ['again', 'new', 'later', 'orders']) await upload(lost, topic, [topic])
    await upload(lost, 'orders', ['wider'], 1)
    lost.kill(1)

    const next = await site.cluster()
    expect((await site.report(next)).notes.join('\n')).toMatch(/deleted and created again[^]*orders was expanded/)
    for (const topic of ['again', 'new', 'later']) expect(await valuesOf(next, topic)).toEqual([topic])
    expect(new Set(await valuesOf(next, 'orders'))).toEqual(new Set(['b', 'orders', 'wider']))
    expect(await next.client.admin.groups.offsets('readers')).toEqual([])
  })

  it('refuses a wrong URL, topics, too few brokers and a running owner, which stops writing if it is forced', async () => {
    const site = new Site()
    const owner = await site.withOrders({ nodes: 3, properties: { 'remote.log.owner.lease.ms': '3000' } })
    await site.snapshot()
    expect((await site.report(owner, '--dry-run')).topics).toHaveLength(1)
    const next = await site.cluster({ topics: { mine: { partitions: 1 } } })
    expect((await run(['restore', 'file:///other', ...connectTo(next)])).stderr).toContain('not file:///other')
    expect(await site.restore(next)).toMatchObject({ code: 1, stderr: expect.stringContaining('has 1 topic (mine)') })
    await next.client.admin.deleteTopic('mine')
    expect((await site.restore(next)).stderr).toContain('--max-replication-factor 1')
    expect((await site.restore(next, '--max-replication-factor', '1')).stderr).toContain('is still running')
    await site.report(next, '--max-replication-factor', '1', '--force')
    expect(tieringOf(owner).ownership.mayWrite).toBe(false)
    await upload(next, 'orders', ['c'])
    expect(await valuesOf(next, 'orders')).toEqual(['a', 'b', 'c'])
  })

  it('needs remote storage, and ALTER on the cluster', async () => {
    const site = new Site()
    await using plain = await createTestCluster()
    expect((await site.restore(plain)).stderr).toContain('has no remote storage')
    const secured = await site.cluster({ properties: { ...AUTHORIZER, 'allow.everyone.if.no.acl.found': 'true' } })
    await secured.client.admin.acls.create([
      { resourceType: 'cluster', resourceName: 'kafka-cluster', principal: 'User:*', operation: 'describe' },
    ])
    expect((await site.restore(secured, '--dry-run')).stderr).toMatch(/authoriz/i)
  })

  it('keeps applications out of a half-restored cluster, also after a restart, and continues', async () => {
    const site = new Site()
    const lost = await site.withOrders({ registry: true })
    await register(lost, 'one', 'int')
    const schemas = await valuesOf(lost, '_schemas')
    await site.snapshot()
    lost.kill(1)
    const next = await site.cluster()
    failUploads(next, 'snapshots/')
    expect((await site.restore(next)).stderr).toMatch(/failed while saving a snapshot[^]*run the restore again/)
    const objects = site.files('{snapshots,topics}/**')
    next.kill(1)
    await next.start(1)
    await using application = createClient({ ...next.connection, retryTimeoutMs: 300 })
    await expect(
      application.admin.groups.alterOffsets('early', [{ topic: 'orders', partition: 0, offset: 0 }]),
    ).rejects.toThrow(/closed/)
    const sent = next.send('orders', [{ value: 'c' }])
    expect(tieringOf(next).ownership.state).toBe('restoring')
    expect(site.files('{snapshots,topics}/**')).toEqual(objects)
    await site.report(next)
    await sent
    expect(await valuesOf(next, 'orders')).toEqual(['a', 'b', 'c'])
    expect(await valuesOf(next, '_schemas')).toEqual(schemas)
  })

  it('restores into a cluster with a shorter retention and a lower limit for records', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    await lost.client.admin.createTopic({ name: '_schemas', partitions: 1, configs: { 'cleanup.policy': 'compact' } })
    const schemas = ['a', 'b'.repeat(20_000), 'c'.repeat(20_000)]
    await lost.send(
      '_schemas',
      schemas.map((value, at) => ({ key: String(at), value })),
    )
    await site.snapshot()
    lost.kill(1)
    const next = await site.cluster({ properties: { 'message.max.bytes': '10000' } })
    await next.client.admin.configs.alter([{ type: 'broker', name: '', changes: { 'log.retention.ms': '1' } }])
    expect((await site.report(next)).notes.join()).toMatch(/gets max.message.bytes=.*orders gets retention.ms=/)
    expect([await valuesOf(next, 'orders'), await valuesOf(next, '_schemas')]).toEqual([['a', 'b'], schemas])
  })

  it('restores schemas that were mirrored from another cluster', async () => {
    const site = new Site()
    await using source = await createTestCluster({ topics: { _schemas: { partitions: 1 } } })
    await source.send('_schemas', [{ key: 'k', value: 'schema' }])
    const lost = await site.cluster({ properties: { 'migration.source.config': propertiesFile(source) } })
    const { topicId } = await source.client.admin.describeTopic('_schemas')
    const configs = { 'mirror.source': `${topicId}:_schemas` }
    await lost.client.admin.createTopic({ name: '_schemas', partitions: 1, configs })
    await until(async () => (await valuesOf(lost, '_schemas')).length === 1)
    await site.snapshot()
    await lost.close()
    const next = await site.cluster()
    expect((await site.report(next)).notes.join()).toContain('_schemas was a mirror topic')
    expect(await valuesOf(next, '_schemas')).toEqual(['schema'])
  })

  it('does not call a topic complete up to a timestamp in the future', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    await lost.send('orders', [{ value: 'early', timestamp: Date.now() + 1_800_000 }])
    await upload(lost, 'orders', [])
    failUploads(lost, 'topics/')
    await lost.send('orders', [{ value: 'lost' }])
    await site.snapshot()
    expect((await site.restore(lost, '--dry-run')).stdout).toMatch(/orders .* unknown +1 /)
  })

  it('ignores late writes for a purged topic', async () => {
    const [site, late] = [new Site(), new Site()]
    const lost = await site.withOrders({ properties: { 'remote.log.request.timeout.ms': '1000' } })
    cpSync(join(site.directory, 'topics'), late.directory, { recursive: true })
    await lost.client.admin.deleteTopic('orders')
    await until(() => lost.node(1).broker?.context.image.purgedTieredTopics.size === 1)
    await site.snapshot()
    await lost.close()
    cpSync(late.directory, join(site.directory, 'topics'), { recursive: true })
    expect((await site.report(await site.cluster())).topics).toEqual([])
    await until(() => site.files('topics/*/0/segments/*').length === 0)
  })

  it('gives its offsets to a group whose consumer joined the empty cluster', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    await lost.client.admin.groups.alterOffsets('early', [{ topic: 'orders', partition: 0, offset: 1 }])
    await site.snapshot()
    lost.kill(1)
    const next = await site.cluster({ properties: { 'group.min.session.timeout.ms': '100' } })
    const group = { group: 'early', topics: [/^orders$/], protocol: 'classic', sessionTimeoutMs: 4000 } as const
    await using client = createClient({ ...next.connection, metadataMaxAgeMs: 300 })
    await using consumer = client.consumer({ ...group, from: 'earliest' })
    const records = consumer[Symbol.asyncIterator]()
    const first = records.next()
    await until(async () => (await next.client.admin.groups.describe(['early']))[0]?.members.length === 1)
    await site.report(next)
    expect((await first).value).toMatchObject({ offset: 1 })
    await records.return?.()
  })

  it('names corrupt objects, and never sweeps the segments that have lost their manifest', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    await site.snapshot()
    await site.snapshot()
    await lost.close()
    for (const file of [...site.files('topics/*/0/manifests/*'), ...site.files('snapshots/*').slice(-1)])
      writeFileSync(file, 'x')
    const segments = site.files('topics/*/0/segments/*')
    const next = await site.cluster()
    expect((await site.restore(next)).stderr).toMatch(
      /snapshot is truncated[^]*orders-0: invalid manifest[^]*--allow-missing/,
    )
    expect((await site.restore(next, '--dry-run')).stdout).toMatch(/orders .* damaged +unknown /)
    expect((await site.report(next, '--allow-missing')).topics).toMatchObject([
      { partitions: [{ startOffset: 2, endOffset: 2 }] },
    ])
    await upload(next, 'orders', ['c'])
    expect(await next.records('orders')).toMatchObject([{ offset: RESTORE_OFFSET_GAP + 2, value: 'c' }])
    const { sweepRounds } = tieringOf(next).status()
    await until(() => tieringOf(next).status().sweepRounds > sweepRounds + 1)
    expect(site.files('topics/*/0/segments/*')).toEqual(expect.arrayContaining(segments))
    await next.client.admin.deleteTopic('orders')
    await until(() => site.files('topics/*/0/segments/*').length === 0)
  })

  it('carries over the offsets of a coordinator that is down, with their age', async () => {
    const site = new Site()
    const lost = await site.withOrders({
      nodes: 3,
      properties: { 'offsets.topic.replication.factor': '1', 'offsets.topic.num.partitions': '3' },
    })
    for (const group of ['a', 'b', 'c'])
      await lost.client.admin.groups.alterOffsets(group, [{ topic: 'orders', partition: 0, offset: 1 }])
    await site.snapshot()
    // If a coordinator responds slowly, the snapshot omits its groups. Wait for a snapshot that has all three.
    await until(async () => (await site.report(lost, '--dry-run')).counts.groups === 3)
    lost.kill(1)
    const killedAt = Date.now()
    await site.snapshot()
    const report = await site.report(lost, '--dry-run')
    expect(report.counts.groups).toBe(3)
    expect([report.groupsAt, report.snapshotAt].map((at) => (at ?? NaN) <= killedAt)).toEqual([true, false])
  })

  it('takes a snapshot after a change and at shutdown, and restores it into a local cluster', async () => {
    const site = new Site()
    // Use a long bucket ownership lease, so that it does not expire on a busy machine. The snapshot at shutdown needs a
    // valid lease and is not retried.
    const lost = await site.cluster({
      properties: { 'remote.log.snapshot.interval.ms': '3600000', 'remote.log.owner.lease.ms': '5000' },
    })
    await until(() => site.files('snapshots/*').length === 1)
    await lost.client.admin.createTopic({ name: 'orders', partitions: 1, configs: TIERED })
    await until(() => site.files('snapshots/*').length === 2)
    await upload(lost, 'orders', ['a', 'b'])
    await lost.client.admin.groups.alterOffsets('late', [{ topic: 'orders', partition: 0, offset: 1 }])
    await lost.stop(1)
    const data = new Site()
    expect((await run(['restore', data.url, '--data', data.directory])).stderr).toContain('has no snapshot')
    expect(readdirSync(data.directory)).not.toContain('owners')
    const { client } = await startLocal('restore', site.url, '--from-snapshot', '--data', data.directory, '--take-over')
    expect(await client.admin.offsets('orders', 0)).toEqual({ earliest: 0, latest: RESTORE_OFFSET_GAP + 2 })
    expect(await client.admin.groups.offsets('late')).toMatchObject([{ offset: 1 }])
  })

  it('still says what is missing if the nodes are lost again at the end of a restore', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    failUploads(lost, 'topics/')
    await lost.send('orders', [{ value: 'lost' }])
    await site.snapshot()
    lost.kill(1)
    const second = await site.cluster()
    writeFileSync(join(site.directory, 'restores'), 'not a folder')
    const { topics } = await site.report(second, '--dry-run')
    expect((await site.restore(second)).code).toBe(1)
    second.kill(1)
    expect((await site.report(await site.cluster(), '--dry-run')).topics).toEqual(
      topics.map((topic) => ({ ...topic, restores: 1, bytes: topic.bytes + GAP_BATCH_BYTES })),
    )
  })

  it('neither removes nor overlooks snapshots that were copied into a claimed prefix', async () => {
    const start = async (site: Site) => {
      const cluster = await site.cluster()
      return { site, cluster, token: tieringOf(cluster).ownership.owner?.token ?? '' }
    }
    const [one, other] = [await start(new Site()), await start(new Site())]
    const [lost, { site, cluster: early, token }] = one.token < other.token ? [one, other] : [other, one]
    await lost.cluster.client.admin.createTopic({ name: 'plain', partitions: 1 })
    await lost.site.snapshot()
    await lost.cluster.close()
    cpSync(lost.site.directory, site.directory, { recursive: true })
    for (const _ of [1, 2, 3]) await site.snapshot()
    expect.soft(site.files(`snapshots/*${lost.token}*`)).toHaveLength(lost.site.files('snapshots/*').length)
    expect.soft((await site.restore(early)).stderr).toContain('snapshots of unrelated clusters')
    await early.close()
    const next = await site.cluster()
    expect(await site.restore(next)).toMatchObject({ code: 1, stderr: expect.stringContaining(`${token}: 0 topics`) })
    for (const file of site.files(`snapshots/*${token}*`)) rmSync(file)
    expect((await site.report(next)).topics).toMatchObject([{ name: 'plain' }])
  })

  it('uploads and sweeps a restored topic whose tiered storage is enabled again', async () => {
    const site = new Site()
    const lost = await site.withOrders()
    await lost.client.admin.deleteRecords('orders', 0, 2)
    const disabled = { 'remote.storage.enable': 'false', 'remote.log.delete.on.disable': 'true' }
    await lost.client.admin.alterTopicConfigs('orders', disabled)
    await site.snapshot()
    lost.kill(1)
    const next = await site.cluster()
    await site.report(next)
    await next.send('orders', [{ value: 'c' }])
    await next.client.admin.alterTopicConfigs('orders', TIERED)
    await upload(next, 'orders', ['d', 'e'])
    const { sweepRounds } = tieringOf(next).status()
    await until(() => tieringOf(next).status().sweepRounds > sweepRounds + 1)
    await site.snapshot()
    expect(await valuesOf(next, 'orders')).toEqual(['c', 'd', 'e'])
  })

  it('restores everything after the old cluster has run from a disk backup', async () => {
    const [site, data, backup] = [new Site(), new Site(), new Site()]
    for (const [name, value] of Object.entries({ ...QUICK, 'remote.log.storage.url': site.url }))
      vi.stubEnv(`MILLRACE_${name.toUpperCase().replaceAll('.', '_')}`, value)
    onTestFinished(() => void vi.unstubAllEnvs())
    for (const [at, value] of ['a', 'b'].entries()) {
      cpSync(data.directory, backup.directory, { recursive: true })
      const { client, stop } = await startLocal('dev', '--data', data.directory)
      await client.admin.createTopic({ name: value, partitions: 1, configs: TIERED })
      await client.producer().send({ topic: 'a', value })
      const uploaded = () => client.admin.partitionOffsets([{ topic: 'a', partition: 0 }], 'latest-tiered')
      await until(async () => (await uploaded())[0] === at && site.files('topics/*/0/manifests/*').length === 1)
      await stop()
    }
    const outdated = await startLocal('dev', '--data', backup.directory)
    const before = site.files('**')
    const { admin } = outdated.client
    await until(async () => (await admin.brokerConfigs(1)).some(({ value }) => value === 'outdated'))
    await outdated.stop()
    expect(site.files('**')).toEqual(before)
    const next = await site.cluster()
    expect((await site.report(next)).topics.map(({ name }) => name)).toContain('b')
    expect(await valuesOf(next, 'a')).toEqual(['a', 'b'])
  })
})
