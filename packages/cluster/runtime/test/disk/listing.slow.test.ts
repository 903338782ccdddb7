import fs from 'node:fs'
import { join } from 'node:path'
import { promisify } from 'node:util'
import type { DirEntry, Done } from '@millrace/base'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { NodeDisk } from '../../src/index.ts'
import { temporaryDirectory } from '../contracts.ts'

const directory = temporaryDirectory()
const files = Array.from({ length: 4200 }, (_, at) => String(10_000 + at))
const list = promisify((done: Done<readonly DirEntry[]>) => new NodeDisk().list(directory.path, done))
const link = join(directory.path, '14150-link')

beforeAll(() => {
  for (const name of files) fs.writeFileSync(join(directory.path, name), name === '14199' ? 'abc' : '')
  fs.utimesSync(join(directory.path, '14199'), 1000, 2000)
  fs.mkdirSync(join(directory.path, 'directory'))
}, 120_000)
afterEach(() => {
  vi.restoreAllMocks()
  if (fs.lstatSync(link, { throwIfNoEntry: false }) !== undefined) fs.unlinkSync(link)
})
afterAll(() => directory.remove(), 120_000)

function expectAll(entries: readonly DirEntry[]): void {
  expect(entries.map(({ name }) => name)).toEqual([...files, 'directory'])
  expect(entries.slice(-2)).toMatchObject([
    { kind: 'file', size: 3, modifiedMs: 2_000_000 },
    { kind: 'directory', size: 0 },
  ])
}

describe('the listing of a large directory', () => {
  it('does not use the thread pool for each entry', async () => {
    const stat = vi.spyOn(fs, 'stat')
    expectAll(await list())
    expect(stat.mock.calls.length).toBe(0)
  })

  it.skipIf(process.platform === 'win32')('omits only the entry that is gone', async () => {
    fs.symlinkSync('nothing', link)
    const entries = await list()
    expect(entries).toHaveLength(files.length + 1)
    expectAll(entries)
  })

  it.skipIf(process.platform === 'win32')('fails if an entry cannot be read', async () => {
    fs.symlinkSync(link, link)
    await expect(list()).rejects.toThrow('ELOOP')
  })
})
