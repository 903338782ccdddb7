import { existsSync } from 'node:fs'
import fs, { readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import type { SnapshotStorage } from '@millrace/streams'
import { describe, expect, it, vi } from 'vitest'
import { PROCESS } from '../../../src/run/process-world.ts'
import { DirectoryStorage } from '../../../src/run/state/snapshot-storage.ts'
import { deleteOtherSnapshots, Snapshots } from '../../../src/run/state/snapshots.ts'
import type { State } from '../../../src/run/state/state.ts'
import { storageContract } from './storage-contract.ts'
import { LOG } from '../application.ts'
import { openState, stateFolder } from '../workers.ts'

describe('snapshots in a directory', () => {
  storageContract(async () => new DirectoryStorage(await stateFolder()))
})

const complete = async (): Promise<boolean> => true

function snapshotsIn(storage: SnapshotStorage, signal = new AbortController().signal): Snapshots {
  return new Snapshots({ world: PROCESS, storage, directory: 'app/task', everyMs: 1_000, log: LOG, signal })
}

const VALUE_BYTES = 4000
/** Incompressible data, so that the state quickly grows to several SSTables. */
const NOISE = Buffer.alloc(4 << 20)
for (let at = 0, random = 1; at < NOISE.length; at += 4) {
  random = (Math.imul(random, 1_664_525) + 1_013_904_223) >>> 0
  NOISE.writeUInt32LE(random, at)
}

async function fill(state: State, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += 100)
    await state.write(
      Array.from({ length: 100 }, (_, index) => {
        const start = ((at + index) * (VALUE_BYTES + 1)) % (NOISE.length - VALUE_BYTES)
        const key = Buffer.from(String(at + index).padStart(8, '0'))
        return { store: 'values', key, value: NOISE.subarray(start, start + VALUE_BYTES), timestamp: at + index }
      }),
      { changelogs: { values: at + 100 } },
    )
}

/** Returns a short summary of a state's content. */
async function contentOf(state: State): Promise<unknown> {
  const keys = await state.keys('values', { limit: Infinity })
  const last = keys.at(-1)
  return [keys.length, state.changes, last && state.get('values', last)?.timestamp]
}

/** Takes a snapshot, and waits until it is uploaded. */
async function save(storage: SnapshotStorage, state: State): Promise<void> {
  const snapshots = snapshotsIn(storage)
  await snapshots.take(state, complete)
  await snapshots.uploaded
}

it('a state on another disk begins with the newest snapshot, and a table is uploaded once', async () => {
  const [directory, other] = [await stateFolder(), await stateFolder()]
  const storage = new DirectoryStorage(await stateFolder())
  await using state = await openState(join(directory, 'task'))
  await fill(state, 0, 3000)
  await save(storage, state)
  const first = await storage.list('app/task/files')
  await fill(state, 3000, 3100)
  await save(storage, state)
  const second = await storage.list('app/task/files')
  expect(first.length).toBeGreaterThan(3)
  expect(second.filter((name) => first.includes(name)).length).toBeGreaterThan(2)
  // These later writes must not appear in the snapshot.
  await fill(state, 3100, 3200)
  await using copy = await openState(join(other, 'task'), (path) => snapshotsIn(storage).restore(path, () => true))
  expect(await contentOf(copy)).toEqual([3100, 3100, 3099])
  expect(await contentOf(state)).toEqual([3200, 3200, 3199])
  expect((await readdir(directory)).toSorted()).toEqual(['task'])
})

it('takes an older snapshot if an object of the newest is missing, and none if all are useless', async () => {
  const directory = await stateFolder()
  const storage = new DirectoryStorage(await stateFolder())
  await using state = await openState(join(directory, 'task'))
  await fill(state, 0, 1000)
  await save(storage, state)
  const old = await storage.list('app/task/files')
  await fill(state, 1000, 2000)
  await save(storage, state)
  await storage.delete((await storage.list('app/task/files')).filter((name) => !old.includes(name)))
  await using copy = await openState(join(directory, 'copy'), (path) => snapshotsIn(storage).restore(path, () => true))
  expect(await contentOf(copy)).toEqual([1000, 1000, 999])
  await snapshotsIn(storage).restore(join(directory, 'none'), () => false)
  expect(existsSync(join(directory, 'none'))).toBe(false)
})

it('an interrupted upload or download leaves nothing that looks complete', async () => {
  const directory = await stateFolder()
  const inner = new DirectoryStorage(await stateFolder())
  await using state = await openState(join(directory, 'task'))
  await fill(state, 0, 3000)
  let calls = 0
  const failing = (call: 'get' | 'put', after: number): SnapshotStorage => {
    calls = 0
    const check = (name: string): void => {
      if (name === call && ++calls > after) throw new Error('the network is down')
    }
    return {
      put: async (name, content) => (check('put'), inner.put(name, content)),
      get: async (name) => (check('get'), inner.get(name)),
      list: (name) => inner.list(name),
      delete: (names) => inner.delete(names),
    }
  }
  await save(failing('put', 2), state)
  expect(await inner.list('app/task/manifests')).toEqual([])
  await save(inner, state)
  const path = join(directory, 'copy')
  await snapshotsIn(failing('get', 3)).restore(path, () => true)
  expect(existsSync(path)).toBe(false)
  await using copy = await openState(path, (wanted) => snapshotsIn(inner).restore(wanted, () => true))
  expect(await contentOf(copy)).toEqual([3000, 3000, 2999])
})

