// Tests a node with several log directories, one of which is on a separate disk. That disk fails, is unmounted, and is
// finally mounted again.
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Cluster, ProcessNode } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ClusterView, waitFor, withWire } from '../../src/harness/cluster/cluster-view.ts'
import { MountedDisk, whyNoDisk } from '../../src/harness/cluster/disk/mounted-disk.ts'
import { prepareCluster } from '../../src/harness/cluster/local-cluster.ts'

const missing = whyNoDisk()
const why = missing === null ? '' : ` (skipped: ${missing})`
const TOPIC = 'spread'
const PARTITIONS = [0, 1, 2, 3]

describe.skipIf(missing !== null)(`a node with a log directory on a disk of its own${why}`, () => {
  let disk: MountedDisk
  let cluster: Cluster
  let node: ProcessNode
  let view: ClusterView
  let more: string
  let lost: number[]

  beforeAll(async () => {
    disk = new MountedDisk(150)
    more = join(disk.directory, 'more')
    cluster = await prepareCluster(1)
    node = cluster.node(1)
    const config = readFileSync(node.configFile, 'utf8')
    writeFileSync(node.configFile, config.replace(/^log\.dirs=.*$/m, `log.dirs=${node.data},${more}`))
    await cluster.startAll()
    view = new ClusterView(cluster)
    await view.createTopic(
      TOPIC,
      PARTITIONS.map(() => [1]),
    )
    await write('first', PARTITIONS)
    // Move the replicas explicitly, because the disk is too small to be chosen for new ones.
    await using client = createClient({ bootstrap: cluster.bootstrap })
    const { logDirs } = client.admin
    await logDirs.move(
      PARTITIONS.map((partition) => ({
        topic: TOPIC,
        partition,
        broker: 1,
        path: partition % 2 === 0 ? node.data : more,
      })),
    )
    await waitFor(
      'the moves',
      60_000,
      async () => (await logDirs.describe()).every(({ replicas }) => replicas.every(({ moving }) => !moving)) || null,
    )
    lost = PARTITIONS.filter((partition) => existsSync(join(more, `${TOPIC}-${partition}`)))
  })

  afterAll(async () => {
    await cluster?.close()
    disk?.remove()
  })

  async function write(value: string, partitions: readonly number[]): Promise<void> {
    await withWire(node.port, async (wire) => {
      for (const partition of partitions)
        await waitFor(`a write to partition ${partition}`, 10_000, async () =>
          (await wire.produce(TOPIC, value, { partition })).error === 0 ? true : null,
        )
    })
  }

  async function leaderless(): Promise<number[]> {
    const leaders = await Promise.all(PARTITIONS.map((partition) => view.partition(TOPIC, partition)))
    return PARTITIONS.filter((partition) => leaders[partition]?.leader === -1)
  }

  async function restart(meanwhile: () => void): Promise<string[]> {
    await node.kill('SIGTERM')
    const before = node.output().length
    meanwhile()
    await cluster.startAll()
    return node.lines(before).flatMap(({ level, event }) => (level === 'error' ? [event] : []))
  }

  it('has half of its partitions on this disk', () => {
    expect(lost).toHaveLength(2)
  })

  it('uses only the other directories after the disk has failed, also after a restart', async () => {
    disk.die()
    await withWire(node.port, async (wire) => {
      for (const partition of lost) await wire.produce(TOPIC, 'refused', { partition })
    })
    await waitFor('the dead directory', 10_000, async () => ((await leaderless()).join() === lost.join() ? true : null))
    const errors = await restart(() => {})
    expect(errors).toEqual([expect.stringContaining(`log directory ${more} is offline`)])
    expect(await leaderless()).toEqual(lost)
    await write(
      'second',
      PARTITIONS.filter((partition) => !lost.includes(partition)),
    )
  })

  it('does not use the empty mount point as a new log directory', async () => {
    const errors = await restart(() => disk.unmount())
    expect(errors).toEqual([expect.stringContaining('mount its disk')])
    expect(existsSync(more)).toBe(false)
    expect(await leaderless()).toEqual(lost)
  })

  it('has all partitions again when the disk is mounted', async () => {
    expect(await restart(() => disk.mount())).toEqual([])
    expect(await leaderless()).toEqual([])
    await write('third', lost)
    const { values } = await withWire(node.port, (wire) => wire.fetch(TOPIC, 0, { partition: lost[0] as number }))
    expect(values).toEqual(['first', 'third'])
  })
})
