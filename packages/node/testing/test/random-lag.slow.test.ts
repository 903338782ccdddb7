import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { expect, inject, it } from 'vitest'
import { createTestCluster, type TestCluster } from '../src/index.ts'
import { parseExposition } from './exposition.ts'
import { FEW_PARTITIONS } from './quick-groups.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)
const SEEDS = Array.from({ length: inject('depth') }, (_, at) => FIRST + at)
const PARTITIONS = [0, 1, 2, 3]
const TOPIC_PARTITIONS = PARTITIONS.map((partition) => ({ topic: 't', partition }))
const GROUPS = ['a', 'b', 'c', 'd']
const LONG_WAIT = { timeout: 60_000 }

/**
 * Writes committed, aborted and non-transactional records. Returns the offsets that a consumer would receive, by
 * partition.
 */
async function write({ client }: TestCluster, draw: Draw): Promise<readonly number[][]> {
  const [plain, transactional] = [client.producer(), client.producer({ transactionalId: 'writer' })]
  const some = () =>
    draw
      .subset(TOPIC_PARTITIONS, 70)
      .map((topicPartition) => ({ ...topicPartition, value: 'v'.repeat(draw.pick([1, 1, 3_000])) }))
  for (const kind of [...Array.from({ length: 6 }, () => draw.pick(['plain', 'commit', 'abort'])), 'commit', 'abort']) {
    if (kind === 'plain') await Promise.all(some().map((record) => plain.send(record)))
    else
      await transactional
        .transaction(async (transaction) => {
          await Promise.all([...some(), ...some()].map((record) => transaction.send(record)))
          if (kind === 'abort') throw new Error(kind)
        })
        .catch((error: Error) => (error.message === 'abort' ? undefined : Promise.reject(error)))
  }
  const ends = (at: 'latest' | 'last-stable') => client.admin.partitionOffsets(TOPIC_PARTITIONS, at)
  await expect
    .poll(async () => String(await ends('last-stable')) === String(await ends('latest')), LONG_WAIT)
    .toBe(true)
  const offsets = PARTITIONS.map((): number[] => [])
  const assign = TOPIC_PARTITIONS.map((topicPartition) => ({ ...topicPartition, from: 'earliest' as const }))
  for await (const { partition, offset } of client.consumer({ assign, until: 'end' })) offsets[partition]?.push(offset)
  return offsets
}

/** Collects a metric's values from all nodes, by group and partition. */
async function metric({ http }: TestCluster, name: string): Promise<readonly (number | undefined)[][]> {
  const texts = await Promise.all(http.map(async (url) => (await fetch(`${url}/metrics`)).text()))
  const samples = texts.flatMap((text) => parseExposition(text)).filter((sample) => sample.name === name)
  return GROUPS.map((group) =>
    PARTITIONS.map(
      (at) => samples.find(({ labels }) => labels['group'] === group && labels['partition'] === `${at}`)?.value,
    ),
  )
}

it.each(SEEDS)('for brokers and clients lag begins at the first record that a consumer gets, seed %i', async (seed) => {
  const properties = { ...FEW_PARTITIONS, 'group.lag.interval.ms': '50' }
  await using cluster = await createTestCluster({ nodes: 2, http: true, properties })
  const { admin } = cluster.client
  // Each coordinator leads some of the partitions, and must query the other broker for the rest.
  await admin.createTopic({ name: 't', assignments: [[1], [2], [1], [2]] })
  const draw = new Draw(new SeededRandom(String(seed)))
  const records = await write(cluster, draw)
  const ends = (await admin.partitionOffsets(TOPIC_PARTITIONS, 'latest')).map((end) => end ?? 0)
  const expected: number[][] = []
  for (const group of GROUPS) {
    // Pick a random record and commit its offset plus one, as an application would. Group `a` picks the last record.
    const after = (own: readonly number[]): number => (group === 'a' ? (own.at(-1) ?? -1) : draw.pick([-1, ...own])) + 1
    const offsets = TOPIC_PARTITIONS.map((topicPartition) => ({
      ...topicPartition,
      offset: after(records[topicPartition.partition] ?? []),
    }))
    await admin.groups.alterOffsets(group, offsets)
    expected.push(
      ends.map((end, at) => end - (records[at]?.find((visible) => visible >= (offsets[at]?.offset ?? 0)) ?? end)),
    )
  }
  const reported = () =>
    Promise.all(GROUPS.map(async (group) => (await admin.groups.lag(group)).partitions.map(({ lag }) => lag)))
  expect(await reported()).toEqual(expected)
  await expect.poll(() => metric(cluster, 'kafka_consumergroup_group_lag'), LONG_WAIT).toEqual(expected)
  expect((await metric(cluster, 'kafka_consumergroup_group_lag_seconds'))[0]).toEqual([0, 0, 0, 0])
  // Restart the nodes, so that the records must be read from disk.
  for (const node of [1, 2]) cluster.kill(node)
  await Promise.all([1, 2].map((node) => cluster.start(node)))
  await expect.poll(() => metric(cluster, 'kafka_consumergroup_group_lag'), LONG_WAIT).toEqual(expected)
})

it('a group with only a marker left to read is not stopped, and loses nothing when the marker is deleted', async () => {
  const properties = { ...FEW_PARTITIONS, 'group.lag.interval.ms': '50' }
  await using cluster = await createTestCluster({ nodes: 1, http: true, properties, topics: { t: { partitions: 1 } } })
  const { admin } = cluster.client
  await cluster.client.producer({ transactionalId: 'writer' }).transaction(async (transaction) => {
    await transaction.send({ topic: 't', value: 'v' })
  })
  await admin.groups.alterOffsets('g', [{ topic: 't', partition: 0, offset: 1 }])
  const partition = async (): Promise<unknown> =>
    ((await (await fetch(`${cluster.http[0]}/groups/g`)).json()) as { partitions?: unknown[] }).partitions?.[0]
  const done = { logEnd: 2, lag: 0, lagSeconds: 0, status: 'OK', losesRecords: false }
  await expect.poll(partition, LONG_WAIT).toMatchObject(done)
  await admin.deleteRecords('t', 0, 2)
  await expect.poll(partition, LONG_WAIT).toMatchObject({ ...done, logStart: 2 })
  await cluster.advance('10m')
  await expect.poll(partition, LONG_WAIT).toMatchObject(done)
})
