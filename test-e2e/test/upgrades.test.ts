// Tests upgrades from the released versions: their data and their clients remain usable, and a running cluster can be upgraded node by node.
import { execFile } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { createClient } from '@millrace/client'
import { TestAuthority } from '@millrace/test-servers'
import { type Admin, CompressionTypes, ConfigResourceTypes, Kafka, logLevel } from 'kafkajs'
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import { ClusterView, waitFor } from '../src/cluster/cluster-view.ts'
import { MILLRACE } from '../src/cluster/node-program.ts'
import { ProcessCluster } from '../src/cluster/process-cluster.ts'
import { readBack } from '../src/cluster/clients/read-back.ts'
import { FIRST_RELEASE, releasedMain, releasedProgram, releases } from '../src/cluster/released-program.ts'
import { addLoginListener } from '../src/cluster/secure-listeners.ts'
import { compare, KafkaJsWriter, progress } from '../src/cluster/clients/writers.ts'

const TOPIC = 'upgraded'
const CONFIG = { 'min.insync.replicas': '2', 'segment.bytes': '1048576', 'retention.ms': '86400000' }
const GROUP = 'readers'

let cluster: ProcessCluster
let view: ClusterView
let writer: KafkaJsWriter

async function startReleased(release: string): Promise<void> {
  cluster = await ProcessCluster.start(3, [], releasedProgram(release))
  view = new ClusterView(cluster)
  await view.createTopic(TOPIC, [[1, 2, 3]], CONFIG)
  await view.inSync(TOPIC, 3)
  // Write more than one segment.
  await view.askNode(1, async (wire) => {
    // Retry, because the leader refuses writes until it has created its log.
    for (let at = 0; at < 20; at++)
      await waitFor('a write', 20_000, async () => {
        const { error } = await wire.produce(TOPIC, `bulk-${at} `.padEnd(100_000, 'x'))
        return error === 0 ? true : null
      })
  })
  await withAdmin((admin) =>
    admin.setOffsets({ groupId: GROUP, topic: TOPIC, partitions: [{ partition: 0, offset: '7' }] }),
  )
  writer = await new KafkaJsWriter(cluster.bootstrap, TOPIC).start()
  await progress(writer, 100)
}

async function withAdmin<T>(use: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  try {
    return await use(admin)
  } finally {
    await admin.disconnect()
  }
}

/** Removes a controller from the voters and adds it again. */
async function removeAndAdd(id: number): Promise<void> {
  await using client = createClient({ bootstrap: [cluster.bootstrap[0] as string] })
  const { quorum } = client.admin
  const { voters, nodes } = await quorum.describe()
  const { directoryId = '' } = voters.find((voter) => voter.id === id) ?? {}
  await quorum.removeVoter({ id, directoryId })
  await quorum.addVoter({ id, directoryId, listeners: nodes.find((node) => node.id === id)?.listeners ?? [] })
}

async function expectNothingLost(): Promise<void> {
  await progress(writer, 50)
  await writer.stop()
  const { values } = await readBack(cluster.bootstrap, TOPIC, 0)
  expect(values.filter((value) => value.startsWith('bulk-'))).toHaveLength(20)
  expect(compare(writer.acknowledged, values, writer.prefix)).toMatchObject({ lost: [], outOfOrder: 0 })
  const committed = await withAdmin((admin) => admin.fetchOffsets({ groupId: GROUP, topics: [TOPIC] }))
  expect(committed).toMatchObject([{ topic: TOPIC, partitions: [{ partition: 0, offset: '7' }] }])
  const { resources } = await withAdmin((admin) =>
    admin.describeConfigs({ includeSynonyms: false, resources: [{ type: ConfigResourceTypes.TOPIC, name: TOPIC }] }),
  )
  const set = new Map(resources[0]?.configEntries.map(({ configName, configValue }) => [configName, configValue]))
  expect(Object.keys(CONFIG).map((key) => [key, set.get(key)])).toEqual(Object.entries(CONFIG))
}

/** Starts node 1 again with today's version. */
async function upgradeOnly(): Promise<void> {
  const node = cluster.node(1)
  await node.kill('SIGTERM')
  node.start(MILLRACE)
  // A node listens before it serves clients. This waits until the cluster has it as a broker again.
  await cluster.startAll()
}

