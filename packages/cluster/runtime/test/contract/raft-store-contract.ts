import assert from 'node:assert/strict'
import type { Entry, IoError, RaftStore, RaftStoreFactory, RaftStoreState, RaftWrite } from '@millrace/base'
import { awaitCall, contractCases, withCode } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

/** The implementation under test, and a path at which no store exists yet. */
export interface RaftStoreEnv extends ContractEnv {
  readonly stores: RaftStoreFactory
  readonly path: string
  /** Damages the store at `path` while it is closed. */
  corrupt(): void
}

/** The tests that every implementation of {@link RaftStore} must pass. */
export function raftStoreContract(make: () => Promise<RaftStoreEnv>): ContractCase[] {
  return contractCases(async () => trackResources(await make()), { ...STARTING, ...DAMAGED, ...WRITING, ...READING })
}

/** Tracks the stores that a test case opens, and closes them at teardown. */
function trackResources(env: RaftStoreEnv): RaftStoreEnv {
  const opened: RaftStore[] = []
  const stores: RaftStoreFactory = {
    open: (path, done) =>
      env.stores.open(path, (error, store) => {
        if (error === null) opened.push(store)
        done(error, store)
      }),
  }
  const end = async (): Promise<void> => {
    for (const store of opened) await awaitCall<void>(env, (done) => store.close(done)).catch(() => {})
    await env.end()
  }
  return { ...env, corrupt: () => env.corrupt(), stores, end }
}

const VOTER = { id: 3, directoryId: 'AAAAAAAAAAAAAAAAAAAAAg' }

const STARTING: Readonly<Record<string, (env: RaftStoreEnv) => Promise<void>>> = {
  'a fresh store is empty and undamaged': async (env) => {
    const store = await open(env)
    assert.deepEqual(await load(env, store), {
      hardState: null,
      firstIndex: 1,
      lastIndex: 0,
      lastTerm: 0,
      damage: null,
    })
  },
  'completed writes are there after the store is opened again': async (env) => {
    const store = await open(env)
    await write(env, store, { hardState: { term: 2, votedFor: VOTER }, append: entries(1, 3, 2) })
    await write(env, store, { append: [entry(4, 2, '')] })
    const again = await reopen(env, store)
    const state = await load(env, again)
    assert.deepEqual(state, {
      hardState: { term: 2, votedFor: VOTER },
      firstIndex: 1,
      lastIndex: 4,
      lastTerm: 2,
      damage: null,
    })
    assert.deepEqual(await read(env, again, 1, 4), [...entries(1, 3, 2), entry(4, 2, '')].map(plain))
  },
  'a store that was never written to is empty after it is opened again': async (env) => {
    const again = await reopen(env, await open(env))
    const state = await load(env, again)
    assert.equal(state.lastIndex, 0)
    assert.equal(state.damage, null)
  },
  'two stores are independent': async (env) => {
    const one = await open(env)
    const other = await awaitCall<RaftStore>(env, (done) => env.stores.open(`${env.path}-other`, done))
    await write(env, one, { append: entries(1, 2, 1) })
    assert.equal((await load(env, other)).lastIndex, 0)
    await awaitCall<void>(env, (done) => other.close(done))
  },
  'every call on a closed store is ECLOSED': async (env) => {
    const store = await open(env)
    await awaitCall<void>(env, (done) => store.close(done))
    await assert.rejects(() => load(env, store), withCode('ECLOSED'))
    await assert.rejects(() => write(env, store, { append: entries(1, 1, 1) }), withCode('ECLOSED'))
    await assert.rejects(() => read(env, store, 1, 1), withCode('ECLOSED'))
    await assert.rejects(() => awaitCall<void>(env, (done) => store.close(done)), withCode('ECLOSED'))
  },
  'a close waits for earlier writes': async (env) => {
    const store = await open(env)
    const order: string[] = []
    store.write({ token: 1, append: entries(1, 1, 1) }, (error) => void order.push(error?.code ?? 'written'))
    store.close((error) => void order.push(error?.code ?? 'closed'))
    await env.until(() => order.length === 2, 'both answers')
    assert.deepEqual(order, ['written', 'closed'])
    assert.equal((await load(env, await open(env))).lastIndex, 1)
  },
}

