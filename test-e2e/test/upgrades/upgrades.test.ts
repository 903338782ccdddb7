// Tests upgrades from the released versions: their data remains usable, the last one can be upgraded node by node, and
// any other mix of versions is refused.
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { crc32 } from 'node:zlib'
import { join } from 'node:path'
import { METADATA_LEVEL_FEATURE } from '@millrace/base'
import type { Cluster, NodeProgram } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { TestCa } from '@millrace/test-servers'
import kafkajs, { type Admin, Kafka, logLevel } from 'kafkajs'
import { afterEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { METADATA_LOG } from '../../../packages/node/server/src/directories.ts'
import { expectIntactReplicas } from '../../../packages/node/testing/test/intact-replicas.ts'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { MILLRACE } from '../../src/harness/cluster/node-program.ts'
import { FEW_INTERNAL_PARTITIONS, prepareCluster, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import { LAST_RELEASE, releasedProgram, releases, upgradeNode } from '../../src/harness/cluster/released-program.ts'
import { addSaslListener } from '../../src/harness/cluster/secure-listeners.ts'
import { compare, KafkaJsWriter, progress } from '../../src/harness/cluster/clients/writers.ts'

const TOPIC = 'upgraded'
const CONFIG = { 'min.insync.replicas': '2', 'segment.bytes': '1048576', 'retention.ms': '86400000' }
const GROUP = 'readers'

let cluster: Cluster
let view: ClusterView
let writer: KafkaJsWriter

async function startReleased(release: string, lines: readonly string[] = []): Promise<void> {
  cluster = await startCluster(3, [...FEW_INTERNAL_PARTITIONS, ...lines], await releasedProgram(release))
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
  cluster = await prepareCluster(3, [], await releasedProgram(release))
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
    cluster.node(id).launch(program)
    await cluster.startAll()
    await view.inSync(TOPIC, 3)
    await progress(writer, 50)
  }
}

async function metadataLevel(): Promise<number | undefined> {
  await using client = createClient({ bootstrap: cluster.bootstrap })
  return (await client.admin.features.describe()).find(({ name }) => name === METADATA_LEVEL_FEATURE)?.level
}

function checksums(directory: string): Readonly<Record<string, number>> {
  const files = readdirSync(directory, { recursive: true, withFileTypes: true }).filter(
    (entry) => entry.isFile() && !entry.parentPath.endsWith('.millrace-lock'),
  )
  return Object.fromEntries(
    files.map(({ parentPath, name }) => join(parentPath, name)).map((path) => [path, crc32(readFileSync(path))]),
  )
}

/** Starts a stopped node with a program that is expected to fail, and returns its output. */
async function refusalOf(id: number, program: NodeProgram): Promise<string> {
  const node = cluster.node(id)
  const [lines, errors] = [node.output().length, node.errors().length]
  node.launch(program)
  expect(await node.ended(60_000)).toBeGreaterThan(0)
  return [...node.output().slice(lines), node.errors().slice(errors)].join('\n')
}

afterEach(async () => {
  await writer?.stop()
  await cluster?.close()
})

describe.runIf(releases.includes(LAST_RELEASE))('the last release', () => {
  it('is upgraded, rolled back and upgraded node by node under load', { timeout: 600_000 }, async () => {
    const released = await releasedProgram(LAST_RELEASE)
    // Take metadata snapshots often, to test that the old and new versions can load each other's snapshots, including
    // the balancer state and log start offsets.
    const settings = ['metadata.log.max.record.bytes.between.snapshots=1000', 'auto.balance.enable=true']
    await startReleased(LAST_RELEASE, settings)
    await using client = createClient({ bootstrap: cluster.bootstrap })
    await view.createTopic('trimmed', [[1, 2, 3]], {})
    for (let count = 0; count < 5; count++) await writeTo(await view.inSync('trimmed', 3), 'trimmed', String(count))
    await client.admin.deleteRecords('trimmed', 0, 1)
    await roll([1, 2, 3], MILLRACE)
    await client.admin.deleteRecords('trimmed', 0, 2)
    await roll([3, 2, 1], released)
    await client.admin.deleteRecords('trimmed', 0, 3)
    await roll([1, 2, 3], MILLRACE)
    await expectNothingLost()
    expect(await client.admin.partitionOffsets([{ topic: 'trimmed', partition: 0 }], 'earliest')).toEqual([3])
  })

  it('is joined by an upgraded controller whose metadata disk was replaced', async () => {
    await startReleased(LAST_RELEASE)
    const node = cluster.node(1)
    await node.kill('SIGTERM')
    rmSync(join(node.data, METADATA_LOG), { recursive: true })
    const meta = join(node.data, 'meta.properties')
    writeFileSync(meta, readFileSync(meta, 'utf8').replace(/^format=.*/m, 'format=millrace-1'))
    appendFileSync(node.configFile, `metadata.log.dir=${node.data}-metadata\n`)
    node.launch(MILLRACE)
    await node.listening()
    expect(await view.inSync(TOPIC, 3)).toBeGreaterThan(0)
    await expectNothingLost()
  })

  it(
    'has no unreachable node during an upgrade over TLS, or after the finalization',
    { timeout: 300_000 },
    async () => {
      await startMixed(LAST_RELEASE, 'SSL')
      await using client = createClient({ bootstrap: cluster.bootstrap })
      const reports = async () => (await client.admin.health.describe())?.reachability ?? []
      for (const id of [2, 3]) {
        expect((await reports()).filter(({ failures }) => failures.length > 0)).toEqual([])
        await upgradeNode(cluster, id)
      }
      expect(await metadataLevel()).toBe(11)
      // The controller refuses until the last node has connected to it.
      await vi.waitFor(() => client.admin.features.update({ [METADATA_LEVEL_FEATURE]: 12 }), { timeout: 20_000 })
      const reachable = [1, 2, 3].map((node) => ({ node, isUnreachable: false, failures: [] }))
      await expect.poll(reports, { timeout: 20_000 }).toMatchObject(reachable)
    },
  )

  it.each(['PLAINTEXT', 'SSL'])('replicates to and from a node of the present version over %s', async (protocol) => {
    await startMixed(LAST_RELEASE, protocol)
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
  })
})

describe.each(releases)('release %s', (release) => {
  const settings = release === LAST_RELEASE ? ['finalize.new.cluster=false'] : []

  it('below level 11 is not upgraded node by node, and the refused node is unchanged', async () => {
    await startReleased(release, settings)
    const node = cluster.node(1)
    await node.kill('SIGTERM')
    const files = checksums(node.data)
    expect(await refusalOf(1, MILLRACE)).toMatch(/still runs at .*Stop all nodes, then start them with this version/s)
    expect(checksums(node.data)).toEqual(files)
    node.launch(await releasedProgram(release))
    await view.inSync(TOPIC, 3)
    await progress(writer, 50)
  })

  it('is not migrated by a dedicated controller while a broker still runs it', async () => {
    const released = await releasedProgram(release)
    cluster = await prepareCluster(2, settings, released)
    const [controller, broker] = [cluster.node(1), cluster.node(2)]
    const voters = `controller.quorum.voters=1@127.0.0.1:${controller.peerPort}`
    const listeners = `listeners=CONTROLLER://127.0.0.1:${controller.peerPort}\nadvertised.listeners=`
    appendFileSync(controller.configFile, `${voters}\nprocess.roles=controller\n${listeners}\n`)
    appendFileSync(broker.configFile, `${voters}\nprocess.roles=broker\n`)
    const serves = async (): Promise<void> => {
      await broker.listening()
      await using client = createClient({ bootstrap: cluster.bootstrap.slice(1) })
      await client.admin.createTopic({ name: `at-${Date.now()}`, partitions: 1, replicationFactor: 1 })
    }
    for (const node of cluster.nodes) node.launch()
    await serves()
    await controller.kill('SIGTERM')
    expect(await refusalOf(1, MILLRACE)).toContain(`still runs at 127.0.0.1:${broker.peerPort}`)
    controller.launch(released)
    await serves()
    await broker.kill('SIGTERM')
    expect(await refusalOf(2, MILLRACE)).toContain('Stop all nodes, then start them with this version')
    await controller.kill('SIGTERM')
    for (const node of cluster.nodes) node.launch(MILLRACE)
    await serves()
  })

  it('leaves data that the new version can use, after kills and with a node missing', async () => {
    await startReleased(release, settings)
    const kill = (): Promise<unknown> => Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
    const present = cluster.nodes.slice(0, 2)
    await kill()
    for (const node of present) node.launch(MILLRACE)
    const isRaising = (): true | null =>
      present.some((node) => node.lines().some(({ event }) => event.startsWith('raising the metadata level'))) || null
    await waitFor('the migration', 60_000, isRaising)
    await kill()
    for (const node of present) node.launch(MILLRACE)
    await Promise.all(present.map((node) => node.listening()))
    await expect.poll(metadataLevel, { timeout: 30_000 }).toBe(11)
    cluster.node(3).launch(MILLRACE)
    await cluster.node(3).listening()
    expect(await view.inSync(TOPIC, 3)).toBeGreaterThan(0)
    await expectNothingLost()
  })
})
