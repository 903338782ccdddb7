import { type Format, json, text } from '@millrace/client'
import { schemaRegistry } from '@millrace/registry'
import { type App, checkVersion, collect, count, type Description, streams } from '@millrace/streams'
import type { TestCluster } from '@millrace/testing'
import { expect, it } from 'vitest'
import { connectionFor, LOG } from '../application.ts'
import { startCluster, startWorker, stateFolder } from '../workers.ts'

type Fields = Record<string, number>

const OPTIONS = { registry: true, timeoutMs: 60_000 }

function proto({ registry: url }: TestCluster, fields: string): Format<Fields> {
  return schemaRegistry({ url }).protobuf<Fields>({ schema: `syntax = "proto3"; message Account { ${fields} }` })
}

function avro<T = Fields>({ registry: url }: TestCluster, ...fields: object[]): Format<T> {
  return schemaRegistry({ url }).avro<T>({ schema: { type: 'record', name: 'Account', fields } })
}

/** Keeps an account in every kind of state, and writes what each has to `seen` when the account is probed. */
function keeping(value: Format<Fields>, amount: string): App {
  const app = streams('bank')
  const [accounts, probes] = [app.stream('accounts', { value }), app.stream('probes', { value: text })]
  const table = accounts.toTable('latest')
  const own = (_: string, account: unknown): unknown => account
  const add = (sum: number, account: Fields): number => sum + (account[amount] ?? NaN)
  const sum = { start: () => 0, add, remove: (total: number, account: Fields) => total - add(0, account) }
  const all = { all: collect<Fields>() }
  const places = {
    table: probes.join('of-table', table, {}, own),
    buffer: probes.join('of-stream', accounts, { within: '1h' }, own),
    versions: probes.asOf('of-versions', accounts, { keep: '1h' }, own),
    collected: probes.join('of-all', accounts.aggregate('all', all), {}, (_, { all: [first] }) => first),
    process: accounts.merge(probes).process('of-process', {
      state: { account: value },
      *onRecord(given, { state }) {
        if (typeof given === 'string') yield state.account.get()
        else state.account.set(given)
      },
    }),
  }
  for (const [place, results] of Object.entries(places)) results.keyBy(() => place).to('seen', json())
  accounts.window({ session: '1h' }).aggregate('session', all, { emit: 'onClose' })
  table
    .groupBy(() => 'all')
    .aggregate('sum', { sum })
    .to('sums')
  return app
}

it('every kind of state follows swapped Protobuf names, on a new disk and after a rollback', async () => {
  await using cluster = await startCluster({ topics: { accounts: {}, probes: {}, seen: {}, sums: {} }, ...OPTIONS })
  const [old, next] = [proto(cluster, 'int32 a = 1; int32 b = 2;'), proto(cluster, 'int32 b = 1; int32 a = 2;')]
  await cluster.send('accounts', [{ key: 'ann', value: { a: 500, b: 7 } }], { value: old })
  const versions = [
    [old, 'a', { a: 500, b: 7 }],
    [next, 'b', { b: 500, a: 7 }],
    [old, 'a', { a: 500, b: 7 }],
  ] as const
  for (const [at, [format, amount, account]] of versions.entries()) {
    await using worker = await startWorker(cluster, keeping(format, amount), { stateDir: await stateFolder() })
    await cluster.send('probes', [{ key: 'ann', value: 'probe' }])
    const seen = await cluster.records('seen', { count: 5 * (at + 1), value: json() })
    expect(seen.slice(5 * at).map(({ value }) => value)).toEqual(Array(5).fill(account))
    expect(await worker.store('latest').get('ann')).toEqual(account)
    expect(await worker.store('session').get('ann')).toMatchObject([{ all: [account] }])
    await cluster.records('sums', { count: 1 })
  }
  await using _ = await startWorker(cluster, keeping(next, 'b'), { stateDir: await stateFolder() })
  await cluster.send('accounts', [{ key: 'ann', value: { b: 1, a: 0 } }], { value: next })
  const sums = await cluster.records('sums', { count: 2, value: json() })
  expect(sums.map(({ value }) => value)).toEqual([{ sum: 500 }, { sum: 1 }])
})

/** Adds each payment to the field `amount` of an account, and emits the new amount. */
function balances(account: Format<Fields>, amount: string): App {
  const app = streams('bank')
  app
    .stream('payments', { value: json<number>() })
    .process('balance', {
      state: { account },
      *onRecord(cents, { state }) {
        const total = (state.account.get()?.[amount] ?? 0) + cents
        state.account.set({ [amount]: total })
        yield total
      },
    })
    .to('balances')
  return app
}