const DAMAGED: Readonly<Record<string, (env: RaftStoreEnv) => Promise<void>>> = {
  'a damaged store is empty when it is opened, and keeps term and vote': async (env) => {
    const store = await open(env)
    await write(env, store, { hardState: { term: 7, votedFor: VOTER }, append: entries(1, 3, 7) })
    await awaitCall<void>(env, (done) => store.close(done))
    env.corrupt()
    const { damage, ...state } = await load(env, await open(env))
    assert.notEqual(damage?.reason ?? '', '')
    assert.deepEqual(state, { hardState: { term: 7, votedFor: VOTER }, firstIndex: 1, lastIndex: 0, lastTerm: 0 })
  },
  'every load reports the damage, also with new entries, until the node writes healed': async (env) => {
    let store = await open(env)
    await write(env, store, { append: entries(1, 3, 1) })
    await awaitCall<void>(env, (done) => store.close(done))
    env.corrupt()
    store = await open(env)
    await write(env, store, { append: entries(1, 2, 1) })
    store = await reopen(env, store)
    const state = await load(env, store)
    assert.ok(state.damage !== null)
    assert.equal(state.lastIndex, 2)
    await write(env, store, { healed: true })
    assert.equal((await load(env, store)).damage, null)
    assert.equal((await load(env, await reopen(env, store))).damage, null)
  },
}

