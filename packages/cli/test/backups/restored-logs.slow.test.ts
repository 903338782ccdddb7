// Tests that a cluster's logs and restore points stay intact during and after a restore.
import { randomBytes } from 'node:crypto'
import { rmSync } from 'node:fs'
import { createClient } from '@millrace/client'
import type { TestCluster } from '@millrace/testing'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import {
  RARE_POINTS as properties,
  Site,
  stallPacks,
  TIERED,
  tieringOf,
  upload,
  valuesOf,
  until,
} from '../restore-site.ts'

const MIB = 2 ** 20
const large = () => randomBytes(375_000).toString('base64')
const brokerOf = (cluster: TestCluster) => cluster.node(1).broker ?? expect.unreachable()
const logOf = (cluster: TestCluster, name: string) =>
  [...brokerOf(cluster).inspection.replicas()].find(({ topic }) => topic === name)?.log
const setBroker = ({ client }: TestCluster, changes: Record<string, string>) =>
  client.admin.configs.alter([{ type: 'broker', changes }])

describe('damage', () => {
  it.each([
    ['manifests', -2, ['a', 'b', 'c', 'd']],
    ['segments', -3, ['a', 'b', 'd']],
    ['segments', -2, ['a', 'b', 'c']],
  ])('leaves the rest of a remote tier usable with --allow-missing: %s %i', async (kind, at, kept) => {
    const site = new Site()
    const lost = await site.withOrders({ properties })
    for (const value of 'cd') await upload(lost, 'orders', [value])
    await lost.client.admin.backUpCluster()
    await upload(lost, 'orders', ['later'])
    lost.kill(1)
    rmSync(site.files(`topics/*/0/${kind}/*`).at(at) ?? '')
    const next = await site.cluster({ properties })
    expect((await site.report(next, '--allow-missing')).damage).toHaveLength(1)
    await upload(next, 'orders', ['new'])
    expect(await valuesOf(next, 'orders')).toEqual([...kept, 'new'])
  })

  it('does not include an excluded topic that was deleted since, and a restore removes no point', async () => {
    const site = new Site()
    const logs = { partitions: 1, configs: { ...TIERED, 'backup.enable': 'false' } }
    const lost = await site.cluster({ properties, topics: { logs } })
    await upload(lost, 'logs', ['line'])
    const { takenAt: at } = await lost.client.admin.backUpCluster()
    await lost.client.admin.deleteTopic('logs')
    await lost.advance('11m')
    await until(() => site.files('topics/*/0/*/*').length === 0)
    await lost.client.admin.backUpCluster()
    lost.kill(1)
    const points = site.files('points/*.point')
    const next = await site.cluster({ properties })
    const { admin } = next.client
    await next.advance('3d')
    const report = await admin.restoreCluster(site.url, { at })
    expect(report.notes).toContainEqual(expect.stringContaining('logs-0 is not in the point'))
    // Take two restore points, to be sure that the cleanup of expired points has run in between.
    for (const _ of [1, 2]) await admin.backUpCluster()
    expect(site.files('points/*.point')).toEqual(expect.arrayContaining(points))
    await next.advance('25h')
    await until(() => !site.files('points/*.point').some((point) => points.includes(point)))
  })
})

it('a restored compacted log keeps its live keys and its tombstones although it has old values', async () => {
  const configs = {
    'cleanup.policy': 'compact,delete',
    'segment.bytes': String(MIB),
    'retention.bytes': String(6 * MIB),
    'min.cleanable.dirty.ratio': '0.01',
  }
  const checks = { ...properties, 'log.cleaner.backoff.ms': '20', 'log.retention.check.interval.ms': '20' }
  const cluster = await new Site().cluster({ properties: checks, topics: { table: { partitions: 1, configs } } })
  const { admin } = cluster.client
  const ofUser = async (topic: string) => (await cluster.records(topic)).filter(({ key }) => key === 'user')
  const write = async (...keys: string[]) => {
    for (const key of keys) await cluster.send('table', [{ key, value: large() }])
  }
  await write('a', 'b', 'c', 'd', 'e', 'user', 'f')
  await admin.backUpCluster()
  await cluster.send('table', [{ key: 'user', value: null }])
  for (const _ of [1, 2, 3, 4]) {
    await write('frequent', 'frequent')
    await until(
      async () => (await ofUser('table')).length === 1 && (logOf(cluster, 'table')?.sizeBytes ?? 0) < 4.5 * MIB,
    )
    await admin.backUpCluster()
  }
  await setBroker(cluster, { 'log.cleaner.backoff.ms': '3600000' })
  await cluster.advance('3d')
  await admin.restoreTopic('table', { as: 'copy' })
  await cluster.advance('1m')
  expect(await ofUser('copy')).toHaveLength(2)
  expect(logOf(cluster, 'copy')?.sizeBytes).toBeGreaterThan(6 * MIB)
  await setBroker(cluster, { 'log.cleaner.backoff.ms': '20' })
  await cluster.advance('1m')
  await until(() => (logOf(cluster, 'copy')?.sizeBytes ?? 0) < 5 * MIB)
  expect(await ofUser('copy')).toMatchObject([{ value: null }])
  expect(logOf(cluster, 'copy')?.logStart).toBe(0)
})

describe('the copy of a topic', () => {
  it('warns of a replay, and joins no transaction while it fills', async () => {
    const cluster = await new Site().cluster({ properties, topics: { plain: {}, other: {} } })
    const client = createClient(cluster.connection)
    onTestFinished(() => client.close({ timeoutMs: 0 }).catch(() => {}))
    await cluster.send('plain', [{ value: 'a' }])
    await client.admin.backUpAndDeleteTopic('plain')
    const { notes } = await client.admin.restoreTopic('plain', { dryRun: true })
    expect(notes.join()).toMatch(/No group has offsets.*topic undelete plain/)
    stallPacks(cluster)
    client.admin.restoreTopic('plain').catch(() => {})
    await until(() => brokerOf(cluster).context.image.topicByName('plain'))
    const write = (topic: string, deliveryTimeoutMs: number) =>
      client.producer({ transactionalId: 'app', deliveryTimeoutMs }).transaction((tx) => tx.send({ topic, value: 'x' }))
    await write('other', 30_000)
    await expect(write('plain', 1000)).rejects.toThrow('plain')
    await write('other', 30_000)
  })

  it.each(['copy', 'fetch'])('waits for remote.log.manager.%s.max.bytes.per.second', async (kind) => {
    const configs = { ...TIERED, 'segment.bytes': String(MIB) }
    const cluster = await new Site().cluster({ properties, topics: { big: { partitions: 1, configs } } })
    const { admin } = cluster.client
    await upload(cluster, 'big', Array.from({ length: 20 }, large))
    await admin.backUpCluster()
    const limit = `remote.log.manager.${kind}.max.bytes.per.second`
    await setBroker(cluster, { [limit]: '10000' })
    const tiering = tieringOf(cluster)
    const checks = kind === 'copy' ? vi.spyOn(tiering, 'backlog') : vi.spyOn(tiering.reads.reader, 'admitDownload')
    const copying = admin.restoreTopic('big', { as: 'copy' })
    await until(() => checks.mock.calls.length > 60)
    expect(logOf(cluster, 'copy')?.endOffset).toBeLessThan(10)
    await setBroker(cluster, { [limit]: String(2 ** 30) })
    await cluster.advance('2m')
    await copying
    expect(logOf(cluster, 'copy')?.endOffset).toBe(20)
  })
})