/** Starts node 1 with today's version and two nodes of a release. */
async function startMixed(release: string, protocol: string): Promise<void> {
  cluster = await ProcessCluster.prepare(3, [], releasedProgram(release))
  view = new ClusterView(cluster)
  if (protocol === 'SSL') {
    const authority = new TestAuthority()
    onTestFinished(() => authority.remove())
    for (const node of cluster.nodes) await addLoginListener(node, { authority, tls: false, peers: true })
  }
  // The released nodes found the cluster, as they have done before any upgrade.
  await cluster.startAll()
  await upgradeOnly()
}

/** Writes a record with acks=all to the leader of a topic, which must be this node. */
async function writeTo(id: number, topic: string, value: string): Promise<void> {
  const write = async (): Promise<true | null> =>
    (await view.askNode(id, (wire) => wire.produce(topic, value))).error === 0 ? true : null
  await waitFor(`a write to node ${id}`, 30_000, write)
}

/** Runs the command line of a release. Returns its output. */
async function runReleased(release: string, ...args: readonly string[]): Promise<string> {
  const connected = [releasedMain(release), ...args, '--bootstrap', cluster.bootstrap.join()]
  const running = promisify(execFile)(process.execPath, connected)
  running.child.stdin?.end('one\ntwo\n')
  return (await running).stdout
}

