import { spawnSync } from 'node:child_process'
import fs from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { IoError, type Volume } from '@millrace/base'
import type { Disk, File } from '@millrace/base'
import { MemoryDisk, NodeDisk, SystemClock } from '../src/index.ts'
import { awaitCall, diskContract, untilReal } from './contract/index.ts'
import type { FileCalls } from '../src/index.ts'
import type { DiskEnv } from './contract/index.ts'
import { holdTo, temporaryDirectory } from './contracts.ts'

async function nodeEnv(): Promise<DiskEnv> {
  const directory = temporaryDirectory()
  return { disk: new NodeDisk(), root: directory.path, until: untilReal, end: async () => directory.remove() }
}

async function memoryEnv(): Promise<DiskEnv> {
  const disk = new MemoryDisk({ clock: new SystemClock() })
  return { disk, root: '', until: untilReal, end: async () => {} }
}

holdTo('the disk of the machine', diskContract(nodeEnv))
holdTo('the disk in memory', diskContract(memoryEnv))

const env = { until: untilReal, end: async () => {} }

function open(disk: Disk, path: string, how: 'create' | 'append' | 'read'): Promise<File> {
  return awaitCall<File>(env, (done) => disk.open(path, how, done))
}

describe('NodeDisk', () => {
  test('removes the bytes of an append that fails after a short write', () => {
    const directory = temporaryDirectory()
    const path = join(directory.path, 'limited')
    const program = join(import.meta.dirname, 'programs', 'fill-limited-file.ts')
    // `ulimit -f 8` allows 4,096 bytes, so only 96 bytes are left after four appends of 1,000 bytes.
    const shell = spawnSync('sh', ['-c', 'ulimit -f 8; exec "$0" "$1" "$2"', process.execPath, program, path])
    // Reaching the file size limit is reported as a full disk.
    const size = { code: 'ENOSPC', size: 4000, onDisk: 4000 }
    expect(JSON.parse(shell.stdout.toString())).toEqual({
      failures: [size, size],
      tail: '0101'.concat('ee'.repeat(10)),
    })
    directory.remove()
  })

  test('continues after a short write', async () => {
    const directory = temporaryDirectory()
    let calls = 0
    const writevSync: typeof fs.writevSync = (fd, parts, position) => {
      calls++
      const one = Buffer.concat(parts as Uint8Array[]).subarray(0, 3)
      return fs.writeSync(fd, one, 0, one.length, position)
    }
    const file = await open(new NodeDisk({ ...fs, writevSync }), join(directory.path, 'a'), 'create')
    file.appendBlocking([Buffer.from('01'), Buffer.from('2345'), Buffer.from('6789')])
    expect(calls).toBe(4)
    expect(fs.readFileSync(join(directory.path, 'a'), 'utf8')).toBe('0123456789')
    directory.remove()
  })

  test.skipIf(process.platform !== 'linux')(
    'finds the mount point of a path, even if the path does not exist',
    async () => {
      const disk = new NodeDisk()
      const mountPoint = (path: string): Promise<string> =>
        awaitCall<string>(env, (done) => disk.mountPoint(path, done))
      expect(
        await Promise.all(['/', '/proc', '/proc/self', '/proc/none/there', '/none/there'].map(mountPoint)),
      ).toEqual(['/', '/proc', '/proc', '/proc', '/'])
    },
  )

  test('reports the size of a file that another program has shortened', async () => {
    const directory = temporaryDirectory()
    const file = await open(new NodeDisk(), join(directory.path, 'a'), 'create')
    file.appendBlocking([Buffer.from('abc')])
    fs.truncateSync(file.path, 1)
    expect([file.size, file.sizeBlocking?.()]).toEqual([3, 1])
    directory.remove()
  })

  test('refuses more writes if it cannot undo a failed append', async () => {
    const directory = temporaryDirectory()
    const failing = (): never => {
      throw Object.assign(new Error('input/output error'), { code: 'EIO' })
    }
    const calls = { ...fs, writevSync: failing, ftruncateSync: failing }
    const file = await open(new NodeDisk(calls), join(directory.path, 'a'), 'create')
    expect(() => file.appendBlocking([Buffer.from('x')])).toThrow(IoError)
    calls.writevSync = fs.writevSync as unknown as typeof failing
    expect(() => file.appendBlocking([Buffer.from('x')])).toThrow(IoError)
    expect(file.size).toBe(0)
    directory.remove()
  })

  test('continues after a short durable write', async () => {
    const directory = temporaryDirectory()
    let calls = 0
    const writev = ((fd: number, parts: Uint8Array[], at: number, done: (...answer: unknown[]) => void) => {
      calls++
      const one = Buffer.concat(parts).subarray(0, 3)
      fs.write(fd, one, 0, one.length, at, done)
    }) as unknown as typeof fs.writev
    const disk = new NodeDisk({ ...fs, writev })
    const file = await awaitCall<File>(env, (done) => disk.open(join(directory.path, 'a'), 'overwrite', done))
    await awaitCall<void>(env, (done) =>
      file.writeAt(0, [Buffer.from('01'), Buffer.from('2345'), Buffer.from('6789')], done),
    )
    expect([calls, file.size]).toEqual([4, 10])
    expect(fs.readFileSync(join(directory.path, 'a'), 'utf8')).toBe('0123456789')
    directory.remove()
  })

  test('refuses more writes after a failed durable write, unless the disk was full', async () => {
    const directory = temporaryDirectory()
    let code: string | null = 'ENOSPC'
    const writev = ((fd: number, parts: Uint8Array[], at: number, done: (...answer: unknown[]) => void) => {
      if (code === null) fs.writev(fd, parts, at, done)
      else setImmediate(done, Object.assign(new Error('failed'), { code }), 0)
    }) as unknown as typeof fs.writev
    const disk = new NodeDisk({ ...fs, writev })
    const file = await awaitCall<File>(env, (done) => disk.open(join(directory.path, 'a'), 'overwrite', done))
    const write = (): Promise<void> => awaitCall<void>(env, (done) => file.writeAt(0, [Buffer.from('x')], done))
    await expect(write()).rejects.toMatchObject({ code: 'ENOSPC' })
    code = null
    await write()
    code = 'EIO'
    await expect(write()).rejects.toMatchObject({ code: 'EIO' })
    code = null
    await expect(write()).rejects.toMatchObject({ code: 'EIO' })
    await awaitCall<void>(env, (done) => file.close(done))
    directory.remove()
  })

  test('fails every sync after a failed one, although the kernel would report success', async () => {
    const directory = temporaryDirectory()
    let fails = true
    const fdatasync: FileCalls['fdatasync'] = (fd, done) => {
      if (fails) setImmediate(done, Object.assign(new Error('no space left'), { code: 'ENOSPC' }))
      else fs.fdatasync(fd, done)
    }
    const file = await open(new NodeDisk({ ...fs, fdatasync }), join(directory.path, 'a'), 'create')
    file.appendBlocking([Buffer.from('x')])
    await expect(awaitCall<void>(env, (done) => file.sync(done))).rejects.toMatchObject({ code: 'ENOSPC' })
    fails = false
    await expect(awaitCall<void>(env, (done) => file.sync(done))).rejects.toMatchObject({ code: 'ENOSPC' })
    expect(() => file.appendBlocking([Buffer.from('y')])).toThrow(IoError)
    await awaitCall<void>(env, (done) => file.close(done))
    directory.remove()
  })
})

