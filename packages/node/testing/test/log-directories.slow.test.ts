import type { DirEntry } from '@millrace/base'
import { MemoryLogger } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { eventually } from './eventually.ts'

const TWO = { 'log.dirs': '/data,/more', 'offsets.topic.num.partitions': '1' }
const PARTITIONS = [0, 1, 2, 3]

async function partitionsOf(cluster: TestCluster): Promise<{ leaders: number[]; inSync: number[] }> {
  const { partitions } = await cluster.client.admin.describeTopic('t')
  return { leaders: partitions.map(({ leader }) => leader), inSync: partitions.map(({ isr }) => isr.length) }
}

/** Lists the partitions stored in one of a node's log directories. */
async function listDirectories(cluster: TestCluster, id: number, path: string): Promise<number[]> {
  const entries = await new Promise<readonly DirEntry[]>((resolve, reject) =>
    cluster.disk(id).list(path, (error, found) => (error === null ? resolve(found) : reject(error))),
  )
  return entries.flatMap(({ name }) => (name.startsWith('t-') ? [Number(name.slice(2))] : []))
}

async function write(cluster: TestCluster, value: string, partitions: readonly number[] = PARTITIONS): Promise<void> {
  await using producer = cluster.client.producer({ acks: 'all' })
  for (const partition of partitions) await producer.send({ topic: 't', partition, value: `${value}${partition}` })
}

async function valuesOf(cluster: TestCluster): Promise<string[]> {
  const values: string[] = []
  for await (const { value } of cluster.client.consumer({ assign: [{ topic: 't' }], until: 'end' }))
    values.push(Buffer.from(value ?? []).toString())
  return values.toSorted()
}

describe('a node whose second log directory cannot be read', () => {
  it('starts with the first and reports the other, whose partitions return with it', async () => {
    const log = new MemoryLogger()
    await using cluster = await createTestCluster({ properties: TWO, log: () => log })
    await cluster.client.admin.createTopic({ name: 't', partitions: 4 })
    await write(cluster, 'a')
    const lost = await listDirectories(cluster, 1, '/more')
    const kept = PARTITIONS.filter((partition) => !lost.includes(partition))
    expect([lost.length, kept.length]).toEqual([2, 2])

    await cluster.stop(1)
    cluster.failDisk(1, '/more')
    await cluster.start(1)
    expect(log.lines.filter(({ level }) => level === 'error').map(({ event }) => event)).toEqual([
      expect.stringContaining('log directory /more is offline'),
    ])
    expect((await partitionsOf(cluster)).leaders).toEqual(PARTITIONS.map((at) => (lost.includes(at) ? -1 : 1)))
    await write(cluster, 'b', kept)
    expect(await listDirectories(cluster, 1, '/data')).toEqual(kept)

    await cluster.stop(1)
    cluster.repairDisk(1, '/more')
    await cluster.start(1)
    await write(cluster, 'c')
    const all = [...PARTITIONS.flatMap((at) => [`a${at}`, `c${at}`]), ...kept.map((at) => `b${at}`)]
    expect(await valuesOf(cluster)).toEqual(all.toSorted())
  })

  it('leaves its partitions to the other nodes, and catches up when the directory is back', async () => {
    await using cluster = await createTestCluster({ nodes: 3, properties: TWO })
    await cluster.client.admin.createTopic({ name: 't', partitions: 4 })
    await write(cluster, 'a')
    const lost = await listDirectories(cluster, 1, '/more')
    const inSync = (wanted: (partition: number) => number): Promise<true> =>
      eventually('the replicas in sync', async () => {
        const now = (await partitionsOf(cluster)).inSync
        return now.join() === PARTITIONS.map(wanted).join() ? true : null
      })
    await inSync(() => 3)
    // The disk fails while the node is running, and is still broken at the next start.
    cluster.failDisk(1, '/more')
    await write(cluster, 'b')
    await cluster.stop(1)
    await cluster.start(1)
    await inSync((partition) => (lost.includes(partition) ? 2 : 3))
    await write(cluster, 'c')
    expect((await listDirectories(cluster, 1, '/data')).filter((partition) => lost.includes(partition))).toEqual([])

    await cluster.stop(1)
    cluster.repairDisk(1, '/more')
    await cluster.start(1)
    await inSync(() => 3)
    expect(await listDirectories(cluster, 1, '/more')).toEqual(lost)
  })
})

describe('a node whose log directories cannot be read', () => {
  it('fails to start with one error if all have failed', async () => {
    await using cluster = await createTestCluster({ properties: TWO })
    await cluster.stop(1)
    for (const path of ['/data', '/more']) cluster.failDisk(1, path)
    await expect(cluster.start(1)).rejects.toThrow(/None of the log directories can be used\.\n\/data: .*\n\/more: /)
  })

  it('does not start as a controller without the directory of its metadata log', async () => {
    await using cluster = await createTestCluster({ properties: TWO })
    await cluster.stop(1)
    cluster.failDisk(1, '/data')
    await expect(cluster.start(1)).rejects.toThrow('The directory /data of the metadata log cannot be used')
    cluster.repairDisk(1, '/data')
    await cluster.start(1)
  })
})

describe('a log whose files became shorter while its node was stopped', () => {
  const LOG = '/data/t-0/00000000000000000000.log'

  it.each([
    ['in half', 2],
    ['to nothing', Infinity],
  ])('%s is copied whole before its replica counts as in sync', async (_how, by) => {
    await using cluster = await createTestCluster({ nodes: 3, topics: { t: { partitions: 1 } } })
    const size = (): number => cluster.disk(1).openBlocking(LOG, 'read').size
    for (let batch = 0; batch < 10; batch++) await cluster.send('t', [{ value: `${batch} `.padEnd(1000, 'x') }])
    await cluster.inSync('t')
    await cluster.stop(1)
    const whole = size()
    cluster
      .disk(1)
      .openBlocking(LOG, 'append')
      .truncateBlocking(Math.floor(whole / by))

    await cluster.start(1)
    await cluster.inSync('t')
    // Stop the node, so that all its data is flushed to its files.
    await cluster.stop(1)
    expect(size()).toBe(whole)
  })
})
