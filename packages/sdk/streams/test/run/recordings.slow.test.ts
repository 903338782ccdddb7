import { readFileSync } from 'node:fs'
import { testDriver } from '@millrace/streams'
import type { TestCluster, TestTopic } from '@millrace/testing'
import { expect, it } from 'vitest'
import { topology, TOPOLOGIES } from '../kafka-streams/topologies.ts'
import { startCluster, startWorker, stateFolder } from './workers.ts'

type Input = readonly [topic: string, key: string, value: number | null, time: number]
type Output = readonly [key: string | null, value: string | null, time: number]

const recordings = JSON.parse(
  readFileSync(new URL('../kafka-streams/recordings.json', import.meta.url), 'utf8'),
) as Readonly<Record<string, { readonly in: readonly Input[] }>>

/** Orders records as a worker would, by repeatedly taking from the topic whose next record has the lowest timestamp. */
function inWorkerOrder(records: readonly Input[]): Input[] {
  const topics = ['a', 'b'].map((name) => records.filter(([topic]) => topic === name))
  return records.map(() => {
    const [first] = topics.filter(({ length }) => length > 0).sort(([a], [b]) => (a?.[3] ?? 0) - (b?.[3] ?? 0))
    return first?.shift() as Input
  })
}

function inputOf(name: string): readonly Input[] {
  return recordings[name]?.in ?? []
}

function expected(name: string): Output[] {
  const driver = testDriver(topology(name))
  for (const [topic, key, value, timestamp] of inWorkerOrder(inputOf(name)))
    driver.topic(topic).send({ key, value, timestamp })
  const results = driver.topic<string, string>('out').read()
  return results.map(({ key, value, timestamp }) => [key, value, timestamp])
}

const FOREIGN_KEY = 'foreign-key join'

/** Starts a worker on a cluster that has the records already. */
async function withWorker(name: string, check: (cluster: TestCluster) => Promise<void>): Promise<void> {
  const topic = (wanted: string): TestTopic => ({
    records: inputOf(name)
      .filter(([one]) => one === wanted)
      .map(([, key, value, timestamp]) => ({ key, value: value === null ? null : JSON.stringify(value), timestamp })),
  })
  await using cluster = await startCluster({ topics: { a: topic('a'), b: topic('b') } })
  await using _ = await startWorker(cluster, topology(name), { stateDir: await stateFolder() })
  await check(cluster)
}

async function results(cluster: TestCluster, count = 0): Promise<Output[]> {
  const found = await cluster.records('out', { count, timeoutMs: 60_000 })
  return found.map(({ key, value, timestamp }) => [key, value, timestamp])
}

it.each(Object.keys(TOPOLOGIES).filter((name) => name !== FOREIGN_KEY))(
  '%s: a worker on a cluster has the results of the test driver',
  async (name) => {
    const wanted = expected(name)
    expect(wanted.length).toBeGreaterThan(10)
    await withWorker(name, async (cluster) => expect(await results(cluster, wanted.length)).toEqual(wanted))
  },
)

it('foreign-key join: a worker on a cluster has the last result of each key', async () => {
  // Compare only final results, because the join skips responses for values that have since been replaced.
  const latest = (all: readonly Output[]): unknown => Object.fromEntries(all.map(([key, value]) => [key, value]))
  const wanted = latest(expected(FOREIGN_KEY))
  await withWorker(FOREIGN_KEY, (cluster) => expect.poll(async () => latest(await results(cluster))).toEqual(wanted))
})
