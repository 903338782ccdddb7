// Kills consumers and coordinators while records are written. No record may be skipped, and only uncommitted ones may
// be repeated.
import { setTimeout as sleep } from 'node:timers/promises'
import type { Cluster } from '@millrace/chaos'
import { createClient } from '@millrace/client'
import { Kafka, logLevel, type Producer } from 'kafkajs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { waitFor } from '../../src/harness/cluster/cluster-view.ts'
import { FEW_INTERNAL_PARTITIONS, startCluster } from '../../src/harness/cluster/local-cluster.ts'
import { type Position, Reader } from '../programs/reader.ts'

const PARTITIONS = 6
const TOPIC = 'read-on'
const GROUP = 'readers'

describe('a group of kafkajs consumers', () => {
  let cluster: Cluster
  let producer: Producer
  const readers: Reader[] = []
  /** The number of records in each partition. */
  const written = Array.from({ length: PARTITIONS }, () => 0)
  const writing = new AbortController()
  let writer: Promise<void> = Promise.resolve()

  beforeAll(async () => {
    cluster = await startCluster(3, [
      ...FEW_INTERNAL_PARTITIONS,
      'group.initial.rebalance.delay.ms=0',
      'offsets.topic.replication.factor=3',
    ])
    const retry = { initialRetryTime: 20, maxRetryTime: 200, retries: 1_000 }
    const kafka = new Kafka({ clientId: 'writer', brokers: cluster.bootstrap, logLevel: logLevel.NOTHING, retry })
    const admin = kafka.admin()
    await admin.connect()
    await admin.createTopics({ topics: [{ topic: TOPIC, numPartitions: PARTITIONS, replicationFactor: 3 }] })
    await admin.disconnect()
    producer = kafka.producer({ idempotent: true, retry })
    await producer.connect()
    writer = writeOn()
  }, 120_000)

  afterAll(async () => {
    writing.abort()
    await writer
    await producer?.disconnect()
    await Promise.all(readers.map((reader) => reader.kill()))
    await cluster?.close()
  })

  async function writeOn(): Promise<void> {
    while (!writing.signal.aborted) {
      const messages = written.map((_, partition) => ({ partition, value: `v-${written[partition]}` }))
      await producer.send({ topic: TOPIC, messages })
      for (let partition = 0; partition < PARTITIONS; partition++) written[partition] = (written[partition] ?? 0) + 1
      await sleep(25)
    }
  }

  function join(): Reader {
    const reader = new Reader(cluster.bootstrap, GROUP, TOPIC)
    readers.push(reader)
    return reader
  }

  function shared(among: readonly Reader[]): Promise<boolean> {
    return waitFor('a division of all partitions', 60_000, () => {
      const owned = among.flatMap((reader) => [...reader.owned]).sort((a, b) => a - b)
      const isShared =
        String(owned) === String(written.map((_, at) => at)) && among.every((member) => member.owned.length > 0)
      if (!isShared)
        throw new Error(`the members have the partitions ${JSON.stringify(among.map((member) => member.owned))}`)
      return true
    })
  }

  /** Returns the committed offsets of the group, by partition. */
  async function committed(): Promise<Map<number, number>> {
    await using client = createClient({ bootstrap: cluster.bootstrap })
    const offsets = await client.admin.groups.offsets(GROUP)
    return new Map(offsets.map(({ partition, offset }) => [partition, offset]))
  }

  /** Waits until the members have read new records in every partition. */
  async function readOn(among: readonly Reader[]): Promise<void> {
    const ends = [...written]
    await waitFor('reading on in every partition', 60_000, async () => {
      const seen = furthest(among.flatMap(({ read }) => read))
      return ends.every((end, partition) => (seen.get(partition) ?? -1) >= end) ? true : null
    })
  }

  it('reads the partitions of a killed member after its session timeout, and repeats only uncommitted records', async () => {
    const [stays, goes] = [join(), join()]
    await shared([stays, goes])
    await readOn([stays, goes])
    const own = goes.owned
    await goes.kill()
    const before = stays.read.length
    const floor = await committed()
    await shared([stays])
    await readOn([stays])
    expect(skipped([stays, goes], written)).toEqual([])
    const had = new Set(goes.read.map(nameOf))
    const again = stays.read
      .slice(before)
      .filter((position) => own.includes(position.partition) && had.has(nameOf(position)))
    expect(again.filter(({ partition, offset }) => offset < (floor.get(partition) ?? 0))).toEqual([])
    const taken = new Set(stays.read.slice(before).map(({ partition }) => partition))
    expect(own.filter((partition) => !taken.has(partition))).toEqual([])
  })

  it('continues after its coordinator was killed, even if another member joins meanwhile', async () => {
    await using client = createClient({ bootstrap: cluster.bootstrap })
    const [group] = await client.admin.groups.describe([GROUP])
    const node = cluster.node(group?.coordinator.id ?? -1)
    const [stays] = readers as [Reader]
    const floor = await committed()
    const before = stays.read.length
    await node.kill('SIGKILL')
    const comes = join()
    await readOn(readers)
    await shared([stays, comes])
    await readOn(readers)
    expect(skipped(readers, written)).toEqual([])
    const low = [...stays.read.slice(before), ...comes.read].filter(
      ({ partition, offset }) => offset < (floor.get(partition) ?? 0),
    )
    expect(low).toEqual([])
    await node.start()
  })
})

function nameOf({ partition, offset }: Position): string {
  return `${partition}@${offset}`
}

function furthest(positions: readonly Position[]): Map<number, number> {
  const furthest = new Map<number, number>()
  for (const { partition, offset } of positions)
    furthest.set(partition, Math.max(offset, furthest.get(partition) ?? -1))
  return furthest
}

/** Returns the skipped offsets: unread ones below the highest read offset. */
function skipped(readers: readonly Reader[], written: readonly number[]): string[] {
  const seen = new Set(readers.flatMap(({ read }) => read.map(nameOf)))
  const ends = furthest(readers.flatMap(({ read }) => read))
  return written.flatMap((_, partition) =>
    Array.from({ length: (ends.get(partition) ?? -1) + 1 }, (__, offset) => nameOf({ partition, offset })).filter(
      (name) => !seen.has(name),
    ),
  )
}
