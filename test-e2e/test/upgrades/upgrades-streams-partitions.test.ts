// Releases before 0.5 kept a key's state in the task of the partition that its producer had chosen. These tests continue
// that state on several partitions, with the released libraries themselves.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import * as client from '@millrace/client'
import * as streams from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { describe, expect, it } from 'vitest'
import { LOG } from '../../../packages/sdk/streams/test/run/application.ts'
import { startCluster, stateFolder } from '../../../packages/sdk/streams/test/run/workers.ts'
import { LAST_RELEASE, RELEASE_0_2, releasedCheckout } from '../../src/harness/cluster/released-program.ts'

type Library = typeof streams & Pick<typeof client, 'json' | 'text'>
type Partitioner = 'murmur2' | 'crc32' | ((id: number) => number)

const PRESENT: Library = { ...streams, json: client.json, text: client.text }
const IDS = Array.from({ length: 30 }, (_, id) => id)
const topics = { events: { partitions: 3 }, out: {} }

/** How producers write the key of an ID. */
const KEYS = {
  text: (id: number) => `${id}`,
  'JSON from Python': (id: number) => `{"zone": "\\u00e9", "id": ${id}}`,
}

async function released(commit: string): Promise<Library> {
  const checkout = await releasedCheckout(commit)
  const load = (name: string) =>
    import(pathToFileURL(join(checkout, `packages/sdk/${name}/src/index.ts`)).href) as Promise<Library>
  const { json, text } = await load('client')
  return { ...(await load('streams')), json, text }
}

interface Version {
  readonly keys: keyof typeof KEYS
  /** Called for each record. A task waits for it. */
  readonly gate?: (id: number) => Promise<void>
  readonly partitioner?: 'custom'
}

/** Writes all values of each ID so far, in the order in which they were processed. */
function collecting(library: Library, { keys, gate, ...declared }: Version): streams.App {
  const app = library.streams('app')
  const idOf = (key: unknown): number => (keys === 'text' ? Number(key) : (key as { id: number }).id)
  app
    .stream<string, unknown>('events', {
      key: keys === 'text' ? library.text : library.json(),
      value: library.text,
      ...declared,
    })
    .mapAsync(async (value, { key }) => (await gate?.(idOf(key)), value))
    .aggregate('seen', { all: library.collect((value: string) => value) })
    .changes()
    .map((seen, { key }) => `${idOf(key)} ${seen?.all.join('')}`)
    .to('out', library.text)
  return app
}

let latest = 0

async function send(
  cluster: TestCluster,
  value: string,
  [keys, partitioner, partitions]: [Version['keys'], Partitioner, number],
): Promise<void> {
  const timestamp = (latest = Math.max(latest + 1, Date.now()))
  const records = IDS.map((id) => {
    const key = KEYS[keys](id)
    const partition =
      typeof partitioner === 'function'
        ? partitioner(id)
        : client.partitionOfKey(Buffer.from(key), partitions, partitioner)
    return { key, value, timestamp, partition }
  })
  await cluster.send('events', records)
}

async function run(cluster: TestCluster, app: streams.App): Promise<streams.Worker> {
  const { bootstrap } = cluster
  return app.run({ bootstrap, stateDir: await stateFolder(), sessionTimeout: '60s', commitInterval: 20, log: LOG })
}

/** Waits until each ID has got exactly one result for each of these values. */
async function expectValues(cluster: TestCluster, values: string): Promise<void> {
  const wanted = IDS.flatMap((id) => Array.from(values, (_, at) => `${id} ${values.slice(0, at + 1)}`))
  const found = async () => (await cluster.records('out')).map(({ value }) => `${value}`).toSorted()
  await expect.poll(found, { timeout: 120_000, interval: 200 }).toEqual(wanted.toSorted())
}