describe.each(releases)('release %s', { timeout: 240_000 }, (release) => {
  afterEach(async () => {
    await writer?.stop()
    await cluster?.stop()
  })

  it('can be upgraded node by node while records are written', async () => {
    await startReleased(release)
    for (const id of [1, 2, 3]) {
      const node = cluster.node(id)
      await node.kill('SIGTERM')
      expect(node.exitCode).toBe(0)
      node.start(MILLRACE)
      await node.listening()
      await view.inSync(TOPIC, 3)
      await progress(writer, 50)
      if (id !== 2) continue
      // A new controller must be able to place a topic on the last node with the released version.
      if ((await view.controller()) === 3) {
        await cluster.node(3).kill('SIGKILL')
        cluster.node(3).start()
        await cluster.node(3).listening()
        await view.inSync(TOPIC, 3)
      }
      expect(await view.controller()).not.toBe(3)
      await view.createTopic('mixed', [[3, 1, 2]], { 'min.insync.replicas': '3' })
      expect(await view.inSync('mixed', 3)).toBe(3)
      // The node may learn later than others that it is the leader.
      await writeTo(3, 'mixed', 'one')
      const refusal = await removeAndAdd(3).then(() => '', String)
      expect(refusal).toMatch(release === FIRST_RELEASE ? /upgrade 3/ : /^$/)
    }
    await removeAndAdd(3)
    await expectNothingLost()
    expect((await readBack(cluster.bootstrap, 'mixed', 0)).values).toEqual(['one'])
  })

  // The first release has no TLS.
  it.each(release === FIRST_RELEASE ? ['PLAINTEXT'] : ['PLAINTEXT', 'SSL'])(
    'replicates to and from a node of the present version over %s',
    async (protocol) => {
      await startMixed(release, protocol)
      const replicas = { 'from-present': [1, 2], 'from-released': [2, 1] } as const
      // Within a frame of HTTP/2, across several, and larger than the window of its flow control.
      const values = [10, 16_300, 70_000, 900_000, 20].map((size) => `${size} `.padEnd(size, 'abcdefg'))
      for (const [topic, ids] of Object.entries(replicas)) {
        await view.createTopic(topic, [ids], { 'min.insync.replicas': '2' })
        expect(await view.inSync(topic, 2)).toBe(ids[0])
        for (const value of values) await writeTo(ids[0], topic, value)
      }
      await Promise.all([1, 2].map((id) => cluster.node(id).kill('SIGTERM')))
      for (const topic of Object.keys(replicas)) {
        const segment = join(`${topic}-0`, '00000000000000000000.log')
        const [present, released] = [1, 2].map((id) => readFileSync(join(cluster.node(id).data, segment), 'latin1'))
        expect(values.map((value) => present?.includes(value))).toEqual(values.map(() => true))
        expect(present === released, `both nodes have the same segment of ${topic}`).toBe(true)
      }
    },
  )

  it('leaves data that the new version can use, even after all nodes were killed', async () => {
    await startReleased(release)
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
    for (const node of cluster.nodes) node.start(MILLRACE)
    await Promise.all(cluster.nodes.map((node) => node.listening()))
    expect(await view.inSync(TOPIC, 3)).toBeGreaterThan(0)
    await expectNothingLost()
  })

  it.each([1, 5])(
    'may have founded a cluster of size %i, which goes on during and after the upgrade',
    async (count) => {
      cluster = await ProcessCluster.start(count, [], releasedProgram(release))
      view = new ClusterView(cluster)
      const clusterId = async (): Promise<string> => (await withAdmin((admin) => admin.describeCluster())).clusterId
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
      for (const node of cluster.nodes) {
        await node.kill('SIGTERM')
        node.start(MILLRACE)
        await node.listening()
        await view.inSync(TOPIC, count)
        await write(`upgraded ${node.id}`)
      }
      await producer.disconnect()
      await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
      await cluster.startAll()
      expect(await clusterId()).toBe(founded)
      expect((await readBack(cluster.bootstrap, TOPIC, 0)).values).toEqual(written)
    },
  )

  it('may have written wrong timestamps in compressed batches, but only old records are deleted', async () => {
    const checks = ['log.retention.check.interval.ms=500']
    cluster = await ProcessCluster.start(1, checks, releasedProgram(release))
    view = new ClusterView(cluster)
    const old = String(Date.now() - 7 * 86_400_000)
    const producer = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING }).producer()
    await producer.connect()
    for (const [topic, second] of [
      ['young', undefined],
      ['old', old],
    ] as const) {
      await view.createTopic(topic, [[1]], { 'retention.ms': '-1', 'segment.ms': '100' })
      // kafkajs uses the timestamp of the first record for the batch if the last record has none.
      const messages = [
        { value: 'first', timestamp: old },
        { value: 'second', ...(second && { timestamp: second }) },
      ]
      await producer.send({ topic, compression: CompressionTypes.GZIP, messages })
      await sleep(200)
      await producer.send({ topic, messages: [{ value: 'last' }] })
    }
    await producer.disconnect()
    await upgradeOnly()
    for (const topic of ['young', 'old']) await view.setConfig(topic, 'retention.ms', '3600000')
    const values = async (topic: string): Promise<string[]> => (await readBack(cluster.bootstrap, topic, 0)).values
    await waitFor('old records to be deleted', 60_000, async () => ((await values('old')).length === 1 ? true : null))
    expect([await values('old'), await values('young')]).toEqual([['last'], ['first', 'second', 'last']])
  })
  it('may have compacted all records of a compressed batch away, which can be read now', async () => {
    cluster = await ProcessCluster.start(1, ['log.cleaner.backoff.ms=100'], releasedProgram(release))
    view = new ClusterView(cluster)
    const often = { 'segment.ms': '100', 'min.cleanable.dirty.ratio': '0', 'max.compaction.lag.ms': '100' }
    await view.createTopic('prices', [[1]], { 'cleanup.policy': 'compact', ...often })
    const kafka = new Kafka({ brokers: cluster.bootstrap, logLevel: logLevel.NOTHING })
    // The last batch of a producer keeps its header when its records are gone, so each value needs a producer of its own.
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
    await upgradeOnly()
    expect((await readBack(cluster.bootstrap, 'prices', 0)).values).toEqual(['new', 'newest'])
    await using client = createClient({ bootstrap: cluster.bootstrap })
    const offsets: number[] = []
    for await (const { offset } of client.consumer({ assign: [{ topic: 'prices' }], until: 'end' }))
      offsets.push(offset)
    expect(offsets).toEqual([1, 2])
  })

  it('has a command line that works with the present version', async () => {
    cluster = await ProcessCluster.start(1)
    await runReleased(release, 'topic', 'create', 'orders', '--partitions', '1')
    await runReleased(release, 'produce', 'orders')
    const read = await runReleased(release, 'consume', 'orders', '--until-end')
    expect(read.trim().split('\n')).toEqual(['one', 'two'])
    expect(await runReleased(release, 'topic', 'list')).toContain('orders')
  })
})
