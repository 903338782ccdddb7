import { readdir, readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { PROCESS } from '../../src/run/process-world.ts'
import { State } from '../../src/run/state/state.ts'
import type { Database, DatabaseChange, Disk, KeyRange } from '../../src/run/world.ts'
import { LOG } from './application.ts'
import { MemoryDisk } from './memory-disk.ts'
import { stateFolder } from './workers.ts'

interface Subject {
  readonly name: string
  readonly disk: Disk
  /** Loses some of the unsynced writes of a closed database. */
  readonly lose: (directory: string, isLost: (write: number) => boolean) => Promise<void> | void
}

const memory = new MemoryDisk('memory')
const SUBJECTS: readonly Subject[] = [
  { name: 'LevelDB', disk: PROCESS.disk, lose: removeLogRecords },
  { name: 'the double', disk: memory.mount({ wait: async () => {} }), lose: (_, isLost) => memory.powerCut(isLost) },
]

async function findLog(directory: string): Promise<string> {
  return join(directory, (await readdir(directory)).find((name) => name.endsWith('.log')) ?? '')
}

/**
 * Simulates lost writes by removing records from LevelDB's write-ahead log. Each record holds one write, after a header
 * with a checksum, a length and a type. The log must fit in one block.
 */
async function removeLogRecords(directory: string, isLost: (write: number) => boolean): Promise<void> {
  const path = await findLog(directory)
  const log = await readFile(path)
  const records: Buffer[] = []
  for (let at = 0; at < log.length;) records.push(log.subarray(at, (at += 7 + log.readUInt16LE(at + 4))))
  await writeFile(path, Buffer.concat(records.filter((_, write) => !isLost(write))))
}

const bytes = (...values: number[]): Buffer => Buffer.from(values)
const put = (key: number): DatabaseChange => [bytes(key), bytes(key)]

async function readKeys(database: Database, range: Partial<KeyRange> = {}): Promise<number[]> {
  return (await database.entries({ limit: 100, ...range })).flatMap(([key]) => [...key])
}

describe.each(SUBJECTS)('$name', ({ disk, lose }) => {
  const newPath = async (): Promise<string> => join(await stateFolder(), 'task')
  const open = async (path: string): Promise<Database> => {
    const database = await disk.openDatabase(path)
    onTestFinished(() => database.close())
    return database
  }

  it('applies the changes of a write in order, and keeps empty values', async () => {
    const database = await open(await newPath())
    await database.write([put(1), [bytes(1), null], [bytes(2), null], put(2), [bytes(3), bytes()]])
    expect([1, 2, 3].map((key) => database.get(bytes(key)))).toEqual([undefined, bytes(2), bytes()])
  })

  it('scans ranges in byte order', async () => {
    const database = await open(await newPath())
    await database.write([255, 10, 128, 0].map(put))
    expect(await readKeys(database)).toEqual([0, 10, 128, 255])
    expect(await readKeys(database, { gt: bytes(0), lte: bytes(128) })).toEqual([10, 128])
    expect(await readKeys(database, { gte: bytes(10), limit: 1 })).toEqual([10])
    expect(await readKeys(database, { lt: bytes(255), reverse: true, limit: 2 })).toEqual([128, 10])
  })

  it('locks a database until it is closed', async () => {
    const path = await newPath()
    const database = await open(path)
    await expect(open(path)).rejects.toMatchObject({ code: 'LEVEL_LOCKED' })
    await database.close()
    await expect(database.write([put(1)])).rejects.toMatchObject({ code: 'LEVEL_DATABASE_NOT_OPEN' })
    expect([database.isOpen, (await open(path)).isOpen]).toEqual([false, true])
  })

  it('opens the files of a copy in another directory', async () => {
    const [path, copy, part, target] = [await newPath(), await newPath(), await newPath(), await newPath()]
    const database = await open(path)
    await database.write([put(200)])
    await database.close()
    await disk.copyDatabase(path, copy)
    await disk.remove(path)
    await disk.mkdir(part)
    for (const name of await disk.list(copy))
      await disk.writeFile(join(part, name), await disk.readFile(join(copy, name)))
    await disk.rename(part, target)
    expect([path, part, target].map((location) => disk.hasDatabase(location))).toEqual([false, false, true])
    expect(await readKeys(await open(target))).toEqual([200])
  })

  it('can lose any write since the database was opened, without an error', async () => {
    const path = await newPath()
    for (const keys of [[1], [2, 3]]) {
      const database = await open(path)
      for (const key of keys) await database.write([put(key)])
      await database.close()
    }
    await lose(path, (write) => write === 0)
    expect(await readKeys(await open(path))).toEqual([1, 3])
  })

  it.each(['111', '110', '100', '000', '011', '001', '010', '101'])(
    'keeps a state only if the writes that have survived (%s) have no gap',
    async (survivors) => {
      const [path, warn] = [await newPath(), vi.fn<() => void>()]
      const deps = { world: { ...PROCESS, disk }, log: { ...LOG, warn } }
      await using first = await State.open(deps, path)
      for (const offset of [1, 2, 3]) await first.write([], { changelogs: { counts: offset } })
      await first.close()
      await lose(path, (write) => survivors[write] === '0')
      await using second = await State.open(deps, path)
      const expected = survivors.includes('01') ? [0, 1] : [survivors.lastIndexOf('1') + 1, 0]
      expect([second.changes, warn.mock.calls.length]).toEqual(expected)
    },
  )
})

it.each([0, 8, 10])('a state is rebuilt if page %i of the log of LevelDB was not written', async (page) => {
  const [path, deps] = [await stateFolder(), { world: PROCESS, log: LOG }]
  await using first = await State.open(deps, path)
  for (let offset = 1; offset <= 10; offset++) {
    const change = { store: 'counts', key: bytes(offset), value: Buffer.alloc(10_000, 1), timestamp: 0 }
    await first.write([change], { changelogs: { counts: offset } })
  }
  await first.close()
  const log = await findLog(path)
  await writeFile(log, (await readFile(log)).fill(0, page * 4096, (page + 1) * 4096))
  expect(await State.find(deps, path)).toBeNull()
})
