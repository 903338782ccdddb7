// Tests upgrades from the released versions: their data remains usable, and a running cluster can be upgraded node by
// node.
import { readdirSync, readFileSync, rmSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { join } from 'node:path'
import { createClient, type Finalization } from '@millrace/client'
import { TestCa } from '@millrace/test-servers'
import kafkajs, { type Admin, Kafka, logLevel } from 'kafkajs'
import { afterEach, describe, expect, it, onTestFinished } from 'vitest'
import { expectIntactReplicas } from '../../../packages/node/testing/test/intact-replicas.ts'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { MILLRACE, type NodeProgram } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, ProcessCluster } from '../../src/harness/cluster/process-cluster.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import {
  FIRST_RELEASE,
  RELEASE_0_2,
  RELEASE_0_1,
  releasedProgram,
  releases,
  upgradeNode,
} from '../../src/harness/cluster/released-program.ts'
import { addSaslListener } from '../../src/harness/cluster/secure-listeners.ts'
import { compare, KafkaJsWriter, progress } from '../../src/harness/cluster/clients/writers.ts'

const TOPIC = 'upgraded'
const CONFIG = { 'min.insync.replicas': '2', 'segment.bytes': '1048576', 'retention.ms': '86400000' }
const GROUP = 'readers'

let cluster: ProcessCluster
let view: ClusterView
let writer: KafkaJsWriter

async function startReleased(release: string, lines: readonly string[] = []): Promise<void> {
  cluster = await ProcessCluster.start(3, [...FEW_INTERNAL_PARTITIONS, ...lines], await releasedProgram(release))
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
  writer = await new KafkaJsWriter(cluster.bootstrap, TOPIC).leisurely().start()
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
    admin.describeConfigs({
      includeSynonyms: false,
      resources: [{ type: kafkajs.ConfigResourceTypes.TOPIC, name: TOPIC }],
    }),
  )
  const set = new Map(resources[0]?.configEntries.map(({ configName, configValue }) => [configName, configValue]))
  expect(Object.keys(CONFIG).map((key) => [key, set.get(key)])).toEqual(Object.entries(CONFIG))
  await using client = createClient({ bootstrap: cluster.bootstrap })
  await expectIntactReplicas(client)
}

/** Starts a cluster in which node 1 runs the current version, and the other two nodes run `release`. */
async function startMixed(release: string, protocol: string): Promise<void> {
  cluster = await ProcessCluster.prepare(3, [], await releasedProgram(release))
  view = new ClusterView(cluster)
  if (protocol === 'SSL') {
    const ca = new TestCa()
    onTestFinished(() => ca.remove())
    for (const node of cluster.nodes) await addSaslListener(node, { ca, tls: false, peers: true })
  }
  // Let the released nodes create the cluster, as they would have before a real upgrade.
  await cluster.startAll()
  await upgradeNode(cluster, 1)
}

/** Writes a record with acks=all to node `id`, which must be the topic's leader. */
async function writeTo(id: number, topic: string, value: string): Promise<void> {
  const write = async (): Promise<true | null> =>
    (await view.askNode(id, (wire) => wire.produce(topic, value))).error === 0 ? true : null
  await waitFor(`a write to node ${id}`, 30_000, write)
}

/**
 * Performs a rolling restart of these nodes while records are written. `program` is the version that they restart with.
 */
async function roll(ids: readonly number[], program: NodeProgram): Promise<void> {
  for (const id of ids) {
    await cluster.node(id).kill('SIGTERM')
    cluster.node(id).start(program)
    await cluster.startAll()
    await view.inSync(TOPIC, 3)
    await progress(writer, 50)
  }
}

async function finalize(validateOnly = false): Promise<Finalization> {
  await using client = createClient({ bootstrap: cluster.bootstrap })
  return await client.admin.features.finalize({ validateOnly })
}

function checksums(directory: string): Readonly<Record<string, number>> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  return Object.fromEntries(
    files.map(({ parentPath, name }) => join(parentPath, name)).map((path) => [path, crc32(readFileSync(path))]),
  )
}

/** Starts a stopped node with a program that is expected to fail, and returns its output. */
async function refusalOf(id: number, program: NodeProgram): Promise<string> {
  const node = cluster.node(id)
  const [lines, errors] = [node.output().length, node.errors().length]
  node.start(program)
  expect(await node.ended(60_000)).toBeGreaterThan(0)
  return [...node.output().slice(lines), node.errors().slice(errors)].join('\n')
}

afterEach(async () => {
  await writer?.stop()
  await cluster?.stop()
})