async function pay(cluster: TestCluster, app: App, cents: number): Promise<unknown> {
  const { length } = await cluster.records('balances')
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder(), log: LOG })
  await cluster.send('payments', [{ key: 'ann', value: `${cents}` }])
  return (await cluster.records('balances', { count: length + 1, value: json() })).at(-1)?.value
}

/** Asserts that the check and a worker refuse a version, and that neither has stored it. */
async function expectRefusal(cluster: TestCluster, app: App, why: string): Promise<void> {
  const before = await cluster.records('bank-topology')
  const check = await app.check(await connectionFor(cluster, app))
  expect(check).toMatchObject({ outcome: 'refuse', refusals: [{ why: expect.stringContaining(why) }] })
  await expect(startWorker(cluster, app, { stateDir: await stateFolder() })).rejects.toThrow(why)
  expect(await cluster.records('bank-topology')).toHaveLength(before.length)
}

const PAYMENTS = { topics: { payments: {}, balances: {} }, ...OPTIONS }

it('refuses a schema only while a stored value does not fit it', async () => {
  await using cluster = await startCluster(PAYMENTS)
  const version = (type: string): App => balances(avro(cluster, { name: 'total', type }), 'total')
  expect(await pay(cluster, version('int'), 500)).toBe(500)
  expect(await pay(cluster, version('long'), 2 ** 40)).toBe(2 ** 40 + 500)
  await expectRefusal(cluster, version('int'), 'balance has stored values that the new schema cannot read')
  const described = JSON.parse(JSON.stringify(version('int').describe('json'))) as Description
  expect((await checkVersion(cluster.client, described)).warnings).toHaveLength(1)
  expect(await pay(cluster, version('long'), -(2 ** 40))).toBe(500)
  expect(await pay(cluster, version('int'), 1)).toBe(501)
})

it('state of an earlier release follows a rename once its schema is recorded', async () => {
  await using cluster = await startCluster(PAYMENTS)
  const version = (name: string): App => balances(proto(cluster, `int32 ${name} = 1;`), name)
  // Earlier releases stored the same bytes as `json()`, and no schema.
  expect(await pay(cluster, balances(json(), 'amount'), 500)).toBe(500)
  await expectRefusal(cluster, version('total'), 'written with another, unrecorded schema')
  await (await startWorker(cluster, version('amount'), { stateDir: await stateFolder() })).close()
  expect(await pay(cluster, version('total'), 1)).toBe(501)
  // An earlier release can still read the state.
  expect(await pay(cluster, balances(json(), 'total'), 1)).toBe(502)
})

it.each(['avro', 'protobuf'])('%s state keeps a field while a version without it runs', async (language) => {
  await using cluster = await startCluster(PAYMENTS)
  const version = (...names: string[]): App => {
    const account =
      language === 'avro'
        ? avro(cluster, ...names.map((name) => ({ name, type: 'int', default: 0 })))
        : proto(cluster, names.map((name, at) => `int32 ${name} = ${at + 1};`).join(' '))
    const app = streams('bank')
    const accounts = app.stream('payments', { value: json<number>() }).process('balance', {
      state: { account },
      *onRecord(cents, { state }) {
        const next = { ...state.account.get() }
        for (const name of names) next[name] = (next[name] ?? 0) + cents
        state.account.set(next)
        yield next
      },
    })
    accounts.to(`accounts-${names.length}`, account)
    accounts.to('balances')
    return app
  }
  for (const name of ['accounts-1', 'accounts-2']) await cluster.client.admin.createTopics([{ name, partitions: 1 }])
  await pay(cluster, version('total', 'points'), 500)
  // The first run converts the value, and the second reads it as its own.
  for (const cents of [10, 20]) await pay(cluster, version('total'), cents)
  expect(await pay(cluster, version('total', 'points'), 1)).toEqual({ total: 531, points: 501 })
})

it('two applications in one process can share a format', async () => {
  await using cluster = await startCluster(PAYMENTS)
  await pay(cluster, balances(json(), 'amount'), 500)
  const first = balances(proto(cluster, 'int32 amount = 1;'), 'amount')
  await (await startWorker(cluster, first, { stateDir: await stateFolder() })).close()
  const shared = proto(cluster, 'int32 total = 1;')
  await using bank = await startWorker(cluster, balances(shared, 'total'), { stateDir: await stateFolder() })
  await expect.poll(() => bank.tasks, { timeout: 30_000 }).toMatchObject([{ state: 'running' }])
  const audit = streams('audit')
  audit.stream('payments').process('last', { state: { account: shared }, *onRecord() {} })
  await using _ = await startWorker(cluster, audit, { stateDir: await stateFolder() })
  await cluster.send('payments', [{ key: 'ann', value: '1' }])
  expect((await cluster.records('balances', { count: 2, value: json() })).at(-1)?.value).toBe(501)
})