describe.each(Object.keys(KEYS) as Version['keys'][])('state by keys in %s', (keys) => {
  it.each([RELEASE_0_2, LAST_RELEASE])('continues from release %s with any producer', async (commit) => {
    await using cluster = await startCluster({ topics, timeoutMs: 120_000 })
    await send(cluster, 'a', [keys, 'crc32', 3])
    await using first = await run(cluster, collecting(await released(commit), { keys }))
    await expectValues(cluster, 'a')
    await first.close()
    await cluster.client.admin.createPartitions('events', 5)
    await send(cluster, 'b', [keys, 'crc32', 5])
    await send(cluster, 'c', [keys, (id) => id % 5, 5])
    await using second = await run(cluster, collecting(PRESENT, { keys }))
    await expectValues(cluster, 'abc')
    expect(second.tasks).toHaveLength(3)
  })

  it('continues from a scattered topic in which one task lags', async () => {
    await using cluster = await startCluster({ topics, timeoutMs: 120_000 })
    const failure = Promise.withResolvers<void>()
    let isStuck = false
    const gate = (id: number): Promise<void> => (isStuck && id === 0 ? failure.promise : Promise.resolve())
    await send(cluster, 'a', [keys, 'crc32', 3])
    await using first = await run(cluster, collecting(await released(LAST_RELEASE), { keys, gate }))
    await expectValues(cluster, 'a')
    await cluster.client.admin.createPartitions('events', 5)
    await send(cluster, 'b', [keys, 'crc32', 5])
    await expectValues(cluster, 'ab')
    isStuck = true
    await send(cluster, 'c', [keys, 'crc32', 5])
    const taskOf = (id: number): number => client.partitionOfKey(Buffer.from(KEYS[keys](id)), 3, 'crc32')
    await cluster.records('out', { count: 2 * IDS.length + IDS.filter((id) => taskOf(id) !== taskOf(0)).length })
    failure.reject(new Error('broken'))
    await expect(first.finished).rejects.toThrow('broken')
    await send(cluster, 'd', [keys, 'murmur2', 5])
    await using _ = await run(cluster, collecting(PRESENT, { keys }))
    await expectValues(cluster, 'abcd')
  })
})

it.each([RELEASE_0_2, LAST_RELEASE])(
  'state of release %s that no hash explains continues only per partition',
  async (commit) => {
    await using cluster = await startCluster({ topics, timeoutMs: 120_000 })
    const byId: Parameters<typeof send>[2] = ['text', (id) => id % 3, 3]
    await send(cluster, 'a', byId)
    await using first = await run(cluster, collecting(await released(commit), { keys: 'text' }))
    await expectValues(cluster, 'a')
    await first.close()
    await send(cluster, 'b', byId)
    const refusal = { fix: expect.stringContaining("set partitioner: 'custom' for events") as unknown }
    expect(await collecting(PRESENT, { keys: 'text' }).check(cluster.connection)).toMatchObject({ refusals: [refusal] })
    await expect(run(cluster, collecting(PRESENT, { keys: 'text' }))).rejects.toMatchObject(refusal)
    await using _ = await run(cluster, collecting(PRESENT, { keys: 'text', partitioner: 'custom' }))
    await expectValues(cluster, 'ab')
  },
)

it('waits for the workers of the last release to stop', async () => {
  await using cluster = await startCluster({ topics, timeoutMs: 120_000 })
  await send(cluster, 'a', ['text', 'crc32', 3])
  await using first = await run(cluster, collecting(await released(LAST_RELEASE), { keys: 'text' }))
  await expectValues(cluster, 'a')
  await using second = await run(cluster, collecting(PRESENT, { keys: 'text' }))
  await expect.poll(() => second.tasks[0]?.error?.message, { timeout: 120_000 }).toContain('waits until all workers')
  await send(cluster, 'b', ['text', 'crc32', 3])
  await first.close()
  await send(cluster, 'c', ['text', 'murmur2', 3])
  await expectValues(cluster, 'abc')
})

/** Counts the records with the value `counted`, and writes all IDs under one key, in the order of their partition. */
function rekeying(library: Library, declared: Pick<Version, 'partitioner'> = {}): streams.App {
  const app = library.streams('app')
  const events = app.stream('events', { value: library.text, ...declared })
  events.filter((value) => value === 'counted').aggregate('counts', { n: library.count() })
  events
    .map((_, { key }) => `${key}`)
    .keyBy(() => 'all')
    .to('out', library.text)
  return app
}

it.each(['no state', 'state that a hash explains'])(
  'keyBy keeps the order of a partition that a producer has chosen, after an upgrade with %s',
  async (state) => {
    await using cluster = await startCluster({ topics, timeoutMs: 120_000 })
    const inOne: Parameters<typeof send>[2] = ['text', () => 2, 3]
    const counted = IDS.find((id) => client.partitionOfKey(Buffer.from(`${id}`), 3) === 2)
    const before = state === 'no state' ? [] : [{ key: `${counted}`, value: 'counted', partition: 2 }]
    await send(cluster, 'a', inOne)
    if (before.length > 0) await cluster.send('events', before)
    await using first = await run(cluster, rekeying(await released(LAST_RELEASE)))
    await cluster.records('out', { count: IDS.length + before.length })
    await first.close()
    await send(cluster, 'b', inOne)
    const refusal = { fix: expect.stringContaining("set partitioner: 'custom' for events") as unknown }
    const { refusals } = await rekeying(PRESENT).check(cluster.connection)
    expect(refusals).toMatchObject(before.map(() => refusal))
    await using _ = await run(cluster, rekeying(PRESENT, before.length > 0 ? { partitioner: 'custom' } : {}))
    const found = await cluster.records('out', { count: 2 * IDS.length + before.length })
    expect(found.map(({ value }) => value)).toEqual([...IDS, ...before.map(({ key }) => key), ...IDS].map(String))
  },
)
