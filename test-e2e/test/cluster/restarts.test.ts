// Shuts down, kills and restarts nodes, then compares their files with each other and checks them with Kafka's tool.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster } from '@millrace/chaos'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView, waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { dumpDirectories } from '../../src/harness/cluster/disk/dump-log.ts'
import { hasKafka } from '../../src/harness/cluster/clients/kafka-tools.ts'
import { badLines } from '../../src/harness/cluster/log-lines.ts'
import { batchesOnDisk, segmentFiles } from '../../src/harness/cluster/disk/log-files.ts'
import { startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { readBack } from '../../src/harness/cluster/clients/read-back.ts'
import {
  compare,
  hasKcat,
  KafkaJsWriter,
  KcatWriter,
  type NumberedWriter,
  progress,
} from '../../src/harness/cluster/clients/writers.ts'

const TOPIC = 'restarts'
/** Uses the smallest segment size that Kafka allows, so that the test has several segments. */
const CONFIG = { 'min.insync.replicas': '2', 'segment.bytes': '1048576', 'index.interval.bytes': '1024' }

let cluster: Cluster
let view: ClusterView
let writers: NumberedWriter[] = []

beforeAll(async () => {
  cluster = await startCluster(3)
  view = new ClusterView(cluster)
  await view.createTopic(TOPIC, [[1, 2, 3]], CONFIG)
  await view.inSync(TOPIC, 3)
  await view.askNode(1, async (wire) => {
    for (let at = 0; at < 40; at++) await wire.produce(TOPIC, `bulk-${at} `.padEnd(100_000, 'x'))
  })
  writers = [await new KafkaJsWriter(cluster.bootstrap, TOPIC).leisurely().start()]
  if (hasKcat()) writers.push(new KcatWriter(cluster.bootstrap, TOPIC))
  await Promise.all(writers.map((writer) => progress(writer, 100)))
})

afterAll(() => cluster?.close())

/** Starts a node, waits until it is in sync, and returns its new log events. */
async function comeBack(id: number): Promise<{ events: string[]; clean: unknown }> {
  const node = cluster.node(id)
  const before = node.output().length
  await node.start()
  await view.inSync(TOPIC, 3)
  const lines = node.lines(before)
  return {
    events: lines.map(({ event }) => event),
    clean: lines.find(({ event }) => event.startsWith('log directory opened'))?.['clean'],
  }
}

describe('a clean shutdown', () => {
  it.each(['the leader', 'a follower', 'the controller'])(
    'of %s hands over its leaderships, and needs no recovery at the next start',
    async (role) => {
      const leader = await view.inSync(TOPIC, 3)
      const controller = await view.controller()
      const id =
        role === 'the leader'
          ? leader
          : role === 'the controller'
            ? controller
            : (cluster.nodes.find((node) => node.id !== leader && node.id !== controller)?.id as number)
      const node = cluster.node(id)
      const begun = performance.now()
      // The node must hand over its leaderships while it is still running.
      const handedOver =
        role === 'the leader'
          ? waitFor('another leader while the old one runs', 10_000, async () => {
              const runs = node.running
              const { leader: now } = await view.partition(TOPIC)
              return now >= 0 && now !== id ? runs : null
            })
          : Promise.resolve(true)
      await node.kill('SIGTERM')
      process.stdout.write(`SIGTERM of ${role}: ended after ${(performance.now() - begun).toFixed(0)} ms\n`)
      expect({ exitCode: node.exitCode, handedOver: await handedOver }).toEqual({ exitCode: 0, handedOver: true })
      expect(existsSync(join(node.data, '.kafka_cleanshutdown'))).toBe(true)
      await Promise.all(writers.map((writer) => progress(writer, 50)))
      const { events, clean } = await comeBack(id)
      expect(clean).toBe(true)
      expect(events).not.toContainEqual(expect.stringContaining('torn tail truncated'))
      expect(existsSync(join(node.data, '.kafka_cleanshutdown'))).toBe(false)
    },
  )
})

describe('a killed node', () => {
  it.each([1, 2, 3])('recovers and is in sync again: node %i', async (id) => {
    await cluster.node(id).kill('SIGKILL')
    expect(existsSync(join(cluster.node(id).data, '.kafka_cleanshutdown'))).toBe(false)
    await Promise.all(writers.map((writer) => progress(writer, 50)))
    expect((await comeBack(id)).clean).toBe(false)
  })

  it('recovers even if all three were killed at the same time', async () => {
    await Promise.all(cluster.nodes.map((node) => node.kill('SIGKILL')))
    await Promise.all(cluster.nodes.map((node) => node.start()))
    await view.inSync(TOPIC, 3)
    await Promise.all(writers.map((writer) => progress(writer, 50)))
    expect((await view.partition(TOPIC)).isr).toHaveLength(3)
  })
})

describe('afterwards', () => {
  let end = 0

  beforeAll(async () => {
    await Promise.all(writers.map((writer) => writer.stop()))
    // After clean shutdowns all nodes must have the same records on disk.
    await view.inSync(TOPIC, 3)
  })

  it('no acknowledged record is lost', async () => {
    const { values } = await readBack(cluster.bootstrap, TOPIC, 0)
    const lost = writers.flatMap((writer) => compare(writer.acknowledged, values, writer.prefix).lost)
    expect(lost).toEqual([])
  })

  it('all replicas have the same bytes up to the high watermark', async () => {
    const leader = await view.inSync(TOPIC, 3)
    const { to, from } = await view.askNode(leader, async (wire) => ({
      from: (await wire.listOffset(TOPIC, -2)).offset,
      to: (await wire.listOffset(TOPIC, -1)).offset,
    }))
    expect(to).toBeGreaterThan(500)
    end = to
    for (const node of cluster.nodes) {
      const begun = performance.now()
      await node.kill('SIGTERM')
      process.stdout.write(`SIGTERM of node ${node.id}: ended after ${(performance.now() - begun).toFixed(0)} ms\n`)
      expect(node.exitCode).toBe(0)
    }
    const [first = [], ...others] = cluster.nodes.map(({ data }) => batchesOnDisk(data, TOPIC, { from, to }))
    expect(first.length).toBeGreaterThan(300)
    for (const other of others) expect(other).toEqual(first)
    expect(segmentFiles(cluster.node(1).data, TOPIC, 0, '.log').length).toBeGreaterThan(2)
  })

  it('all replicas have the same leader epochs', () => {
    // Ignore epochs without records, because some nodes may not know them yet.
    const histories = cluster.nodes.map(({ data }) =>
      readFileSync(join(data, `${TOPIC}-0`, 'leader-epoch-checkpoint'), 'utf8')
        .split('\n')
        .slice(2)
        .filter((line) => line !== '' && Number(line.split(' ')[1]) < end),
    )
    expect(histories[0]?.length).toBeGreaterThan(3)
    expect(histories[1]).toEqual(histories[0])
    expect(histories[2]).toEqual(histories[0])
  })

  it.skipIf(!hasKafka)('Kafka’s dump tool accepts the files of every node', async () => {
    const { complaints, files } = await dumpDirectories(
      cluster.nodes.map(({ data }) => data),
      new Set(),
    )
    expect(complaints).toEqual([])
    expect(files.log).toBeGreaterThan(cluster.nodes.length)
  })

  it('all log lines are valid', () => {
    expect(badLines(cluster)).toEqual([])
  })
})
