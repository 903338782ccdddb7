import fs from 'node:fs'
import { join, relative } from 'node:path'
import { pathToFileURL } from 'node:url'
import { IoError, type ObjectDone, type ObjectStore } from '@millrace/base'
import { afterEach, beforeEach, expect, test, vi } from 'vitest'
import { openObjectStore } from '../../src/index.ts'
import { untilReal } from '../contract/index.ts'
import { Renamer } from '../../src/disk/renamer.ts'
import { temporaryDirectory } from '../contracts.ts'
import { called, outcome, repeated } from './calls.ts'

const BYTES = Buffer.from('a')
let directory: ReturnType<typeof temporaryDirectory>
let root: string
let store: ObjectStore

beforeEach(() => {
  directory = temporaryDirectory()
  root = join(directory.path, 'my store')
  fs.mkdirSync(root)
  store = openObjectStore(pathToFileURL(root).href)
})
afterEach(() => {
  vi.restoreAllMocks()
  directory.remove()
})

const put = (key: string): Promise<string> => outcome((done) => store.put(key, BYTES, done))
const get = (key: string): Promise<string> => outcome((done) => store.get(key, null, done))
const remove = (key: string): Promise<string> => outcome((done) => store.remove(key, done))

test('a write syncs its file before it is visible, and then every directory', async () => {
  const synced: string[] = []
  const note = (what: string): void => void synced.push(`${what} ${fs.existsSync(join(root, 'a/b/c'))}`)
  const { open } = fs.promises
  vi.spyOn(fs.promises, 'open').mockImplementation(async (...args) =>
    Object.assign(await open(...args), { sync: async () => note('file') }),
  )
  vi.spyOn(Renamer.prototype, 'sync').mockImplementation((path, done) => done(null, note(relative(root, path))))
  await put('a/b/c')
  expect(synced).toEqual(['file false', `${join('a', 'b')} true`, 'a true', ' true'])
})

test.for(['nothing', 'a mount point'])('every call fails with EOTHER after an unmount leaves %s', async (left) => {
  await put('a/b')
  fs.renameSync(root, `${root}.away`)
  if (left !== 'nothing') fs.mkdirSync(root)
  const listed = outcome((done) => store.list({ prefix: 'a/' }, done))
  expect(new Set(await Promise.all([put('a/c'), get('a/b'), remove('a/b'), listed]))).toEqual(new Set(['EOTHER']))
  if (left !== 'nothing') fs.rmdirSync(root)
  expect(fs.existsSync(root)).toBe(false)
  fs.renameSync(`${root}.away`, root)
  expect(await get('a/b')).toBe('ok')
})

test('an I/O error of the file system is not reported as a damaged object', async () => {
  vi.spyOn(fs.promises, 'open').mockRejectedValue(Object.assign(new Error('timed out'), { code: 'EIO' }))
  expect(await get('a')).toBe('EAGAIN')
})

test('a directory that never existed is not created', async () => {
  fs.rmdirSync(root)
  expect([await put('a'), await get('a'), fs.existsSync(root)]).toEqual(['EOTHER', 'EOTHER', false])
})

test('a write succeeds even if a concurrent delete removes its empty directory, and no directory is left behind', async () => {
  const { open } = fs.promises
  vi.spyOn(fs.promises, 'open').mockImplementationOnce((...args) => remove('a/b/other').then(() => open(...args)))
  expect([await put('a/b/c'), await get('a/b/c'), await remove('a/b/c')]).toEqual(['ok', 'ok', 'ok'])
  expect(fs.readdirSync(root)).toEqual(['.millrace'])
})

test.for([
  [{ prefix: 'a/' }, { objects: [{ key: 'a/old' }] }],
  [{ prefix: '', delimited: true }, { commonPrefixes: ['a/'] }],
] as const)('a folder does not seem empty to %o while one object replaces another', async ([query, page]) => {
  await put('a/old')
  const { stat } = fs.promises
  vi.spyOn(fs.promises, 'stat').mockImplementation(async (path) => {
    if (path === join(root, 'a/old')) await put('a/new').then(() => remove('a/old'))
    return stat(path)
  })
  expect(await called((done) => store.list(query, done))).toMatchObject(page)
})

test('only an old upload is aborted, and it cannot succeed after that', async () => {
  const waiting: ObjectDone<null>[] = []
  const uploaded = outcome((done) =>
    store.upload(
      'a/b',
      repeated(BYTES, 1, (end) => waiting.push(end)),
      done,
    ),
  )
  await untilReal(() => waiting.length > 0, 'the first piece')
  await called((done) => store.abortUploads('', 3_600_000, done))
  expect(fs.readdirSync(join(root, 'a'))).toHaveLength(1)
  // Aborting all uploads must work even from a broker whose clock is behind.
  vi.spyOn(Date, 'now').mockReturnValue(Date.now() - 60_000)
  await called((done) => store.abortUploads('', 0, done))
  waiting[0]?.(null, null)
  expect([await uploaded, fs.readdirSync(root)]).toEqual(['EOTHER', ['.millrace']])
})

test('a hung file system blocks at most two threads, however many calls are cancelled', async () => {
  const { promise, resolve } = Promise.withResolvers<fs.Stats>()
  const stat = vi.spyOn(fs.promises, 'stat').mockReturnValue(promise)
  for (let round = 0; round < 20; round++) {
    const call = store.get('a', null, () => expect.unreachable())
    await new Promise(setImmediate)
    call.cancel()
  }
  expect(stat).toHaveBeenCalledTimes(2)
  stat.mockRestore()
  fs.mkdirSync(join(root, '.millrace'))
  resolve(fs.statSync(root))
  expect(await put('a')).toBe('ok')
})

test.for(['../a', 'a//b', '/a', 'a\\..\\b', 'C:a', ''])('the key "%s" is refused', async (key) => {
  await expect(called((done) => store.put(key, BYTES, done))).rejects.toThrow('not a valid object key')
})

test('a failed sync of a directory is not reported as a damaged object', async () => {
  vi.spyOn(fs, 'fsync').mockImplementation((_, done) => done(Object.assign(new Error('timed out'), { code: 'EIO' })))
  expect([await put('a'), await remove('a')]).toEqual(['EAGAIN', 'EAGAIN'])
})

test("an error from the upload source is passed on unchanged, even if its path starts like the store's", async () => {
  const error = new IoError('ENOENT', join(`${root}-logs`, 'segment'), 'no such file')
  await expect(called((done) => store.upload('a', (supply) => supply(error, null), done))).rejects.toBe(error)
})
