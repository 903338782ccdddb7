import assert from 'node:assert/strict'
import { IoError, listAll } from '@millrace/base'
import type { ByteRange, ObjectPage, ObjectQuery, ObjectSource, ObjectStore } from '@millrace/base'
import { SeededRandom } from '../../src/random.ts'
import { awaitCall, contractCases, withCode } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

/** An empty store under test. If its page size is configurable, set it to a few entries. */
export interface ObjectStoreEnv extends ContractEnv {
  readonly store: ObjectStore
  /** Whether the store keeps listing a prefix for a while after its last object is removed. */
  readonly keepsEmptyPrefixes?: boolean
}

/** The tests that every implementation of {@link ObjectStore} must pass. */
export function objectStoreContract(make: () => Promise<ObjectStoreEnv>): ContractCase[] {
  return contractCases(make, CASES)
}

const CASES: Readonly<Record<string, (env: ObjectStoreEnv) => Promise<void>>> = {
  'an object is read as a whole or by range, and a range beyond its end is EIO': async (env) => {
    await put(env, 'a/b', '0123456789')
    assert.equal(await get(env, 'a/b'), '0123456789')
    assert.equal(await get(env, 'a/b', { at: 7, bytes: 3 }), '789')
    assert.equal(await get(env, 'a/b', { at: 10, bytes: 0 }), '')
    await assert.rejects(get(env, 'a/b', { at: 7, bytes: 4 }), withCode('EIO'))
    await assert.rejects(get(env, 'a/b', { at: 10, bytes: 1 }), withCode('EIO'))
  },
  'a range is read into the memory that the caller gives': async (env) => {
    await put(env, 'a', '0123456789')
    const memory = Buffer.alloc(5, '-')
    const into = memory.subarray(1, 4)
    const read = await awaitCall<Uint8Array>(env, (done) => env.store.get('a', { at: 7, bytes: 3, into }, done))
    assert.deepEqual([memory.toString(), read.buffer === memory.buffer, read.length], ['-789-', true, 3])
    await assert.rejects(get(env, 'a', { at: 8, bytes: 3, into }), withCode('EIO'))
  },
  'a missing object is ENOENT, and removing it succeeds': async (env) => {
    await put(env, 'a/b', '')
    for (const key of ['a', 'a/c', 'x/y']) await assert.rejects(get(env, key), withCode('ENOENT'))
    await awaitCall<void>(env, (done) => env.store.remove('x/y', done))
    assert.equal(await get(env, 'a/b'), '')
  },
  'an upload joins its pieces, and may have none': async (env) => {
    await awaitCall<void>(env, (done) => env.store.upload('some', createSource([['a', 'b'], [], ['', 'c']]), done))
    await awaitCall<void>(env, (done) => env.store.upload('none', createSource([]), done))
    assert.deepEqual([await get(env, 'some'), await get(env, 'none')], ['abc', ''])
  },
  'an error of the source fails the upload, and leaves no object': async (env) => {
    const source = createSource([['a']], (done) => done(new IoError('EIO', 'segment', 'unreadable'), null))
    await assert.rejects(
      awaitCall<void>(env, (done) => env.store.upload('a/b', source, done)),
      withCode('EIO'),
    )
    assert.deepEqual(await list(env, { prefix: '' }), [])
  },
  'an unfinished upload is invisible, and aborting uploads keeps objects': async (env) => {
    let waits = false
    await put(env, 'kept', 'x')
    const call = env.store.upload(
      'a/b',
      createSource([['a']], () => (waits = true)),
      () => assert.fail('it has no end'),
    )
    await env.until(() => waits, 'the second piece')
    assert.deepEqual(await list(env, { prefix: '', delimited: true }), ['kept 1'])
    await assert.rejects(get(env, 'a/b'), withCode('ENOENT'))
    call.cancel()
    await awaitCall<void>(env, (done) => env.store.abortUploads('', 0, done))
    assert.deepEqual(await list(env, { prefix: '' }), ['kept 1'])
  },
  'a cancelled call does not call back': async (env) => {
    let calls = 0
    env.store.get('a', null, () => calls++).cancel()
    env.store.list({ prefix: '' }, () => calls++).cancel()
    await put(env, 'a', 'x')
    assert.deepEqual([await get(env, 'a'), calls], ['x', 0])
  },
  'listings follow random writes and removals': async (env) => {
    const random = new SeededRandom(process.env['MILLRACE_SEED'] ?? 'objects')
    const pick = (from: readonly string[]): string => from[random.below(from.length)] as string
    const prefixes = ['', 'a/', 'a-b/', 'a/0/', 'a/1/', '.a~_/0/']
    const model = new Map<string, number>()
    const isEmptyPrefix = (entry: string): boolean =>
      entry.endsWith('/') && ![...model.keys()].some((key) => key.startsWith(entry))
    for (let step = 0; step < 40; step++) {
      const key = pick(prefixes) + pick(['a.x', 'a0', 'z'])
      if (model.delete(key)) await awaitCall<void>(env, (done) => env.store.remove(key, done))
      else await put(env, key, 'x'.repeat(step)).then(() => model.set(key, step))
      const query = { prefix: pick(['', pick(prefixes)]), delimited: random.below(2) === 0 }
      const listed = (await list(env, query)).filter(
        (entry) => env.keepsEmptyPrefixes !== true || !isEmptyPrefix(entry),
      )
      assert.deepEqual(listed, expectedListing(model, query))
    }
  },
}

function expectedListing(model: ReadonlyMap<string, number>, { prefix, delimited }: ObjectQuery): string[] {
  const keys = [...model.keys()].filter((key) => key.startsWith(prefix)).toSorted()
  const nested = keys.filter((key) => delimited === true && key.includes('/', prefix.length))
  return [
    ...keys.filter((key) => !nested.includes(key)).map((key) => `${key} ${model.get(key)}`),
    ...new Set(nested.map((key) => key.slice(0, key.indexOf('/', prefix.length) + 1))),
  ]
}

function createSource(pieces: string[][], atEnd: ObjectSource = (done) => done(null, null)): ObjectSource {
  return (done) => {
    const piece = pieces.shift()?.map((text) => Buffer.from(text))
    if (piece === undefined) atEnd(done)
    else done(null, piece)
  }
}

function put(env: ObjectStoreEnv, key: string, text: string): Promise<void> {
  return awaitCall<void>(env, (done) => env.store.put(key, Buffer.from(text), done))
}

async function get(env: ObjectStoreEnv, key: string, range: ByteRange | null = null): Promise<string> {
  return Buffer.from(await awaitCall<Uint8Array>(env, (done) => env.store.get(key, range, done))).toString()
}

async function list(env: ObjectStoreEnv, query: ObjectQuery): Promise<string[]> {
  const { objects, commonPrefixes } = await awaitCall<ObjectPage>(env, (done) => listAll(env.store, query, done))
  return [...objects.map(({ key, bytes }) => `${key} ${bytes}`), ...commonPrefixes]
}
