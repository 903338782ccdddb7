import { mkdtemp, rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { type Format, json, text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import {
  type App,
  collect,
  count,
  eraseState,
  planStateErasure,
  type RunOptions,
  streams,
  type Worker,
} from '@millrace/streams'
import { createTestCluster, type TestCluster, type TestClusterOptions } from '@millrace/testing'
import { expect, onTestFinished, test, vi } from 'vitest'
import { filesWith } from '../../../../test-e2e/src/features/erasure/files.ts'
import { PROCESS } from '../../../sdk/streams/src/run/process-world.ts'
import { connectTo, jsonLines, run } from '../command.ts'
import { erase, ERASED, KEPT, searchNodes, WAIT } from '../erased-files.ts'

const COMPACTED = { partitions: 2, configs: { 'cleanup.policy': 'compact' } }
const FEW = { 'offsets.topic.num.partitions': '1', 'transaction.state.log.num.partitions': '1' }

async function start(options: TestClusterOptions) {
  const directory = await mkdtemp(join(tmpdir(), 'millrace-erase-'))
  const cluster = await createTestCluster({ ...options, properties: FEW })
  const workers: Worker[] = []
  onTestFinished(async () => {
    await Promise.all(workers.map((worker) => worker.close()))
    await cluster.close()
    await rm(directory, { recursive: true, force: true })
  })
  const startWorker = async (app: App, name: string, more: Partial<RunOptions> = {}): Promise<Worker> => {
    const worker = await app.run({ ...cluster.connection, stateDir: join(directory, name), ...more })
    workers.push(worker)
    return worker
  }
  return { cluster, directory, startWorker }
}

async function rows(cluster: TestCluster, topic: string): Promise<Record<string, unknown>> {
  const latest = new Map((await cluster.records(topic)).map(({ key, value }) => [key, value]))
  return Object.fromEntries([...latest].filter(([, value]) => value !== null))
}

test('a key leaves the stores, files, snapshots and topics of workers with the standard ACLs', async () => {
  const topics = { people: COMPACTED, nicknames: {}, visits: { partitions: 2 }, seen: {}, log: {}, cards: COMPACTED }
  const { cluster, directory, startWorker } = await start({ secured: true, topics })
  const { connection } = await cluster.addApplication({
    kind: 'streams',
    name: 'shop',
    topics: ['visits'],
    tables: ['people', 'nicknames'],
    outputs: ['seen', 'log', 'cards'],
  })
  const app = streams('shop')
  const nicknames = app.globalTable('nicknames', { value: text })
  const visits = app.stream('visits', { value: text }).distinct('once', (id) => id, { within: '1h' })
  const names = { names: collect((name: string) => name) }
  visits.window({ tumbling: '1d', late: '1d' }).aggregate('days', names, { emit: 'onChange' }).to('seen', json())
  visits
    .join('nickname', nicknames, { key: (_, { key }) => key }, (_, name) => name)
    .to('log', text, { tombstones: 'skip' })
  app.table('people', { value: text }).to('cards')
  const people = [
    { key: 'ada', value: ERASED },
    { key: 'adam', value: KEPT },
  ]
  for (const topic of ['people', 'nicknames', 'visits']) await cluster.send(topic, people)
  const options = { ...connection, standbys: 1, snapshots: { to: join(directory, 'snapshots'), every: '1s' } } as const
  await (
    await startWorker(app, 'stopped', { ...options, until: 'end' })
  ).finished
  for (const name of ['first', 'second']) await startWorker(app, name, options)
  const found = (name: string, value = ERASED): string[] => filesWith(value, [join(directory, name)])
  for (const name of ['first', 'second', 'stopped', 'snapshots'])
    await expect.poll(() => found(name), WAIT).not.toEqual([])

  const named = ['people', 'nicknames', 'visits'].flatMap((topic) => ['--topic', topic])
  const receipts = await erase(cluster, ...named, '--key', 'ada', '--application', 'shop')
  expect(receipts.at(-1)).toMatchObject({
    steps: ['once', 'days', 'people', 'nicknames'],
    outputs: ['seen', 'log', 'cards'],
    workers: 2,
    uncovered: { steps: [], topics: [] },
  })
  expect(['first', 'second', 'snapshots'].flatMap((name) => found(name))).toEqual([])
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect(await searchNodes(cluster, [1], { text: Buffer.from('ada').toString('base64') + '"' })).toEqual([])
  for (const topic of ['seen', 'cards'])
    expect((await cluster.records(topic)).filter(({ key }) => key === 'ada')).toContainEqual(
      expect.objectContaining({ value: null }),
    )
  expect(await cluster.records('log')).toMatchObject([{ key: 'adam', value: KEPT }])

  await startWorker(app, 'stopped', options)
  await expect.poll(() => found('stopped'), WAIT).toEqual([])
  await expect.poll(() => found('snapshots', KEPT), WAIT).not.toEqual([])
  // The key can be used again, and the other key has kept its ID and its window.
  await cluster.send('visits', [
    { key: 'adam', value: KEPT },
    { key: 'adam', value: 'again' },
    { key: 'ada', value: 'new' },
  ])
  const seen = async () => Object.values(await rows(cluster, 'seen')).map((value) => JSON.parse(String(value)).names)
  await expect.poll(async () => new Set(await seen()), WAIT).toEqual(new Set([[KEPT, 'again'], ['new']]))
})

test('an equal key of something else stays, and a step behind keyBy is erased once it is named', async () => {
  const { cluster, startWorker } = await start({ topics: { orders: { partitions: 2 }, people: COMPACTED } })
  const app = streams('shop')
  type Order = { buyer: number; name: string }
  const orders = app.stream('orders', { value: json<Order>() })
  orders.aggregate('versions', { n: count() }).to('versions')
  const byBuyer = orders.keyBy(({ buyer }) => ({ shop: 'x', buyer }), { key: json() })
  byBuyer.aggregate('names', { all: collect(({ name }: Order) => name) }).to('names')
  app
    .table('people', { value: text })
    .groupBy(() => 'all')
    .aggregate('total', { n: count() })
    .to('total')
  await cluster.send(
    'people',
    ['42', '43'].map((key) => ({ key, value: KEPT })),
  )
  const records = [
    { key: '42', value: { buyer: 43, name: KEPT } },
    { key: '1', value: { buyer: 42, name: ERASED } },
  ]
  await cluster.send('orders', records, { value: json() })
  const worker = await startWorker(app, 'state', { guarantee: 'atLeastOnce' })
  await expect.poll(() => rows(cluster, 'total'), WAIT).toEqual({ all: '{"n":2}' })
  const command = (...args: string[]) => run(['erase', '--yes', ...args, ...connectTo(cluster)])
  const failure = (message: string) => ({ code: 1, stderr: expect.stringContaining(message) as string })
  const shop = ['--key', '42', '--application', 'shop']
  expect(await command(...shop, '--step', 'total')).toMatchObject(failure('computed from the rows of another table'))
  expect(await command(...shop, '--step', 'versions')).toMatchObject(failure('has the keys of the topic orders'))
  expect(await command(...shop, '--step', 'name')).toMatchObject(failure('It has versions, names, people'))
  expect(await command(...shop, '--topic', 'total')).toMatchObject(failure('reads none of the topics'))
  expect((await command('--topic', 'people', '--key', '7')).stderr).toContain('add --application shop')

  expect(jsonLines(await command(...shop, '--topic', 'people', '--json')).at(-1)).toMatchObject({
    steps: ['people'],
    uncovered: { steps: ['total'], topics: ['shop-total-repartition', 'total'] },
  })
  await expect.poll(() => rows(cluster, 'total'), WAIT).toEqual({ all: '{"n":1}' })
  expect(await worker.store('versions').get('42')).toEqual({ n: 1 })

  await erase(cluster, '--topic', 'orders', '--key', '1')
  await erase(cluster, '--application', 'shop', '--step', 'names', '--key', '{"buyer": 42, "shop": "x"}')
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect(Object.keys(await rows(cluster, 'names'))).toEqual(['{"shop":"x","buyer":43}'])
})

const TEXTS = [
  { key: 'ada', value: ERASED },
  { key: 'adam', value: KEPT },
]
const ADA = { topics: ['visits'], keys: [Buffer.from('ada')], prefixes: [] }
const NAMES = { all: collect((name: string) => name) }

test('the dead letters of windows are erased, unless they have other keys', async () => {
  const { cluster, startWorker } = await start({ topics: { visits: {}, dead: {} } })
  const app = streams('shop')
  const fail = (): string => {
    throw new Error('no address')
  }
  const days = app
    .stream('visits', { value: text })
    .window({ tumbling: '1m', late: '0s' })
    .aggregate('days', NAMES, { emit: 'onClose' })
  days
    .filter(({ all }) => all.length > 0)
    .map(fail)
    .to('mails', text)
  days
    .filter((_, { key }) => key === 'adam')
    .keyBy(() => 'ada')
    .map(fail)
    .to('others', text)
  const timestamp = Date.now() - 600_000
  await cluster.send('visits', [...TEXTS.map((visit) => ({ ...visit, timestamp })), { key: 'eve', value: 'later' }])
  await startWorker(app, 'state', { onError: { deadLetter: 'dead' } })
  await expect.poll(async () => (await cluster.records('dead')).length, WAIT).toBeGreaterThanOrEqual(3)

  await erase(cluster, '--topic', 'visits', '--key', 'ada', '--application', 'shop')
  expect(await searchNodes(cluster, [1])).toEqual([])
  const kept = (await cluster.records('dead')).filter(({ value }) => value?.includes(KEPT))
  expect(kept.map(({ key }) => String(key)).toSorted()).toEqual(['ada', 'adam'])
})

test('a version without the step of an interrupted erasure runs, and the receipt names what the step has left', async () => {
  const { cluster, startWorker } = await start({ topics: { visits: {} } })
  const [before, after] = [streams('shop'), streams('shop')]
  before
    .stream('visits', { value: text })
    .keyBy((_, { key }) => String(key))
    .aggregate('names', NAMES)
  after.stream('visits', { value: text }).aggregate('counts', { n: count() }).to('counts')
  await cluster.send('visits', TEXTS)
  await (
    await startWorker(before, 'state', { until: 'end' })
  ).finished
  const plan = await planStateErasure(cluster.client, 'shop', { ...ADA, steps: ['names'] })
  const interrupt = new AbortController()
  const options = { onWait: () => interrupt.abort(), signal: interrupt.signal }
  await expect(eraseState(cluster.client, plan, options)).rejects.toThrow('abort')

  await cluster.send('visits', [{ key: 'adam', value: KEPT }])
  await startWorker(after, 'state', { dropState: ['names'] })
  await expect.poll(() => rows(cluster, 'counts'), WAIT).toEqual({ adam: '{"n":1}' })
  const receipts = await erase(cluster, '--topic', 'visits', '--key', 'ada', '--key', 'eve', '--application', 'shop')
  expect(receipts.at(-1)).toMatchObject({ droppedTopics: ['shop-names-changelog', 'shop-names-repartition'] })
  expect(await searchNodes(cluster, [1], { text: Buffer.from('ada').toString('base64') + '"' })).toEqual([])
})

test('an erasure is refused for a wrong name, too many keys or a new version, and then repeated', async () => {
  const { cluster, startWorker } = await start({ topics: { people: COMPACTED } })
  const version = (steps: readonly string[]): App => {
    const app = streams('shop')
    const people = app.table('people', { value: text })
    for (const step of steps) people.groupBy(() => 'all').aggregate(step, { n: count() })
    return app
  }
  await cluster.send(
    'people',
    ['ada', 'other-1'].map((key) => ({ key, value: ERASED })),
  )
  const first = await startWorker(version([]), 'state')
  const keys = ['ada', ...Array.from({ length: 10_000 }, (_, at) => `other-${at}`)].map((key) => Buffer.from(key))
  const plan = (name: string, end?: number) =>
    planStateErasure(cluster.client, name, { topics: ['people'], keys: keys.slice(0, end), prefixes: [] })
  await expect(plan('shops', 1)).rejects.toThrow('shops has never run')
  await expect(plan('shop')).rejects.toThrow('not 10001')
  const outdated = await plan('shop', 1)
  await first.close()
  const second = await startWorker(version(['total']), 'state')
  await expect(eraseState(cluster.client, outdated)).rejects.toThrow('runs another version')
  expect(await second.store('people').get('other-1')).toBe(ERASED)
  await eraseState(cluster.client, await plan('shop', 10_000))
  expect(await Array.fromAsync(second.store('people').entries())).toEqual([])
})

test('two erasures of the same key both end', async () => {
  const { cluster, startWorker } = await start({ topics: { visits: {} } })
  const app = streams('shop')
  app.stream('visits', { value: text }).aggregate('names', NAMES)
  await cluster.send('visits', TEXTS)
  await (
    await startWorker(app, 'state', { until: 'end' })
  ).finished
  const plan = await planStateErasure(cluster.client, 'shop', ADA)
  // The slow one has written its request, and looks again only after the other one has ended.
  const [written, ended] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  const { groups } = cluster.client.admin
  const describe = groups.describe.bind(groups)
  const onWait = (): void => {
    vi.spyOn(groups, 'describe').mockImplementationOnce((ids) => {
      written.resolve()
      return ended.promise.then(() => describe(ids))
    })
  }
  const slow = eraseState(cluster.client, plan, { onWait: vi.fn().mockImplementationOnce(onWait) })
  await written.promise
  await startWorker(app, 'state')
  await erase(cluster, '--topic', 'visits', '--key', 'ada', '--application', 'shop')
  ended.resolve()
  expect(await slow).toMatchObject({ withoutTombstones: [] })
})

test('a prefix of JSON keys is erased in any field order, also where only the changelog has them', async () => {
  const { cluster, directory, startWorker } = await start({ topics: { usage: { partitions: 2 } } })
  const app = streams('shop')
  app.table('usage', { key: json(), value: text }).to('copy')
  await cluster.send('usage', [
    { key: '{"tenant":"acme","meter":1}', value: ERASED },
    { key: '{"tenant":"acme","meter":2}', value: ERASED },
    { key: '{"tenant":"globex","meter":1}', value: KEPT },
  ])
  await startWorker(app, 'state')
  await expect.poll(async () => Object.keys(await rows(cluster, 'copy')), WAIT).toHaveLength(3)
  await cluster.send('usage', [{ key: '{"tenant":"acme","meter":2}', value: null }])
  await erase(cluster, '--topic', 'usage', '--prefix', '{"tenant":"acme"', '--application', 'shop')
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect(filesWith(ERASED, [directory])).toEqual([])
  expect(Object.values(await rows(cluster, 'copy'))).toEqual([KEPT])
})

test('an output with binary keys loses a key that was given as text', async () => {
  const { cluster, startWorker } = await start({ topics: { visits: {} } })
  const app = streams('shop')
  const key: Format<string | null> = {
    encode: (name) => Buffer.from(name ?? '', 'utf16le'),
    decode: (bytes) => Buffer.from(bytes).toString('utf16le'),
  }
  app.stream('visits', { value: text }).to('log', text, { key })
  await cluster.send('visits', TEXTS)
  await startWorker(app, 'state')
  await expect.poll(async () => (await cluster.records('log')).length, WAIT).toBe(2)
  await erase(cluster, '--topic', 'visits', '--key', 'ada', '--application', 'shop')
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect(Object.values(await rows(cluster, 'log'))).toEqual([KEPT])
})

const DATE = { type: 'int', logicalType: 'date' }
const DAYS = [new Date('2026-01-31'), new Date('2026-02-01')]

test.for<{ form: string; type: unknown; ids: unknown[]; shown?: string }>([
  { form: 'a long', type: 'long', ids: [2n ** 62n, 2n ** 62n + 1n], shown: String(2n ** 62n) },
  { form: 'Base64', type: 'bytes', ids: [Buffer.of(0, 255), Buffer.of(0, 254)], shown: '{"base64":"AP8="}' },
  { form: 'a date', type: DATE, ids: DAYS, shown: '"2026-01-31"' },
  { form: 'hex', type: 'int', ids: [42, 43] },
])('an Avro key that is given as $form leaves the state', async ({ type, ids, shown }) => {
  const { cluster, directory, startWorker } = await start({ registry: true, topics: { visits: { partitions: 2 } } })
  const schema = JSON.stringify({ type: 'record', name: 'Key', fields: [{ name: 'id', type }] })
  const key = schemaRegistry({ url: cluster.registry }).avro({ schema })
  const app = streams('shop')
  app.stream('visits', { key, value: text }).aggregate('names', NAMES).to('names', json(), { key: json() })
  const visits = [ERASED, KEPT].map((value, at) => ({ key: { id: ids[at] }, value }))
  await cluster.send('visits', visits, { key })
  await startWorker(app, 'state')
  await expect.poll(async () => (await cluster.records('names')).length, WAIT).toBe(2)

  const bytes = Buffer.from(key.encode({ id: ids[0] }, { topic: 'visits', part: 'key' }))
  const given = shown === undefined ? ['--hex', '--key', bytes.toString('hex')] : ['--key', `{"id":${shown}}`]
  await erase(cluster, '--topic', 'visits', ...given, '--application', 'shop', '--registry', cluster.registry)
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect(filesWith(ERASED, [directory])).toEqual([])
  expect(Object.values(await rows(cluster, 'names'))).toEqual([JSON.stringify({ all: [KEPT] })])
})

test('a foreign-key join loses a left row that is in an added partition', async () => {
  const { cluster, startWorker } = await start({ topics: { orders: COMPACTED, people: COMPACTED } })
  const app = streams('shop')
  app
    .table('orders', { value: text })
    .join('buyers', app.table('people', { value: text }), { key: () => '1' }, (order, name) => `${order} ${name}`)
    .to('joined', text)
  await cluster.send('people', [{ key: '1', value: 'buyer' }])
  await cluster.send('orders', [{ key: '2', value: KEPT }])
  await startWorker(app, 'state')
  await cluster.client.admin.createPartitions('orders', 3)
  await cluster.send('orders', [{ key: '1', value: ERASED, partition: 2 }])
  await expect.poll(async () => Object.keys(await rows(cluster, 'joined')), WAIT).toHaveLength(2)
  await erase(cluster, '--topic', 'orders', '--key', '1', '--application', 'shop')
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect(await rows(cluster, 'joined')).toEqual({ 2: `${KEPT} buyer` })
})

test('the snapshots of a task that a new version has merged into another one are deleted', async () => {
  const { cluster, directory, startWorker } = await start({ topics: { visits: { partitions: 2 }, people: COMPACTED } })
  const [before, after] = [streams('shop'), streams('shop')]
  for (const app of [before, after]) {
    const [people, visits] = [app.table('people', { value: text }), app.stream('visits', { value: text })]
    visits.aggregate('names', NAMES)
    if (app === after) visits.join('known', people, {}, (_, name) => name).to('known', text)
  }
  for (const topic of ['people', 'visits']) await cluster.send(topic, TEXTS)
  const snapshots = { to: join(directory, 'snapshots'), every: '1s' } as const
  const first = await startWorker(before, 'state', { snapshots })
  const found = (value = ERASED): string[] => filesWith(value, [directory]).filter((path) => path.includes('snapshots'))
  for (const task of ['people', 'visits']) await expect.poll(() => found().join(), WAIT).toContain(`/${task}-`)
  await first.close()
  await startWorker(after, 'state', { snapshots })
  await erase(cluster, '--topic', 'people', '--topic', 'visits', '--key', 'ada', '--application', 'shop')
  expect(found()).toEqual([])
  await expect.poll(() => found(KEPT), WAIT).not.toEqual([])
})

test('the global tables are loaded again if their purge fails', async () => {
  const { cluster, startWorker } = await start({ topics: { people: COMPACTED, visits: {} } })
  const app = streams('shop')
  const people = app.globalTable('people', { value: text })
  app
    .stream('visits', { value: text })
    .join('known', people, { key: (_, { key }) => key }, (_, name) => name)
    .to('known', text)
  await cluster.send('people', TEXTS)
  await startWorker(app, 'state')
  // Another worker that shares the directory deletes the copy while the state is closed.
  const { rename, remove } = PROCESS.disk
  const spy = vi.spyOn(PROCESS.disk, 'rename').mockImplementation(async (from, to) => {
    if (from.endsWith('global@0@purge')) await remove(from).then(() => spy.mockRestore())
    return rename(from, to)
  })
  await erase(cluster, '--topic', 'people', '--key', 'ada', '--application', 'shop')
  expect(vi.isMockFunction(PROCESS.disk.rename)).toBe(false)
  await cluster.send('visits', TEXTS)
  await expect.poll(() => rows(cluster, 'known'), WAIT).toEqual({ adam: KEPT })
})

test('a busy key of a sliding window leaves all parts of its state', async () => {
  const { cluster, directory, startWorker } = await start({ topics: { visits: {} } })
  const app = streams('shop')
  const names = { names: collect((name: string) => name) }
  app
    .stream('visits', { value: text })
    .window({ sliding: '1d', late: '1d' })
    .aggregate('days', names, { emit: 'onClose' })
  const times = Array.from({ length: 100 }, (_, at) => Date.now() - 100_000 + 100 * at)
  const visits = (key: string, value: string) => times.map((timestamp) => ({ key, value, timestamp }))
  await cluster.send('visits', [...visits('ada', ERASED), ...visits('adam', KEPT)])
  const days = (await startWorker(app, 'state')).store('days')
  const instants = (name: string) => times.map((time) => ({ time, names: [name] }))
  await expect.poll(() => days.get('adam'), WAIT).toEqual(instants(KEPT))
  expect(await days.get('ada')).toEqual(instants(ERASED))

  await erase(cluster, '--topic', 'visits', '--key', 'ada', '--application', 'shop')
  expect(filesWith(ERASED, [join(directory, 'state')])).toEqual([])
  expect(await searchNodes(cluster, [1])).toEqual([])
  expect([await days.get('ada'), await days.get('adam')]).toEqual([undefined, instants(KEPT)])
})
