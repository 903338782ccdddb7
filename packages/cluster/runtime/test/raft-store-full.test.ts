import { mkdirSync, rmSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import type { Done, Entry, RaftStore, RaftStoreState, Timers } from '@millrace/base'
import { expect, it, vi } from 'vitest'
import { LevelStoreFactory, MemoryLogger, SystemClock, SystemTimers } from '../src/index.ts'
import { temporaryDirectory } from './contracts.ts'

const ask = <T>(call: (done: Done<T>) => void): Promise<T> =>
  new Promise((resolve, reject) => call((error, value) => (error === null ? resolve(value) : reject(error))))
const entry = (index: number): Entry => ({ index, term: 1, kind: 'data', payload: new Uint8Array(10) })

/** Returns timers that skip the one-second delay between retries. */
function withoutDelays(): Timers {
  const timers = new SystemTimers(new SystemClock())
  return { after: (_us, run) => timers.after(0, run), endOfTurn: (run) => timers.endOfTurn(run) }
}

interface Batching {
  batch(steps: unknown): Promise<void>
}

it.each([
  ['No space left on device', 'is full; writes are blocked', 'has space again'],
  ['Too many open files', 'out of file descriptors', 'file descriptors again'],
  ['Cannot allocate memory', 'out of memory', 'memory again'],
])('a write waits during a resource shortage, and completes afterwards: %s', async (problem, began, ended) => {
  const directory = temporaryDirectory()
  const log = new MemoryLogger()
  const stores = new LevelStoreFactory({ timers: withoutDelays(), log })
  const path = join(directory.path, 'raft')
  const store = await ask<RaftStore>((done) => stores.open(path, done))
  await ask<void>((done) => store.write({ token: 1, append: [entry(1)] }, done))
  // Only this instance fails. The retry reopens the database as a new instance, whose writes succeed.
  const inner = (store as unknown as { log: Batching }).log
  let refused = 0
  inner.batch = () => Promise.reject(new Error(`IO error: ${path}/log-1/000003.log: ${problem} ${++refused}`))
  const [written] = await Promise.all([
    ask<void>((done) => store.write({ token: 2, append: [entry(2), entry(3)] }, done)).then(() => store.waitsForSpace),
    ask<readonly Entry[]>((done) => store.read(1, 3, 1000, done)),
  ])
  expect([refused, written]).toEqual([1, false])
  expect(log.lines.map(({ event }) => event)).toEqual([expect.stringContaining(began), expect.stringContaining(ended)])
  await ask<void>((done) => store.close(done))
  const next = await ask<RaftStore>((done) => stores.open(path, done))
  expect(await ask<RaftStoreState>((done) => next.load(done))).toMatchObject({ lastIndex: 3, damage: null })
  await ask<void>((done) => next.close(done))
  directory.remove()
})

it('a read waits for a file handle', async () => {
  const directory = temporaryDirectory()
  const stores = new LevelStoreFactory({ timers: withoutDelays(), log: new MemoryLogger() })
  const store = await ask<RaftStore>((done) => stores.open(join(directory.path, 'raft'), done))
  await ask<void>((done) => store.write({ token: 1, append: [entry(1)] }, done))
  const { log } = store as unknown as { log: { read(): Promise<unknown> } }
  vi.spyOn(log, 'read').mockRejectedValueOnce(new Error('IO error: 000005.ldb: Too many open files'))
  expect(await ask<readonly Entry[]>((done) => store.read(1, 1, 1000, done))).toMatchObject([{ index: 1 }])
  await ask<void>((done) => store.close(done))
  directory.remove()
})

it('a store that could not be created on a full disk can be created when there is space', async () => {
  const directory = temporaryDirectory()
  const path = join(directory.path, 'raft')
  const stores = new LevelStoreFactory({ timers: new SystemTimers(new SystemClock()), log: new MemoryLogger() })
  const open = (): Promise<RaftStore> => ask((done) => stores.open(path, done))
  // Simulate a disk that fills up after the first files are written, but before `quorum-state` is.
  mkdirSync(path)
  symlinkSync('/dev/full', join(path, 'quorum-state.tmp'))
  await expect(open()).rejects.toMatchObject({ code: 'ENOSPC' })
  rmSync(join(path, 'quorum-state.tmp'))
  const store = await open()
  await ask<void>((done) => store.close(done))
  directory.remove()
})
