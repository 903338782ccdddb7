import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test } from 'vitest'
import { type File, MAX_BLOCKING_BYTES } from '@millrace/base'
import { ask, type FileCalls, NodeDisk, untilReal } from '../src/index.ts'
import { temporaryFolder } from './contracts.ts'

const BLOCK = 4096
const { O_DIRECT, O_DSYNC } = fs.constants
const host = { until: untilReal, end: async () => {} }

let folder: ReturnType<typeof temporaryFolder>
let path: string

beforeEach(() => {
  folder = temporaryFolder()
  path = join(folder.path, 'journal')
  fs.writeFileSync(path, Buffer.alloc(2 * MAX_BLOCKING_BYTES))
})

afterEach(() => folder.remove())

function hasDirectWrites(): boolean {
  if (process.platform !== 'linux') return false
  const own = temporaryFolder()
  try {
    fs.closeSync(fs.openSync(join(own.path, 'a'), fs.constants.O_CREAT | fs.constants.O_WRONLY | O_DIRECT))
    return true
  } catch {
    return false
  } finally {
    own.remove()
  }
}

function open(calls: Partial<FileCalls> = {}, name = path): Promise<File> {
  return ask<File>(host, (done) => new NodeDisk({ ...fs, ...calls }).open(name, 'overwrite', done))
}

/** Fills the first blocks with a value, and tells which way the write took. */
async function write(file: File, value: number, bytes = 2 * BLOCK): Promise<'loop' | 'pool'> {
  const parts = [Buffer.alloc(bytes, value)]
  return (await ask<number | null>(host, (done) => file.writeBlocking?.(0, parts, done))) === null ? 'pool' : 'loop'
}

const close = (file: File): Promise<void> => ask<void>(host, (done) => file.close(done))
const values = (name = path, bytes = 2 * BLOCK): number[] => [...new Set(fs.readFileSync(name).subarray(0, bytes))]

/** A system call that fails with these codes, one after the other, and then works. */
function failing<Call extends (...args: never[]) => unknown>(call: Call, ...codes: string[]): Call {
  return ((...args: Parameters<Call>) => {
    const code = codes.shift()
    if (code === undefined) return call(...args)
    throw Object.assign(new Error('failed'), { code })
  }) as Call
}

describe.skipIf(!hasDirectWrites())('a blocking write to the disk of the machine', () => {
  // No power cut in a test shows a missing O_DSYNC: its disks have no cache of their own that could be lost.
  test('goes past the page cache and waits until the disk has stored it', async () => {
    const flags: number[] = []
    const writeSync = ((...args: Parameters<typeof fs.writeSync>) => {
      const info = fs.readFileSync(`/proc/self/fdinfo/${args[0]}`, 'utf8')
      flags.push(Number.parseInt(/^flags:\s*(\d+)/m.exec(info)?.[1] ?? '', 8) & (O_DIRECT | O_DSYNC))
      return fs.writeSync(...args)
    }) as typeof fs.writeSync
    expect(await write(await open({ writeSync }), 1)).toBe('loop')
    expect([flags, values()]).toEqual([[O_DIRECT | O_DSYNC], [1]])
  })

  test('is left to the thread pool if it is larger than the buffer', async () => {
    const file = await open()
    expect(await write(file, 1, MAX_BLOCKING_BYTES)).toBe('loop')
    expect(values(path, MAX_BLOCKING_BYTES)).toEqual([1])
    expect(await write(file, 2, MAX_BLOCKING_BYTES + BLOCK)).toBe('pool')
    expect(values(path, MAX_BLOCKING_BYTES + BLOCK)).toEqual([2])
  })

  test('keeps its own bytes when other files are written in the same turn', async () => {
    const names = [1, 2, 3].map((number) => join(folder.path, String(number)))
    for (const name of names) fs.writeFileSync(name, Buffer.alloc(2 * BLOCK))
    const files = await Promise.all(names.map((name) => open({}, name)))
    expect(await Promise.all(files.map((file, at) => write(file, at + 1)))).toEqual(['loop', 'loop', 'loop'])
    expect(names.map((name) => values(name))).toEqual([[1], [2], [3]])
  })

  test.each([
    ['the file system has no direct writes', () => ({ openSync: failing(fs.openSync, 'EINVAL') })],
    ['the disk has larger blocks', () => ({ writeSync: failing(fs.writeSync, 'EINVAL') })],
  ])('is left to the thread pool for good if %s', async (_, calls) => {
    const file = await open(calls())
    expect([await write(file, 1), values()]).toEqual(['pool', [1]])
    expect([await write(file, 2), values()]).toEqual(['pool', [2]])
  })

  test('is left to the thread pool while descriptors are missing', async () => {
    const file = await open({ openSync: failing(fs.openSync, 'EMFILE') })
    expect([await write(file, 1), values()]).toEqual(['pool', [1]])
    expect([await write(file, 2), values()]).toEqual(['loop', [2]])
  })

  test('is repeated completely on the thread pool if it was short', async () => {
    const writeSync = ((fd: number, bytes: Uint8Array) => fs.writeSync(fd, bytes, 0, BLOCK, 0)) as typeof fs.writeSync
    expect([await write(await open({ writeSync }), 1), values()]).toEqual(['pool', [1]])
  })

  test('never goes to another file that has taken the name', async () => {
    const file = await open()
    fs.renameSync(path, `${path}.moved`)
    fs.writeFileSync(path, Buffer.alloc(2 * BLOCK, 9))
    await write(file, 1)
    expect([values(`${path}.moved`), values()]).toEqual([[1], [9]])
  })

  test('can be repeated after a full disk', async () => {
    const file = await open({ writeSync: failing(fs.writeSync, 'ENOSPC') })
    await expect(write(file, 1)).rejects.toMatchObject({ code: 'ENOSPC' })
    expect([await write(file, 2), values()]).toEqual(['loop', [2]])
  })

  test('ends all writes of either way when it fails otherwise', async () => {
    const file = await open({ writeSync: failing(fs.writeSync, 'EIO') })
    await expect(write(file, 1)).rejects.toMatchObject({ code: 'EIO' })
    await expect(write(file, 2)).rejects.toMatchObject({ code: 'EIO' })
    await expect(ask<void>(host, (done) => file.writeAt(0, [Buffer.of(3)], done))).rejects.toMatchObject({
      code: 'EIO',
    })
    expect(values()).toEqual([0])
  })

  test('needs one more descriptor, which is closed with the file', async () => {
    const held = (): number =>
      fs.readdirSync('/proc/self/fd').filter((fd) => {
        const link = `/proc/self/fd/${fd}`
        return fs.existsSync(link) && fs.readlinkSync(link) === fs.realpathSync(path)
      }).length
    const file = await open()
    for (const value of [1, 2, 3]) await write(file, value)
    expect(held()).toBe(2)
    await close(file)
    expect(held()).toBe(0)
  })

  test('is left to the thread pool in a process without aligned memory', () => {
    const program = join(import.meta.dirname, 'programs', 'write-without-memory.ts')
    const { stdout } = spawnSync(process.execPath, [program, path], { encoding: 'utf8' })
    expect([JSON.parse(stdout), values()]).toEqual([{ error: null, blockedUs: null }, [1]])
  })
})
