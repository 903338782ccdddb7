// Earlier releases did not record which table rows they had emitted. These tests check that after an upgrade, the
// current release records ("adopts") those rows in a store.
import { json, text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { type App, count, streams, sum } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import type { SubTopology } from '../../../src/graph/topology.ts'
import { resolveStartOffsets, startOffsetsById } from '../../../src/run/resume/changelog-start-offsets.ts'
import { encodeMetadata, readCommitMetadata, readWatermarks } from '../../../src/run/resume/offset-metadata.ts'
import { type Item, SCHEMAS } from '../../model/upgrades/versions.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

/** Runs a worker until it has finished its jobs and processed all records. */
async function work(cluster: TestCluster, app: App): Promise<void> {
  await using worker = await startWorker(cluster, app, { stateDir: await stateFolder(), onError: 'skip' })
  const isIdle = (): boolean => {
    const all = Array.from(worker['runners'].values(), ({ running }) => running?.loop['task'].jobs)
    return all.length > 0 && all.every((jobs) => jobs?.isFinished)
  }
  await expect.poll(isIdle, { timeout: 60_000 }).toBe(true)
  await cluster.caughtUp('app', { timeoutMs: 60_000 })
}

/**
 * Runs a worker, then rewrites its commits to look like those of an earlier release, without emitted-row stores or
 * reader schemas.
 */
async function workAsEarlierRelease(cluster: TestCluster, app: App): Promise<void> {
  await work(cluster, app)
  const unknown = app.topology().parts.flatMap((part) => {
    const marks = Object.fromEntries(part.stores.map(({ name, owner }) => [name, owner === undefined ? 0 : 1]))
    return Object.entries(startOffsetsById(part, marks)).flatMap(([id, mark]) => (mark === 1 ? [id] : []))
  })
  const { groups } = cluster.client.admin
  const offsets = (await groups.offsets('app')).map((commit) => {
    const own = readCommitMetadata(commit)
    const known = Object.entries(own.startOffsets ?? {}).filter(([id]) => !unknown.includes(id))
    const earlier = { ...own, adopting: undefined, schema: undefined, startOffsets: Object.fromEntries(known) }
    return { ...commit, metadata: encodeMetadata(readWatermarks(commit), earlier) }
  })
  await groups.alterOffsets('app', offsets)
}

/** Returns the last value of each key in the topic `out`. */
async function results(cluster: TestCluster): Promise<unknown> {
  const records = await cluster.records('out', { value: json() })
  return Object.fromEntries(records.map(({ key, value }) => [key, value]))
}

const LINE = '{"order":1,"line":2}'
const SHOP = {
  lines: { records: [{ key: LINE, value: 'tea' }] },
  prices: { records: [{ key: 'tea', value: '3' }] },
}

function pricedLines({ isFromStream = false, isJoined = true, hidden = '' }): App {
  const app = streams('app')
  const formats = { key: json<object>(), value: text }
  const lines = isFromStream ? app.stream('lines', formats).toTable('all') : app.table('lines', formats)
  const prices = app.table('prices', { value: text })
  const shown = lines.filter((product) => product !== hidden)
  if (isJoined) shown.join('priced', prices, { key: (product) => product }, (_, price) => price).to('out')
  return app
}

it.each([false, true])('a foreign-key join keeps the field order of keys (toTable: %s)', async (isFromStream) => {
  await using cluster = await startCluster({ topics: SHOP })
  await workAsEarlierRelease(cluster, pricedLines({ isFromStream }))
  await work(cluster, pricedLines({ isFromStream }))
  await cluster.send('prices', [{ key: 'jam', value: '5' }])
  await cluster.send('lines', [{ key: LINE, value: 'jam' }])
  await work(cluster, pricedLines({ isFromStream }))
  expect(await results(cluster)).toEqual({ [LINE]: '5' })
  await work(cluster, pricedLines({ isFromStream, hidden: 'jam' }))
  expect(await results(cluster)).toEqual({ [LINE]: null })
})

it('a new foreign-key join emits the existing rows with the field order of their topic', async () => {
  await using cluster = await startCluster({ topics: SHOP })
  await work(cluster, pricedLines({ isJoined: false }))
  await using _ = await startWorker(cluster, pricedLines({}), { stateDir: await stateFolder() })
  await expect.poll(() => results(cluster), { timeout: 60_000 }).not.toEqual({})
  expect(await results(cluster)).toEqual({ [LINE]: '3' })
})

const FEE_FIELDS = [
  { name: 'x', type: 'int' },
  { name: 'fee', type: 'int', default: 0 },
]

it('rows are adopted before they get the fields that an earlier schema has skipped', async () => {
  await using cluster = await startCluster({ registry: true, topics: { items: {} } })
  const registry = schemaRegistry({ url: cluster.registry, connection: cluster.connection })
  const [withoutFee, withFee] = [SCHEMAS[0], { ...SCHEMAS[1], fields: FEE_FIELDS }] as [object, object]
  const totals = (schema: object): App => {
    const app = streams('app')
    const items = app.table('items', { value: registry.avro<Item>({ schema }) })
    items
      .groupBy(() => 'all')
      .aggregate('totals', { total: sum(({ x, fee = 0 }: Item) => x + fee) })
      .to('out')
    return app
  }
  await using producer = cluster.client.producer({ value: registry.avro<Item>({ schema: withFee }) })
  await producer.send({ topic: 'items', key: 'a', value: { x: 10, fee: 5 } })
  await workAsEarlierRelease(cluster, totals(withoutFee))
  await work(cluster, totals(withFee))
  await producer.send({ topic: 'items', key: 'b', value: { x: 100, fee: 0 } })
  await work(cluster, totals(withFee))
  expect(await results(cluster)).toEqual({ all: { total: 115 } })
})

it('a row of a left join is adopted although a function fails for its right side', async () => {
  const users = (): App => {
    const app = streams('app')
    const profiles = app.table('profiles', { value: text }).map((profile): unknown => JSON.parse(profile))
    const joined = app.table('users').join('joined', profiles, { kind: 'left' }, (user) => user)
    joined
      .groupBy(() => 'all')
      .aggregate('counts', { n: count() })
      .to('out')
    return app
  }
  const records = [{ key: 'ada', value: 'no JSON' }]
  await using cluster = await startCluster({ topics: { users: { records }, profiles: { records } } })
  await workAsEarlierRelease(cluster, users())
  await work(cluster, users())
  await cluster.send('users', records)
  await work(cluster, users())
  expect(await results(cluster)).toEqual({ all: { n: 1 } })
})

it('a row filtered out by its headers is not retracted, even though adoption cannot finish', async () => {
  const visible = (): App => {
    const app = streams('app')
    const users = app.table('users').filter((_, record) => record.headers.length > 0)
    users
      .groupBy(() => 'all')
      .aggregate('counts', { n: count() })
      .to('out')
    return app
  }
  const shown = { value: 'user', headers: [{ key: 'visible', value: null }] }
  await using cluster = await startCluster({ topics: { users: { records: [{ key: 'ada', ...shown }] } } })
  await workAsEarlierRelease(cluster, visible())
  await cluster.send('users', [
    { key: 'bob', value: 'user' },
    { key: 'bob', ...shown },
  ])
  await work(cluster, visible())
  expect(await results(cluster)).toEqual({ all: { n: 2 } })
})

it('recorded rows are discarded after a rollback to a release that commits no start offsets', () => {
  const topology = pricedLines({}).topology()
  const store = 'priced-emitted-left'
  const subTopology = topology.parts.find(({ stores }) => stores.some(({ name }) => name === store)) as SubTopology
  const log = { topicId: 'id', earliest: 0, stable: 7, latest: 7, partitionCount: 1 }
  const logs = new Map([[`app-${store}-changelog`, log]])
  const position = { offsets: {}, changelogs: {}, topicIds: {}, completeAt: 0 }
  const facts = { topology, subTopology, partition: 0, logs, position }
  expect(resolveStartOffsets({ ...facts, committed: 'own', startOffsets: null })[store]).toBe(7)
})