const WRITING: Readonly<Record<string, (env: RaftStoreEnv) => Promise<void>>> = {
  'writes complete in order': async (env) => {
    const store = await open(env)
    const order: number[] = []
    for (let token = 1; token <= 20; token++) {
      store.write({ token, append: entries(token, 1, 1) }, (error) => void order.push(error === null ? token : -token))
    }
    assert.deepEqual(order, [], 'nothing is done inside the call')
    await env.until(() => order.length === 20, 'twenty answers')
    assert.deepEqual(
      order,
      Array.from({ length: 20 }, (_, at) => at + 1),
    )
    assert.equal((await load(env, await reopen(env, store))).lastIndex, 20)
  },
  'a write can be called from the callback of another one': async (env) => {
    const store = await open(env)
    const order: string[] = []
    store.write({ token: 1, append: entries(1, 1, 1) }, () => {
      order.push('first')
      store.write({ token: 2, append: entries(2, 1, 1) }, () => void order.push('second'))
    })
    await env.until(() => order.length === 2, 'both writes')
    assert.deepEqual(order, ['first', 'second'])
    assert.equal((await load(env, await reopen(env, store))).lastIndex, 2)
  },
  'truncated entries can be replaced by others': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 6, 1) })
    await write(env, store, { truncateFrom: 4, append: [entry(4, 3, 'new')] })
    const again = await reopen(env, store)
    const state = await load(env, again)
    assert.deepEqual([state.firstIndex, state.lastIndex, state.lastTerm], [1, 4, 3])
    assert.deepEqual(await read(env, again, 3, 4), [entry(3, 1), entry(4, 3, 'new')].map(plain))
  },
  'a truncation past the end or of the whole log succeeds': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 3, 2) })
    await write(env, store, { truncateFrom: 9 })
    assert.equal((await load(env, store)).lastIndex, 3)
    await write(env, store, { truncateFrom: 1 })
    const state = await load(env, await reopen(env, store))
    assert.deepEqual([state.firstIndex, state.lastIndex, state.lastTerm], [1, 0, 0])
  },
  'an entry can be appended and truncated in the same turn': async (env) => {
    const store = await open(env)
    const results: unknown[] = []
    store.write({ token: 1, append: entries(1, 5, 1) }, (error) => void results.push(error))
    store.write({ token: 2, truncateFrom: 2, append: [entry(2, 2, 'kept')] }, (error) => void results.push(error))
    await env.until(() => results.length === 2, 'both writes')
    const again = await reopen(env, store)
    assert.equal((await load(env, again)).lastIndex, 2)
    assert.deepEqual(await read(env, again, 1, 2), [entry(1, 1), entry(2, 2, 'kept')].map(plain))
  },
  'trimming removes the oldest entries, or all of them': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 5000, 1) })
    await write(env, store, { trimTo: 4997 })
    let state = await load(env, store)
    assert.deepEqual([state.firstIndex, state.lastIndex, state.lastTerm], [4998, 5000, 1])
    await assert.rejects(() => read(env, store, 4997, 5000), withCode('ENOENT'))
    assert.equal((await read(env, store, 4998, 5000)).length, 3)
    await write(env, store, { trimTo: 5000 })
    await write(env, store, { trimTo: 10 })
    state = await load(env, await reopen(env, store))
    assert.deepEqual([state.firstIndex, state.lastIndex, state.lastTerm], [5001, 5000, 0])
  },
  'a restart removes all entries and sets the index of the next one': async (env) => {
    const store = await open(env)
    await write(env, store, { hardState: { term: 4, votedFor: null }, append: entries(1, 5, 4) })
    await write(env, store, { restartAt: 3, append: [entry(3, 4, 'after'), entry(4, 4, 'the snapshot')] })
    const again = await reopen(env, store)
    const state = await load(env, again)
    assert.deepEqual([state.firstIndex, state.lastIndex, state.lastTerm, state.hardState?.term], [3, 4, 4, 4])
    assert.deepEqual(await read(env, again, 3, 4), [entry(3, 4, 'after'), entry(4, 4, 'the snapshot')].map(plain))
    await write(env, again, { restartAt: 1000 })
    const empty = await load(env, await reopen(env, again))
    assert.deepEqual([empty.firstIndex, empty.lastIndex, empty.lastTerm], [1000, 999, 0])
  },
  'a write of the hard state alone keeps the log': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 2, 1) })
    await write(env, store, { hardState: { term: 1, votedFor: null } })
    await write(env, store, { hardState: { term: 1, votedFor: VOTER } })
    const state = await load(env, await reopen(env, store))
    assert.deepEqual(state.hardState, { term: 1, votedFor: VOTER })
    assert.equal(state.lastIndex, 2)
  },
  'an empty write succeeds': async (env) => {
    const store = await open(env)
    await write(env, store, {})
    assert.equal((await load(env, store)).lastIndex, 0)
  },
  'a gap or a lower term breaks an invariant': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 2, 5) })
    const invariant = { name: 'BrokenInvariant' }
    assert.throws(() => store.write({ token: 9, append: entries(4, 1, 5) }, () => {}), invariant)
    assert.throws(() => store.write({ token: 9, append: entries(3, 1, 4) }, () => {}), invariant)
    assert.throws(() => store.write({ token: 9, hardState: { term: -1, votedFor: null } }, () => {}), invariant)
  },
}

