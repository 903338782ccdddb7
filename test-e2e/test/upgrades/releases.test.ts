// Tests compatibility with earlier releases: clusters of various sizes that those releases created, and malformed
// batches that they stored.
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { recordCount, splitBatches } from '@millrace/records'
import { CompressionTypes, Kafka, logLevel } from 'kafkajs'
import { afterEach, describe, expect, it } from 'vitest'
import { expectIntactReplicas } from '../../../packages/node/testing/test/intact-replicas.ts'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { segmentFiles } from '../../src/harness/cluster/disk/log-files.ts'
import { MILLRACE } from '../../src/harness/cluster/node-program.ts'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { releasedProgram, releases, upgradeNode } from '../../src/harness/cluster/released-program.ts'

const TOPIC = 'upgraded'

let cluster: Cluster
let view: ClusterView

describe.each(releases)('release %s', (release) => {
  afterEach(() => cluster?.close())

  it.each([1, 5])('creates a cluster of size %i that keeps working after the upgrade', async (count) => {
    cluster = await startCluster(count, [], await releasedProgram(release))
    view = new ClusterView(cluster)
    const clusterId = async (): Promise<string> => {
      const admin = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING }).admin()
      await admin.connect()
      const { clusterId } = await admin.describeCluster()
      await admin.disconnect()
      return clusterId
    }
    const founded = await clusterId()
    await view.createTopic(TOPIC, [cluster.nodes.map(({ id }) => id)])
    const producer = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    const written: string[] = []
    const write = async (value: string): Promise<void> => {
      await producer.send({ topic: TOPIC, messages: [{ value }] })
      written.push(value)
    }
    await write('released')
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')))
    for (const node of cluster.nodes) node.launch(MILLRACE)
    await cluster.startAll()
    await view.inSync(TOPIC, count)
    await write('upgraded')
    await producer.disconnect()
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
    await cluster.startAll()
    expect(await clusterId()).toBe(founded)
    expect((await readBack(cluster.bootstrap, TOPIC, 0)).values).toEqual(written)
  })

  it('may have written wrong timestamps in compressed batches, but only old records are deleted', async () => {
    const checks = ['log.retention.check.interval.ms=500']
    cluster = await startCluster(1, checks, await releasedProgram(release))
    view = new ClusterView(cluster)
    const old = String(Date.now() - 7 * 86_400_000)
    const producer = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    for (const [topic, second] of [
      ['young', undefined],
      ['old', old],
    ] as const) {
      await view.createTopic(topic, [[1]], { 'retention.ms': '-1', 'segment.ms': '100' })
      // For the topic `young`, this writes a new record in a batch whose header has a week-old timestamp. kafkajs puts
      // the first record's timestamp in the header if the last record has no explicit timestamp.
      const messages = [
        { value: 'first', timestamp: old },
        { value: 'second', ...(second && { timestamp: second }) },
      ]
      await producer.send({ topic, compression: CompressionTypes.GZIP, messages })
      await sleep(200)
      await producer.send({ topic, messages: [{ value: 'last' }] })
    }
    await producer.disconnect()
    await upgradeNode(cluster, 1)
    await using client = createClient({ bootstrap: cluster.bootstrap })
    await expectIntactReplicas(client)
    for (const topic of ['young', 'old']) await view.setConfig(topic, 'retention.ms', '3600000')
    const values = async (topic: string): Promise<string[]> => (await readBack(cluster.bootstrap, topic, 0)).values
    await waitFor('old records to be deleted', 60_000, async () => ((await values('old')).length === 1 ? true : null))
    expect([await values('old'), await values('young')]).toEqual([['last'], ['first', 'second', 'last']])
  })

  it('may leave an empty compressed batch after compaction, which is readable after the upgrade', async () => {
    cluster = await startCluster(1, ['log.cleaner.backoff.ms=100'], await releasedProgram(release))
    view = new ClusterView(cluster)
    const often = { 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0', 'max.compaction.lag.ms': '100' }
    await view.createTopic('prices', [[1]], { 'cleanup.policy': 'compact', ...often })
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
    // The test needs compaction to leave an empty batch behind. Compaction keeps an empty batch only if it is a
    // producer's last batch, so use a new producer for each value.
    for (const value of ['old', 'new', 'newest']) {
      const producer = kafka.producer({ idempotent: true })
      await producer.connect()
      const messages = [{ key: value === 'newest' ? 'other' : 'price', value }]
      await producer.send({ topic: 'prices', compression: CompressionTypes.GZIP, messages })
      await producer.disconnect()
      await sleep(300)
    }
    const compacted = (): true | null =>
      cluster
        .node(1)
        .lines()
        .some(({ event }) => event === 'log compacted')
        ? true
        : null
    await waitFor('a compaction', 60_000, compacted)
    // Wait until compaction has removed the old value, which the first pass may not do. Count the records in the
    // segment files, because some releases write compacted batches that clients cannot read.
    const stored = (): number =>
      segmentFiles(cluster.node(1).data, 'prices', 0, '.log')
        .flatMap((file) => Array.from(splitBatches(readFileSync(file))))
        .reduce((sum, batch) => sum + recordCount(batch, 0), 0)
    await waitFor('the old record to be removed', 60_000, () => stored() === 2 || null)
    await upgradeNode(cluster, 1)
    expect((await readBack(cluster.bootstrap, 'prices', 0)).values).toEqual(['new', 'newest'])
    await using client = createClient({ bootstrap: cluster.bootstrap })
    const offsets: number[] = []
    for await (const { offset } of client.consumer({ assign: [{ topic: 'prices' }], until: 'end' }))
      offsets.push(offset)
    expect(offsets).toEqual([1, 2])
    await expectIntactReplicas(client)
  })
})
