import { createClient } from '@millrace/client'
import { createTestCluster, type TestCluster } from '@millrace/testing'
import { afterEach, describe, expect, it } from 'vitest'
import { checkExpiry } from '../../src/doctor/certificates.ts'
import { type ClusterSnapshot, ClusterWatch, type NodeEndpoints, buildOverview } from '../../src/index.ts'
import { nodeEndpoints } from '../node-endpoints.ts'
import { FAST } from './fast-world.ts'

const HOUR_MS = 3_600_000

const watches: ClusterWatch[] = []
afterEach(() => {
  for (const watch of watches.splice(0)) watch.stop()
})

function watching({ client }: Pick<TestCluster, 'client'>, nodes: NodeEndpoints | null = null): ClusterWatch {
  const watch = new ClusterWatch({ client, nodes, world: FAST })
  watches.push(watch)
  watch.start()
  return watch
}

const records = (count: number) => Array.from({ length: count }, () => ({ value: 'v' }))

describe('a watch', () => {
  it('reports what the admin client reports, and that all is well', async () => {
    await using cluster = await createTestCluster({ nodes: 3, http: true })
    const { admin } = cluster.client
    await admin.createTopic({ name: 'orders', partitions: 3, configs: { 'retention.ms': '86400000' } })
    await admin.createTopic({ name: 'more', partitions: 1 })
    await cluster.send('orders', records(10))
    await admin.groups.alterOffsets('billing', [{ topic: 'orders', partition: 0, offset: 0 }])
    const watch = watching(cluster, nodeEndpoints(cluster))
    await expect
      .poll(async () => {
        await cluster.send('more', records(1))
        return watch.snapshot?.topics.get('more')?.writtenPerSecond
      })
      .toBeGreaterThan(0)
    // The traffic of topics is estimated until the nodes have reported theirs twice.
    await expect.poll(() => watch.snapshot?.brokers.map(({ readPerSecond }) => readPerSecond)).toEqual([0, 0, 0])
    const snapshot = watch.snapshot as ClusterSnapshot
    const metadata = await admin.describeTopic('orders')
    const topic = snapshot.topics.get('orders')
    const settings = new Map([['retention.ms', '86400000']])
    expect(topic).toMatchObject({ id: metadata.topicId, groups: ['billing'], settings })
    expect(topic?.partitions.map(({ leader }) => leader)).toEqual(metadata.partitions.map(({ leader }) => leader))
    expect(topic?.partitions.reduce((sum, { endOffset }) => sum + (endOffset ?? 0), 0)).toBe(10)
    expect(topic?.bytesOnDisks).toBeGreaterThan(0)
    expect(snapshot.topicDefaults.get('cleanup.policy')).toBe('delete')
    expect(snapshot.groups.get('billing')).toMatchObject({ members: 0, topics: ['orders'] })
    expect(snapshot.gaps).toEqual([])
    expect(buildOverview(snapshot, { nowMs: snapshot.takenMs, problem: null }).sentence).toBe(
      'Healthy: 3 brokers, 3 topics, 1 group.',
    )
  })

  it('reports once which certificates expire soon, whoever else has seen them', async () => {
    await using cluster = await createTestCluster({ nodes: 1 })
    const endsMs = Date.now() + 10.5 * 24 * HOUR_MS
    const name = 'millrace_certificate_end_timestamp_seconds'
    const metrics = `\n# TYPE ${name} gauge\n${name}{listener="SASL_SSL"} ${endsMs / 1_000}\n`
    const watch = watching(cluster, { get: () => Promise.resolve(metrics) })
    watch.report('certificates', checkExpiry(1, endsMs + 1, Date.now()))
    await expect
      .poll(() => watch.snapshot?.findings.filter(({ kind }) => kind === 'expires').map(({ brief }) => brief))
      .toEqual(['expires in 10 days'])
  })

  it('knows at once for how long a group has been behind', async () => {
    await using cluster = await createTestCluster({ nodes: 1 })
    await cluster.client.admin.createTopic({ name: 't', partitions: 1 })
    const timestamp = Date.now() - 30 * HOUR_MS
    await cluster.send('t', [{ value: 'old', timestamp }, ...records(1)])
    await cluster.client.admin.groups.alterOffsets('g', [{ topic: 't', partition: 0, offset: 0 }])
    const watch = watching(cluster)
    await expect.poll(() => watch.snapshot?.groups.get('g')?.unread).toBe(2)
    expect((watch.snapshot?.groups.get('g')?.behindMs ?? 0) / HOUR_MS).toBeCloseTo(30, 1)
  })

  it('does not count a transaction marker as an unread record', async () => {
    await using cluster = await createTestCluster({ nodes: 1 })
    const { admin } = cluster.client
    await admin.createTopic({ name: 't', partitions: 1 })
    const producer = cluster.client.producer({ transactionalId: 'writer' })
    await producer.transaction(async (transaction) => {
      await transaction.send({ topic: 't', value: 'v' })
    })
    await admin.groups.alterOffsets('g', [{ topic: 't', partition: 0, offset: 1 }])
    expect((await admin.groups.lag('g')).total).toBe(0)
    const watch = watching(cluster)
    await expect.poll(() => watch.snapshot?.groups.get('g')).toMatchObject({ unread: 0, behindMs: 0, because: null })
    const aborted = producer.transaction(async (transaction) => {
      for (let count = 0; count < 9; count++) await transaction.send({ topic: 't', value: 'v' })
      throw new Error('aborted')
    })
    await expect(aborted).rejects.toThrow('aborted')
    await expect.poll(() => watch.snapshot?.topics.get('t')?.partitions[0]?.endOffset).toBe(12)
    await expect.poll(() => watch.snapshot?.groups.get('g')?.unread).toBe(0)
    await cluster.send('t', records(1))
    await expect.poll(() => watch.snapshot?.groups.get('g')?.unread).toBe(1)
  })

  it('asks the coordinator what is unread if it may not read the topic', async () => {
    await using cluster = await createTestCluster({
      nodes: 1,
      users: { ada: 'a', eve: 'e' },
      topics: { t: { partitions: 1 } },
      properties: {
        'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
        'allow.everyone.if.no.acl.found': 'true',
        'super.users': 'User:ada',
      },
    })
    const { admin } = cluster.client
    await admin.acls.create([
      { principal: 'User:eve', resourceType: 'topic', resourceName: 't', operation: 'describe' },
    ])
    await cluster.send('t', records(3))
    await admin.groups.alterOffsets('g', [{ topic: 't', partition: 0, offset: 0 }])
    const sasl = { mechanism: 'PLAIN', username: 'eve', password: 'e' } as const
    await using client = createClient({ bootstrap: cluster.bootstrap, tls: { ca: cluster.ca ?? '' }, sasl })
    const reported = JSON.stringify({ partitions: [{ topic: 't', partition: 0, offset: 0, logEnd: 3, lag: 1 }] })
    const watch = watching({ client }, { get: (_, path) => Promise.resolve(path === '/groups/g' ? reported : '') })
    await expect.poll(() => watch.snapshot?.groups.get('g')?.unread).toBe(1)
  })

  it('says which broker to start, and keeps its last snapshot while none answers', async () => {
    await using cluster = await createTestCluster({ nodes: 3 })
    const { admin } = cluster.client
    await admin.createTopic({ name: 'single', assignments: [[3]] })
    const watch = watching(cluster)
    await expect.poll(() => watch.snapshot?.findings).toMatchObject([{ kind: 'one-replica', sinceMs: null }])
    cluster.kill(3)
    await cluster.advance('20s')
    await expect
      .poll(() => watch.snapshot && buildOverview(watch.snapshot, { nowMs: Date.now(), problem: null }))
      .toMatchObject({
        sentence: 'Partition 0 of topic single has no leader and cannot be written or read. Broker 3 is down.',
        fix: 'Start broker 3.',
        finding: { sinceMs: expect.any(Number) as number },
      })
    expect(watch.snapshot?.gaps.map(({ what }) => what).join()).not.toContain('broker 3')
    cluster.kill(1)
    cluster.kill(2)
    await expect.poll(() => watch.problem?.message).toMatch(/^The cluster cannot be read: .*\.$/)
    expect(watch.snapshot?.topics.has('single')).toBe(true)
    await Promise.all([1, 2, 3].map((node) => cluster.start(node)))
    await expect.poll(() => watch.problem).toBeNull()
    await expect.poll(() => watch.snapshot?.findings).toMatchObject([{ kind: 'one-replica' }])
  })

  it('starts over when a topic is recreated', async () => {
    await using cluster = await createTestCluster({ nodes: 1 })
    const { admin } = cluster.client
    await admin.createTopic({ name: 't', partitions: 1 })
    const watch = watching(cluster)
    const write = async (): Promise<number> => {
      await cluster.send('t', records(50))
      return watch.history.writtenTo('t').values.length
    }
    await expect.poll(write).toBeGreaterThan(0)
    await admin.deleteTopic('t')
    await admin.createTopic({ name: 't', partitions: 1 })
    const { topicId } = await admin.describeTopic('t')
    await expect.poll(() => watch.snapshot?.topics.get('t')?.id).toBe(topicId)
    expect(watch.history.writtenTo('t').values).toHaveLength(0)
  })
})