describe('MemoryDisk', () => {
  test('fails appends past its quota with ENOSPC until a file is deleted', async () => {
    const disk = new MemoryDisk({ clock: new SystemClock(), quotaBytes: 1000 })
    const first = await open(disk, 'first', 'create')
    const second = await open(disk, 'second', 'create')
    first.appendBlocking([new Uint8Array(600)])
    expect(() => second.appendBlocking([new Uint8Array(300), new Uint8Array(101)])).toThrow(
      expect.objectContaining({ code: 'ENOSPC' }),
    )
    expect(second.size).toBe(0)
    expect((await awaitCall<Volume>(env, (done) => disk.volume('', done))).freeBytes).toBe(400)
    await awaitCall<void>(env, (done) => disk.remove('first', done))
    second.appendBlocking([new Uint8Array(1000)])
    second.truncateBlocking(10)
    expect((await awaitCall<Volume>(env, (done) => disk.volume('', done))).freeBytes).toBe(990)
    const third = await awaitCall<File>(env, (done) => disk.open('third', 'overwrite', done))
    const writeAt = (at: number, size: number): Promise<void> =>
      awaitCall<void>(env, (done) => third.writeAt(at, [new Uint8Array(size)], done))
    await writeAt(0, 900)
    await writeAt(100, 800)
    await expect(writeAt(100, 900)).rejects.toMatchObject({ code: 'ENOSPC' })
    expect([third.size, (await awaitCall<Volume>(env, (done) => disk.volume('', done))).freeBytes]).toEqual([900, 90])
  })

  test('frees the space of a file that is replaced or emptied', async () => {
    const disk = new MemoryDisk({ clock: new SystemClock(), quotaBytes: 1000 })
    for (const name of ['a', 'b']) (await open(disk, name, 'create')).appendBlocking([new Uint8Array(400)])
    await awaitCall<void>(env, (done) => disk.rename('a', 'b', done))
    expect((await awaitCall<Volume>(env, (done) => disk.volume('', done))).freeBytes).toBe(600)
    await open(disk, 'b', 'create')
    expect((await awaitCall<Volume>(env, (done) => disk.volume('', done))).freeBytes).toBe(1000)
  })
})