it('starts on state in which an earlier release has left keys of two schemas', async () => {
  await using cluster = await startCluster({ topics: { visits: {}, counts: {} }, ...OPTIONS })
  const visit = async (key: Format<Fields>, keys: Fields[], total: number): Promise<unknown> => {
    const app = streams('bank')
    app.stream('visits', { key }).aggregate('visited', { n: count() }).to('counts', json(), { key: json() })
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
    await cluster.send(
      'visits',
      keys.map((own) => ({ key: own, value: 'x' })),
      { key },
    )
    return (await cluster.records('counts', { count: total, value: json() })).at(-1)?.value
  }
  await visit(json(), [{ id: 1 }, { id: 1, shop: 0 }], 2)
  const wider = avro(cluster, { name: 'id', type: 'int' }, { name: 'shop', type: 'int', default: 0 })
  expect(await visit(wider, [{ id: 1, shop: 0 }], 3)).toEqual({ n: 2 })
})

it('refuses a key schema under which stored keys would not be found, and accepts another', async () => {
  await using cluster = await startCluster({ topics: { visits: {}, counts: {} }, ...OPTIONS })
  const first = avro(cluster, { name: 'id', type: 'int' })
  const version = (key: Format<Fields>): App => {
    const app = streams('bank')
    app.stream('visits', { key }).aggregate('visited', { n: count() }).to('counts', json(), { key: json() })
    return app
  }
  const visit = async (key: Format<Fields>, n: number): Promise<void> => {
    await using _ = await startWorker(cluster, version(key), { stateDir: await stateFolder() })
    await cluster.send('visits', [{ key: { id: 1 }, value: 'x' }], { key: first })
    expect((await cluster.records('counts', { count: n, value: json() })).at(-1)?.value).toEqual({ n })
  }
  await visit(first, 1)
  const wider = avro(cluster, { name: 'id', type: 'int' }, { name: 'shop', type: 'int', default: 0 })
  await expectRefusal(cluster, version(wider), 'the stored key {"id":1} would be {"id":1,"shop":0}')
  await visit(avro(cluster, { name: 'id', type: 'long', doc: 'The visitor.' }), 2)
})

it('keys with a union of records are still found after a remark has changed', async () => {
  await using cluster = await startCluster({ topics: { visits: {}, counts: {} }, secured: true, ...OPTIONS })
  const fields = ['z', 'a'].map((name) => ({ name, type: 'bytes' }))
  const type = ['Card', 'Bank'].map((name) => ({ type: 'record', name, fields }))
  const by = { Card: { z: Buffer.of(1), a: Buffer.of(2) } }
  for (const n of [1, 2]) {
    const registry = schemaRegistry({ url: cluster.registry, connection: cluster.connection })
    const key = registry.avro({
      schema: { type: 'record', name: 'Key', doc: `${n}`, fields: [{ name: 'by', type }] } as object,
    })
    const app = streams('bank')
    app.stream('visits', { key }).aggregate('visited', { n: count() }).to('counts', json(), { key: json() })
    await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
    await cluster.send('visits', [{ key: { by }, value: 'x' }], { key })
    expect((await cluster.records('counts', { count: n, value: json() })).at(-1)?.value).toEqual({ n })
  }
})

it('a rollback reads a renamed Avro field from the records that are left in a repartition topic', async () => {
  await using cluster = await startCluster({ topics: { accounts: {}, amounts: {} }, ...OPTIONS })
  const app = streams('bank')
  const accounts = app.stream('accounts', { value: avro(cluster, { name: 'amount', type: 'int', default: 0 }) })
  accounts.repartition('moved').to('amounts', json())
  await using _ = await startWorker(cluster, app, { stateDir: await stateFolder() })
  const newer = avro(cluster, { name: 'total', type: 'int', aliases: ['amount'] })
  await cluster.send('bank-moved-repartition', [{ key: 'ann', value: { total: 500 } }], { value: newer })
  expect(await cluster.records('amounts', { count: 1, value: json() })).toMatchObject([{ value: { amount: 500 } }])
})

it('a table accepts a field without a default if its topic has that field', async () => {
  await using cluster = await startCluster({ topics: { accounts: {} }, ...OPTIONS })
  const fields = ['total', 'fee'].map((name) => ({ name, type: 'int' }))
  await cluster.send('accounts', [{ key: 'ann', value: { total: 5, fee: 1 } }], { value: avro(cluster, ...fields) })
  for (const account of [{ total: 5 }, { total: 5, fee: 1 }]) {
    const app = streams('bank')
    app.table('accounts', { value: avro(cluster, ...fields.filter(({ name }) => name in account)) })
    await using worker = await startWorker(cluster, app, { stateDir: await stateFolder() })
    await expect.poll(() => worker.store('accounts').get('ann'), { timeout: 30_000 }).toEqual(account)
  }
})
