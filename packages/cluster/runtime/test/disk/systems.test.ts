import { readFileSync, writeFileSync } from 'node:fs'
import { describe, expect, onTestFinished, test } from 'vitest'
import type { Done, File } from '@millrace/base'
import { type FileCalls, NodeDisk, type System, SYSTEMS } from '../../src/index.ts'
import { awaitCall, diskContract, untilReal } from '../contract/index.ts'
import { holdTo, temporaryDirectory } from '../contracts.ts'
import { PlayedSystem } from './played-system.ts'

const env = { until: untilReal, end: async () => {} }

function machine(system: System, changes: (calls: FileCalls) => Partial<FileCalls> = () => ({})) {
  const directory = temporaryDirectory()
  onTestFinished(directory.remove)
  const { calls, durable } = new PlayedSystem(system.name)
  return { disk: new NodeDisk({ ...calls, ...changes(calls) }, system), durable, root: directory.path }
}

function failing(code: string): (fd: number, done: (error: Error) => void) => void {
  return (_, done) => void setImmediate(done, Object.assign(new Error('failed'), { code }))
}

function write(file: File, text: string): Promise<void> {
  return awaitCall<void>(env, (done) => file.writeAt(0, [Buffer.from(text)], done))
}

describe.each(Object.values(SYSTEMS))('NodeDisk with the calls of $name', (system) => {
  holdTo(
    'a disk',
    diskContract(async () => ({ ...env, ...machine(system) })),
  )

  test('completes a durable write or a sync only once the data would survive a power loss', async () => {
    const { disk, durable, root } = machine(system)
    await write(disk.openBlocking(`${root}/journal`, 'overwrite'), 'record')
    writeFileSync(`${root}/left`, 'by a killed process')
    const left = await awaitCall<File>(env, (done) => disk.open(`${root}/left`, 'read', done))
    await awaitCall<void>(env, (done) => left.sync(done))
    await awaitCall<void>(env, (done) => disk.syncDir(root, done))
    expect([...durable.values()]).toEqual(['record', 'by a killed process', 'journal,left'])
  })

  test('reports a directory that cannot be synced because its disk fails', async () => {
    const { disk, root } = machine(system, () => ({ fsync: failing('EIO') }))
    await expect(awaitCall<void>(env, (done) => disk.syncDir(root, done))).rejects.toMatchObject({ code: 'EIO' })
  })
})

test.each([SYSTEMS.macos, SYSTEMS.windows])(
  'a durable write on $name fails if its sync fails, and so do later writes',
  async (system) => {
    let fails = true
    const { disk, root } = machine(system, (calls) => ({
      fdatasync: (fd, done) => (fails ? failing('EIO') : calls.fdatasync)(fd, done),
    }))
    const file = disk.openBlocking(`${root}/journal`, 'overwrite')
    await expect(write(file, 'first')).rejects.toMatchObject({ code: 'EIO' })
    fails = false
    await expect(write(file, 'second')).rejects.toMatchObject({ code: 'EIO' })
  },
)

test('a durable write on Linux is one call', async () => {
  const { disk, root } = machine(SYSTEMS.linux, () => ({ fdatasync: failing('EIO') }))
  await expect(write(disk.openBlocking(`${root}/journal`, 'overwrite'), 'record')).resolves.toBeUndefined()
})

describe('NodeDisk on Windows', () => {
  test('keeps working if the file system cannot sync directories', async () => {
    const { disk, root } = machine(SYSTEMS.windows, () => ({ fsync: failing('EPERM') }))
    await expect(awaitCall<void>(env, (done) => disk.syncDir(root, done))).resolves.toBeUndefined()
  })

  test('reads a read-only file, and does not claim to have synced it', async () => {
    const { disk, root } = machine(SYSTEMS.windows, (calls) => ({
      openSync(path, flags, mode) {
        if (flags !== 0) throw Object.assign(new Error('read-only'), { code: 'EPERM' })
        return calls.openSync(path, flags, mode)
      },
    }))
    writeFileSync(`${root}/a`, 'text')
    const file = disk.openBlocking(`${root}/a`, 'read')
    expect(file.readBlocking(0, new Uint8Array(9))).toBe(4)
    await expect(awaitCall<void>(env, (done) => file.sync(done))).rejects.toMatchObject({ code: 'EACCES' })
  })

  test('replaces a file as soon as it is closed', async () => {
    const { disk, root } = machine(SYSTEMS.windows)
    writeFileSync(`${root}/a.tmp`, 'new')
    const old = disk.openBlocking(`${root}/a`, 'create')
    await awaitCall(env, (done: Done<void>) => {
      disk.rename(`${root}/a.tmp`, `${root}/a`, done)
      old.close(() => undefined)
    })
    expect(readFileSync(`${root}/a`, 'utf8')).toBe('new')
  })
})