const READING: Readonly<Record<string, (env: RaftStoreEnv) => Promise<void>>> = {
  'entries of every kind are read with their payload': async (env) => {
    const store = await open(env)
    const all: Entry[] = [
      { index: 1, term: 1, kind: 'noop', payload: new Uint8Array(0) },
      { index: 2, term: 1, kind: 'voters', payload: new Uint8Array([0, 255, 1]) },
      { index: 3, term: 2, kind: 'data', payload: new Uint8Array(300_000).map((_, at) => at & 0xff) },
    ]
    await write(env, store, { append: all })
    assert.deepEqual(await read(env, store, 1, 3), all.map(plain))
    assert.deepEqual(await read(env, await reopen(env, store), 1, 3), all.map(plain))
  },
  'a read returns as many entries as fit, at least one': async (env) => {
    const store = await open(env)
    await write(env, store, { append: Array.from({ length: 10 }, (_, at) => entry(at + 1, 1, 'x'.repeat(100))) })
    assert.equal((await read(env, store, 1, 10, 350)).length, 3)
    assert.equal((await read(env, store, 1, 10, 1)).length, 1)
    assert.equal((await read(env, store, 5, 10, 1_000_000)).length, 6)
  },
  'a read past the end returns the entries up to the end; one that begins outside the log is ENOENT': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 3, 1) })
    assert.equal((await read(env, store, 2, 99)).length, 2)
    await assert.rejects(() => read(env, store, 4, 99), withCode('ENOENT'))
    await assert.rejects(() => read(env, store, 0, 3), withCode('ENOENT'))
  },
  'a read returns the entries that stay if a later write truncates the others': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 2, 1) })
    const written = write(env, store, { append: entries(3, 3, 1) })
    const [stays, goes] = [
      read(env, store, 1, 5),
      read(env, store, 4, 5).then(
        ({ length }) => length,
        (error: IoError) => error.code,
      ),
    ]
    const truncated = write(env, store, { truncateFrom: 3, append: entries(3, 1, 2) })
    const found = (await stays).slice(0, 2)
    await Promise.all([written, truncated])
    assert.deepEqual(found, entries(1, 2, 1).map(plain))
    assert.ok([2, 'ENOENT'].includes(await goes), 'entries that were truncated are read whole, or are absent')
  },
  'a read includes earlier writes': async (env) => {
    const store = await open(env)
    let written = false
    store.write({ token: 1, append: entries(1, 3, 1) }, () => void (written = true))
    const found = await read(env, store, 1, 3)
    assert.equal(found.length, 3)
    assert.ok(written, 'the write was done before the read')
  },
  'a long log is read completely': async (env) => {
    const store = await open(env)
    await write(env, store, { append: entries(1, 3000, 1) })
    const found = await read(env, await reopen(env, store), 1, 3000)
    assert.equal(found.length, 3000)
    assert.ok(found.every(({ index }, at) => index === at + 1))
  },
  'the caller can overwrite a payload after the write': async (env) => {
    const store = await open(env)
    const payload = new Uint8Array([1, 2, 3])
    await write(env, store, { append: [{ index: 1, term: 1, kind: 'data', payload }] })
    payload.fill(9)
    assert.deepEqual((await read(env, store, 1, 1))[0]?.payload, [1, 2, 3])
  },
}

function open(env: RaftStoreEnv): Promise<RaftStore> {
  return awaitCall(env, (done) => env.stores.open(env.path, done))
}

async function reopen(env: RaftStoreEnv, store: RaftStore): Promise<RaftStore> {
  await awaitCall<void>(env, (done) => store.close(done))
  return open(env)
}

function load(env: ContractEnv, store: RaftStore): Promise<RaftStoreState> {
  return awaitCall(env, (done) => store.load(done))
}

let tokens = 0
function write(env: ContractEnv, store: RaftStore, change: Omit<RaftWrite, 'token'>): Promise<void> {
  return awaitCall(env, (done) => store.write({ token: ++tokens, ...change }, done))
}

// eslint-disable-next-line max-params -- the parameters of `RaftStore.read`
async function read(
  env: ContractEnv,
  store: RaftStore,
  from: number,
  to: number,
  maxBytes = 1 << 20,
): Promise<Plain[]> {
  return (await awaitCall<readonly Entry[]>(env, (done) => store.read(from, to, maxBytes, done))).map(plain)
}

/** An entry with its payload as numbers, so that Buffer and Uint8Array can be compared. */
type Plain = Omit<Entry, 'payload'> & { readonly payload: number[] }

function plain({ index, term, kind, payload }: Entry): Plain {
  return { index, term, kind, payload: [...payload] }
}

function entry(index: number, term: number, text = `entry ${index}`): Entry {
  return { index, term, kind: 'data', payload: new Uint8Array(Buffer.from(text)) }
}

function entries(from: number, count: number, term: number): Entry[] {
  return Array.from({ length: count }, (_, at) => entry(from + at, term))
}