/** The last build of each version, with the level of its new clusters and the highest level that it supports. */
const VERSIONS = [
  { release: RELEASE_0_1, previousLevel: 1, supported: 8 },
  { release: RELEASE_0_2, previousLevel: 9, supported: 9 },
].filter(({ release }) => releases.some((commit) => commit === release))

describe.each(VERSIONS)('a cluster of $release', ({ release, previousLevel, supported }) => {
  it(
    'is upgraded, rolled back, upgraded and finalized under load, and then refused',
    { timeout: 600_000 },
    async () => {
      const released = await releasedProgram(release)
      // Take metadata snapshots often, to test that the old and new versions can load each other's snapshots, including
      // the balancer state and log start offsets.
      await startReleased(release, ['metadata.log.max.record.bytes.between.snapshots=1000', 'auto.balance.enable=true'])
      await using client = createClient({ bootstrap: cluster.bootstrap })
      await view.createTopic('trimmed', [[1, 2, 3]], {})
      for (let count = 0; count < 5; count++) await writeTo(await view.inSync('trimmed', 3), 'trimmed', String(count))
      await client.admin.deleteRecords('trimmed', 0, 1)

      await roll([1, 2], MILLRACE)
      // The text depends on the versions of the responding broker and of the active controller.
      await expect(finalize()).rejects.toThrow(/upgrade node 3|runs Millrace 0\.[12]/)
      await roll([3], MILLRACE)
      await expect.poll(() => finalize(true), { timeout: 30_000 }).toEqual({ previousLevel, level: 11 })
      await client.admin.deleteRecords('trimmed', 0, 2)
      await roll([3, 2, 1], released)
      await client.admin.deleteRecords('trimmed', 0, 3)
      await roll([1, 2, 3], MILLRACE)
      await expect.poll(() => finalize(), { timeout: 30_000 }).toMatchObject({ level: 11 })
      await client.admin.deleteRecords('trimmed', 0, 4)
      await roll([1, 2], MILLRACE)

      const { data } = cluster.node(3)
      await cluster.node(3).kill('SIGTERM')
      const files = checksums(data)
      expect(await refusalOf(3, released)).toContain('finalized by Millrace 0.4')
      expect(checksums(data)).toEqual(files)
      await roll([3], MILLRACE)

      await cluster.node(3).kill('SIGTERM')
      rmSync(data, { recursive: true })
      expect(await refusalOf(3, released)).toContain(
        `supports only level ${supported}: upgrade it to Millrace 0.4 or later`,
      )
      await roll([3], MILLRACE)
      await expectNothingLost()
      expect(await client.admin.partitionOffsets([{ topic: 'trimmed', partition: 0 }], 'earliest')).toEqual([4])
    },
  )

  it('can create a cluster together with the present version, which is then not finalized', async () => {
    cluster = await ProcessCluster.prepare(3)
    cluster.node(3).start(await releasedProgram(release))
    await cluster.startAll()
    await upgradeNode(cluster, 3)
    await expect
      .poll(() => finalize(true), { timeout: 30_000 })
      .toMatchObject({ previousLevel: expect.toBeOneOf([1, previousLevel]), level: 11 })
  })
})

describe.each(releases)('release %s', (release) => {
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
      // Make sure that the active controller is an upgraded node. That controller must be able to place a topic on node
      // 3, which still runs the old release.
      if ((await view.controller()) === 3) {
        await cluster.node(3).kill('SIGKILL')
        cluster.node(3).start()
        await cluster.node(3).listening()
        await view.inSync(TOPIC, 3)
      }
      expect(await view.controller()).not.toBe(3)
      await view.createTopic('mixed', [[3, 1, 2]], { 'min.insync.replicas': '3' })
      expect(await view.inSync('mixed', 3)).toBe(3)
      // `writeTo` retries, because node 3 may not know yet that it is the leader.
      await writeTo(3, 'mixed', 'one')
      const refusal = await removeAndAdd(3).then(() => '', String)
      expect(refusal).toMatch(release === FIRST_RELEASE ? /upgrade 3/ : /^$/)
    }
    await removeAndAdd(3)
    await expectNothingLost()
    expect((await readBack(cluster.bootstrap, 'mixed', 0)).values).toEqual(['one'])
  })

  // Skip SSL for the first release, which has no TLS.
  it.each(release === FIRST_RELEASE ? ['PLAINTEXT'] : ['PLAINTEXT', 'SSL'])(
    'replicates to and from a node of the present version over %s',
    async (protocol) => {
      await startMixed(release, protocol)
      const replicas = { 'from-present': [1, 2], 'from-released': [2, 1] } as const
      // The values fit in one HTTP/2 frame, span several, or exceed the flow control window.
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
    await expect.poll(() => finalize(), { timeout: 30_000 }).toMatchObject({ level: 11 })
    await expectNothingLost()
  })
})