it('old snapshots are deleted with the objects that only they have', async () => {
  const directory = await stateFolder()
  const storage = new DirectoryStorage(await stateFolder())
  const path = join(directory, 'task')
  for (let round = 1; round <= 4; round++) {
    // Start a new database, so that the snapshots share no SSTables.
    await rm(path, { recursive: true, force: true })
    await using state = await openState(path)
    await fill(state, 0, 1000 * round)
    await save(storage, state)
  }
  expect(await storage.list('app/task/manifests')).toHaveLength(2)
  await using copy = await openState(join(directory, 'copy'), (wanted) =>
    snapshotsIn(storage).restore(wanted, () => true),
  )
  expect(await contentOf(copy)).toEqual([4000, 4000, 3999])
  const tables = (await readdir(join(directory, 'copy'))).filter((name) => name.endsWith('.ldb'))
  expect((await storage.list('app/task/files')).length).toBeLessThan(2 * tables.length + 6)
})

it('a purge deletes the file that a crash has left in the middle of an upload', async () => {
  const directory = await stateFolder()
  const storage = new DirectoryStorage(directory)
  const rename = vi.spyOn(fs, 'rename').mockResolvedValue()
  syncBuiltinESMExports()
  try {
    for (const name of ['files/hash', 'manifests/1.json']) await storage.put(`app/task/${name}`, Buffer.from('erased'))
  } finally {
    rename.mockRestore()
    syncBuiltinESMExports()
  }
  const snapshots = snapshotsIn(storage)
  await snapshots.begin('purge')
  expect(snapshots.purgeId).toBe('purge')
  const files = (await readdir(directory, { recursive: true, withFileTypes: true })).filter((entry) => entry.isFile())
  expect(files.map(({ name }) => name)).toEqual([expect.stringContaining('1.json')])
})

it('the snapshots of other tasks are deleted, but not those of the named ones or of other applications', async () => {
  const storage = new DirectoryStorage(await stateFolder())
  const names = ['app/old-0/files/a', 'app/old-0/manifests/1.json', 'app/in-0/files/a', 'app-2/old-0/files/a', 'app/x']
  for (const name of names) await storage.put(name, Buffer.of(1))
  await deleteOtherSnapshots(storage, 'app', ['in-0'])
  const exists = await Promise.all(names.map(async (name) => (await storage.get(name)) !== null))
  expect(exists).toEqual([false, false, true, true, true])
})

it('a worker that lacks changes makes no snapshot', async () => {
  const storage = new DirectoryStorage(await stateFolder())
  await using state = await openState(join(await stateFolder(), 'task'))
  const snapshots = snapshotsIn(storage)
  await snapshots.take(state, async () => false)
  await snapshots.close()
  expect(await storage.list('app/task/manifests')).toEqual([])
})

it('queries wait while the state is copied', async () => {
  const directory = await stateFolder()
  await using state = await openState(join(directory, 'task'))
  await fill(state, 0, 1000)
  const copying = state.checkpoint(join(directory, 'copy'))
  const reads = Promise.all([state.entries('values', { limit: 2000 }), state.sizes(['values'])])
  await copying
  const [entries, [bytes = 0]] = await reads
  expect(entries).toHaveLength(1000)
  expect(bytes).toBeGreaterThan(500_000)
})

it("a new worker uses the newest snapshot, even if an earlier worker's clock was a day ahead", async () => {
  const storage = new DirectoryStorage(await stateFolder())
  await using state = await openState(join(await stateFolder(), 'task'))
  const save = async (count: number): Promise<void> => {
    const value = Buffer.from(String(count))
    await state.write([{ store: 'values', key: Buffer.from('count'), value, timestamp: 0 }], {
      changelogs: { values: count },
    })
    const snapshots = snapshotsIn(storage)
    await snapshots.take(state, complete)
    await snapshots.uploaded
  }
  const now = Date.now
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + 86_400_000)
  await save(1)
  await save(2)
  clock.mockRestore()
  await save(3)

  const path = join(await stateFolder(), 'task')
  await snapshotsIn(storage).restore(path, () => true)
  await using restored = await openState(path)
  expect(Buffer.from(restored.get('values', Buffer.from('count'))?.value ?? '').toString()).toBe('3')
  const next = snapshotsIn(storage)
  await next.begin()
  await expect.poll(() => next.isDue).toBe(true)
})

it('a file that gets the name of an earlier one is uploaded with its own content', async () => {
  const storage = new DirectoryStorage(await stateFolder())
  const snapshots = snapshotsIn(storage)
  await using state = await openState(join(await stateFolder(), 'task'))
  const checkpoint = state.checkpoint.bind(state)
  for (const content of ['first', 'later']) {
    state.checkpoint = (copy) => checkpoint(copy).then(() => writeFile(join(copy, '999999.ldb'), content))
    await snapshots.take(state, complete)
    await snapshots.uploaded
  }
  const restored = join(await stateFolder(), 'task')
  await snapshots.restore(restored, () => true)
  expect(await readFile(join(restored, '999999.ldb'), 'utf8')).toBe('later')
})
