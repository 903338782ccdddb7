// Checks all files with Apache Kafka's dump tool after retention, compaction, kills and a full disk.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { Kafka, logLevel } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { dumpDirectories } from '../../src/harness/cluster/disk/dump-log.ts'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { prepareCluster } from '../../src/harness/cluster/local-cluster.ts'
import { mountSmall, unmountSmall } from '../../src/harness/cluster/disk/mounted-disk.ts'

const SETTINGS = [
  'offsets.topic.num.partitions=2',
  'transaction.state.log.num.partitions=2',
  'offsets.topic.replication.factor=3',
  'log.retention.check.interval.ms=500',
  'log.cleaner.backoff.ms=500',
  'group.initial.rebalance.delay.ms=0',
]
const CODECS = ['none', 'gzip', 'snappy', 'lz4', 'zstd'] as const
const COMPACTED = new Set(['compacted', '__consumer_offsets', '__transaction_state'])
/** Topic settings that produce very short segments, so that many segments have an empty offset index. */
const SHORT = { 'segment.ms': '300', 'index.interval.bytes': '200', 'min.insync.replicas': '2' }
const STORAGE_ERROR = 56

function hasDeletedAndCompacted(node: ProcessNode): boolean {
  const events = node.lines().map(({ event }) => event)
  return events.includes('log compacted') && events.some((event) => event.includes('deleted by retention.bytes'))
}

describe.skipIf(!hasKafka)('Kafka’s dump tool', () => {
  let cluster: Cluster
  let view: ClusterView
  /** The number of rounds of `write`, each of which uses every codec. */
  let rounds = 0
  /** The reason why a small disk could not be mounted for node 3, or null once it is mounted. */
  let refusal: string | null = 'not mounted yet'

  beforeAll(async () => {
    cluster = await prepareCluster(3, SETTINGS)
    refusal = mountSmall(cluster.node(3).data, 300)
    if (refusal !== null)
      process.stdout.write(`cannot create a small file system (${refusal}): skipping the test with a full disk\n`)
    await cluster.startAll()
    view = new ClusterView(cluster)
    const replicas = [[1, 2, 3]]
    await view.createTopic('deleted', replicas, { ...SHORT, 'retention.bytes': '20000' })
    await view.createTopic('compacted', replicas, {
      ...SHORT,
      'cleanup.policy': 'compact',
      'min.cleanable.dirty.ratio': '0.01',
    })
    await view.createTopic('read', replicas)
    await Promise.all(['deleted', 'compacted'].map((topic) => view.inSync(topic, 3)))
  })

  afterAll(async () => {
    for (const node of cluster.nodes) await node.kill('SIGKILL')
    if (refusal === null) unmountSmall(cluster.node(3).data)
    await cluster.close()
  })

  /** Writes to both topics with every codec, in several segments, with idempotent producers, and in transactions. */
  async function write(goesOn: () => boolean): Promise<void> {
    await using client = createClient({ bootstrap: cluster.bootstrap })
    for (; goesOn(); rounds++) {
      // Retry, because kafkajs abandons a transaction when the connection breaks. The retry uses the same transactional
      // ID, which ends the abandoned transaction.
      await waitFor('transactions', 60_000, () => writeTransactions().then(() => true))
      for (const compression of CODECS) {
        const producer = client.producer({ compression })
        const records = Array.from({ length: 40 }, (_, at) => ({
          key: `key ${at % 7}`,
          value: `${rounds} ${at} `.padEnd(150, compression),
        }))
        await producer.sendAll(
          ['deleted', 'compacted'].flatMap((topic) => records.map((record) => ({ topic, ...record }))),
        )
      }
    }
  }

  /** Commits a transaction with records and offsets, and aborts another one. */
  async function writeTransactions(): Promise<void> {
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING, retry: { retries: 20 } })
    const producer = kafka.producer({ transactionalId: 'copy', idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    for (const outcome of ['commit', 'abort'] as const) {
      const transaction = await producer.transaction()
      const messages = [{ key: 'key 1', value: `${outcome} ${rounds}` }]
      for (const topic of ['deleted', 'compacted']) await transaction.send({ topic, messages })
      const partitions = [{ partition: 0, offset: `${rounds}` }]
      await transaction.sendOffsets({ consumerGroupId: 'readers', topics: [{ topic: 'deleted', partitions }] })
      await transaction[outcome]()
    }
    await producer.disconnect()
  }

  /** Reads and commits a record as a member of a group. */
  async function commit(): Promise<void> {
    await view.askNode(await view.inSync('read', 3), (wire) => wire.produce('read', 'a record'))
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
    const consumer = kafka.consumer({ groupId: 'readers' })
    await consumer.connect()
    await consumer.subscribe({ topic: 'read', fromBeginning: true })
    let read = 0
    await consumer.run({ eachMessage: async () => void read++ })
    await waitFor('a record', 30_000, () => (read > 0 ? true : null))
    await consumer.stop()
    await consumer.disconnect()
  }

  /** Returns the problems that the tool finds in the files of stopped nodes. Too few files are a problem too. */
  async function complaints(nodes = cluster.nodes): Promise<readonly string[]> {
    const dumped = await dumpDirectories(
      nodes.map(({ data }) => data),
      COMPACTED,
    )
    const few = Object.entries(dumped.files).filter(([, count]) => count <= nodes.length)
    return [...dumped.complaints, ...few.map(([kind, count]) => `only ${count} files of kind ${kind}`)]
  }

  it('accepts the files of killed nodes after retention and compaction', async () => {
    await write(() => rounds < 6)
    await commit()
    await write(() => !cluster.nodes.every(hasDeletedAndCompacted))
    const before = rounds
    const writing = write(() => rounds < before + 5)
    await waitFor('writes under way', 10_000, () => (rounds > before ? true : null))
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
    expect(await complaints()).toEqual([])
    await cluster.startAll()
    await writing
  })

  it('accepts the files of a node with a full disk', async (context) => {
    context.skip(refusal !== null, refusal ?? '')
    await Promise.all(['deleted', 'compacted'].map((topic) => view.inSync(topic, 3)))
    await view.createTopic('alone', [[3]], { ...SHORT, 'min.insync.replicas': '1' })
    await view.inSync('alone', 1)
    const ballast = join(cluster.node(3).data, 'lost+found')
    mkdirSync(ballast)
    writeFileSync(join(ballast, 'ballast'), Buffer.alloc(170_000_000))
    const fill = async (wanted: number): Promise<true | null> =>
      (await view.askNode(3, (wire) => wire.produce('alone', 'x'.repeat(200_000)))).error === wanted ? true : null
    await waitFor('a refusal', 90_000, () => fill(STORAGE_ERROR), 0)
    await cluster.node(3).kill('SIGTERM')
    expect(await complaints([cluster.node(3)])).toEqual([])
    rmSync(ballast, { recursive: true })
    await cluster.startAll()
    await waitFor('a write', 30_000, () => fill(0))
  })

  it('accepts all files after a clean shutdown', async () => {
    await Promise.all(['deleted', 'compacted'].map((topic) => view.inSync(topic, 3)))
    const before = rounds
    await write(() => rounds < before + 2)
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGTERM')))
    expect(await complaints()).toEqual([])
  })
})
