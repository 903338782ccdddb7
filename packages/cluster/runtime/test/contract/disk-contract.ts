import assert from 'node:assert/strict'
import type { DirEntry, Disk, File, IoError, OpenMode, Volume } from '@millrace/base'
import { awaitCall, contractCases, withCode } from './contract-case.ts'
import type { ContractCase, ContractEnv } from './contract-case.ts'

/** The disk under test, and an empty directory on that disk. */
export interface DiskEnv extends ContractEnv {
  readonly disk: Disk
  readonly root: string
}

/** The tests that every implementation of {@link Disk} must pass. */
export function diskContract(make: () => Promise<DiskEnv>): ContractCase[] {
  return contractCases(make, {
    ...APPENDING,
    ...OVERWRITING,
    ...READING,
    ...BLOCKING,
    ...CLOSING,
    ...NAMES,
    ...DIRECTORIES,
  })
}

const APPENDING: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'an append writes all its parts in order and counts them': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('one'), bytes(''), bytes('two')])
    file.appendBlocking([])
    file.appendBlocking([bytes('three')])
    assert.equal(file.size, 11)
    assert.equal(await content(env, file), 'onetwothree')
  },
  'evicting pages leaves the content as it is, and the file open': async (env) => {
    const file = await open(env, 'a', 'create')
    const text = 'page'.repeat(4096)
    file.appendBlocking([bytes(text)])
    await awaitCall<void>(env, (done) => file.sync(done))
    file.evict?.(0, text.length)
    file.appendBlocking([bytes('more')])
    assert.equal(await content(env, file), `${text}more`)
  },
  'an append of more parts than one system call takes writes them all': async (env) => {
    const file = await open(env, 'a', 'create')
    const parts = Array.from({ length: 3000 }, (_, at) => bytes(String(at % 10)))
    file.appendBlocking(parts)
    assert.equal(file.size, 3000)
    assert.equal(await content(env, file), parts.map((part) => Buffer.from(part).toString()).join(''))
  },
  'appended bytes do not change when the caller writes into its buffer afterwards': async (env) => {
    const file = await open(env, 'a', 'create')
    const part = bytes('before')
    file.appendBlocking([part])
    part.fill(0)
    assert.equal(await content(env, file), 'before')
  },
  'large content is read correctly from any position': async (env) => {
    const file = await open(env, 'a', 'create')
    const whole = new Uint8Array(300_001).map((_, at) => (at * 31 + (at >> 8)) & 0xff)
    for (let from = 0; from < whole.length; from += 7919) file.appendBlocking([whole.subarray(from, from + 7919)])
    for (const at of [0, 1, 65_535, 65_536, 131_000, 299_990]) {
      const into = new Uint8Array(70_000)
      const count = await awaitCall<number>(env, (done) => file.read(at, into, done))
      assert.equal(count, Math.min(70_000, whole.length - at))
      assert.deepEqual(into.subarray(0, count), whole.subarray(at, at + count))
    }
  },
  'a file opened with append keeps its content and continues at the end': async (env) => {
    const first = await open(env, 'a', 'append')
    first.appendBlocking([bytes('old')])
    await awaitCall<void>(env, (done) => first.close(done))
    const second = await open(env, 'a', 'append')
    assert.equal(second.size, 3)
    second.appendBlocking([bytes('new')])
    assert.equal(await content(env, second), 'oldnew')
  },
  'a file opened with create is empty': async (env) => {
    await write(env, 'a', 'old')
    const file = await open(env, 'a', 'create')
    assert.equal(file.size, 0)
    assert.equal(await content(env, file), '')
  },
  'the next append after a truncation continues at the new end': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('0123456789')])
    file.truncateBlocking(4)
    assert.equal(file.size, 4)
    file.appendBlocking([bytes('x')])
    assert.equal(await content(env, file), '0123x')
  },
  'a file keeps the modification time that is set after its last write': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('x')])
    file.setModifiedMs(1_000_000)
    const [entry] = await awaitCall<readonly DirEntry[]>(env, (done) => env.disk.list(env.root, done))
    assert.equal(entry?.modifiedMs, 1_000_000)
  },
  'a truncation to a larger size adds zeros': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('abcdef')])
    file.truncateBlocking(2)
    file.truncateBlocking(5)
    assert.equal(await content(env, file), 'ab\0\0\0')
  },
  'a file that is open for reading rejects appends and truncations': async (env) => {
    await write(env, 'a', 'old')
    const file = await open(env, 'a', 'read')
    assert.throws(() => file.appendBlocking([bytes('x')]), withCode('EACCES'))
    assert.throws(() => file.truncateBlocking(0), withCode('EACCES'))
    assert.equal(await content(env, file), 'old')
  },
}

const OVERWRITING: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'a durable write overwrites bytes and can extend the file': async (env) => {
    const file = await open(env, 'a', 'overwrite')
    await writeAt(env, file, 0, [bytes('0123'), bytes(''), bytes('456789')])
    assert.equal(file.size, 10)
    await writeAt(env, file, 3, [bytes('ab'), bytes('c')])
    assert.equal(file.size, 10)
    await writeAt(env, file, 8, [bytes('xyz')])
    assert.equal(file.size, 11)
    assert.equal(await content(env, file), '012abc67xyz')
  },
  'a gap before a durable write is filled with zeros': async (env) => {
    const file = await open(env, 'a', 'overwrite')
    await writeAt(env, file, 2, [bytes('x')])
    assert.equal(await content(env, file), '\0\0x')
  },
  'a file opened with overwrite keeps its content, and other open files see the changes': async (env) => {
    await write(env, 'a', 'before')
    const reader = await open(env, 'a', 'read')
    const file = await open(env, 'a', 'overwrite')
    assert.equal(file.size, 6)
    await writeAt(env, file, 0, [bytes('af')])
    const into = new Uint8Array(6)
    await awaitCall<number>(env, (done) => reader.read(0, into, done))
    assert.equal(Buffer.from(into).toString(), 'affore')
  },
  'a durable write of more parts than one system call takes writes them all': async (env) => {
    const file = await open(env, 'a', 'overwrite')
    const parts = Array.from({ length: 3000 }, (_, at) => new Uint8Array(101).fill(at % 251))
    await writeAt(env, file, 0, [new Uint8Array(400_000).fill(0xee)])
    await writeAt(env, file, 1000, parts)
    const whole = Buffer.concat([new Uint8Array(1000).fill(0xee), ...parts, new Uint8Array(96_000).fill(0xee)])
    assert.equal(Buffer.compare(Buffer.from(await content(env, file), 'latin1'), whole), 0)
  },
  'durable writes need a file opened with overwrite, which allows no other writes': async (env) => {
    const file = await open(env, 'a', 'overwrite')
    assert.throws(() => file.appendBlocking([bytes('x')]), withCode('EACCES'))
    assert.throws(() => file.truncateBlocking(0), withCode('EACCES'))
    for (const how of ['read', 'append', 'create'] as const) {
      const other = await open(env, 'a', how)
      await assert.rejects(() => writeAt(env, other, 0, [bytes('x')]), withCode('EACCES'))
    }
    await awaitCall<void>(env, (done) => file.close(done))
    await assert.rejects(() => writeAt(env, file, 0, [bytes('x')]), withCode('ECLOSED'))
  },
  'a close waits for an earlier durable write': async (env) => {
    const file = await open(env, 'a', 'overwrite')
    const order: string[] = []
    file.writeAt(0, [new Uint8Array(100_000)], (error) => void order.push(error === null ? 'written' : error.code))
    file.close(() => void order.push('closed'))
    await env.until(() => order.length === 2, 'both answers')
    assert.deepEqual(order, ['written', 'closed'])
  },
}

const READING: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'a read past the end returns the bytes up to the end': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('0123456789')])
    const into = new Uint8Array(8).fill(0xee)
    assert.equal(await awaitCall<number>(env, (done) => file.read(7, into, done)), 3)
    assert.deepEqual([...into], [0x37, 0x38, 0x39, 0xee, 0xee, 0xee, 0xee, 0xee])
    assert.equal(await awaitCall<number>(env, (done) => file.read(10, into, done)), 0)
    assert.equal(await awaitCall<number>(env, (done) => file.read(99, into, done)), 0)
  },
  'a read into an empty buffer returns 0': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('abc')])
    assert.equal(await awaitCall<number>(env, (done) => file.read(0, new Uint8Array(0), done)), 0)
  },
  'concurrent reads return the right bytes': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('0123456789')])
    const results = await Promise.all(
      [0, 3, 6].map(async (at) => {
        const into = new Uint8Array(3)
        await awaitCall<number>(env, (done) => file.read(at, into, done))
        return Buffer.from(into).toString()
      }),
    )
    assert.deepEqual(results, ['012', '345', '678'])
  },
  'an append is visible to other open files of the same path': async (env) => {
    const appender = await open(env, 'a', 'create')
    const reader = await open(env, 'a', 'read')
    appender.appendBlocking([bytes('fresh')])
    const into = new Uint8Array(5)
    assert.equal(await awaitCall<number>(env, (done) => reader.read(0, into, done)), 5)
    assert.equal(Buffer.from(into).toString(), 'fresh')
  },
  'a sync succeeds, also for an empty file and one opened for reading': async (env) => {
    const file = await open(env, 'a', 'create')
    await awaitCall<void>(env, (done) => file.sync(done))
    file.appendBlocking([bytes('abc')])
    await awaitCall<void>(env, (done) => file.sync(done))
    const reader = await open(env, 'a', 'read')
    await awaitCall<void>(env, (done) => reader.sync(done))
  },
}

const BLOCKING: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'a file can be opened, written, renamed and read synchronously': async (env) => {
    const file = env.disk.openBlocking(`${env.root}/a`, 'create')
    file.appendBlocking([bytes('0123'), bytes('456789')])
    const into = new Uint8Array(8)
    assert.equal(file.readBlocking(7, into), 3)
    assert.equal(Buffer.from(into.subarray(0, 3)).toString(), '789')
    assert.equal(file.readBlocking(10, into), 0)
    env.disk.renameBlocking(`${env.root}/a`, `${env.root}/b`)
    const again = env.disk.openBlocking(`${env.root}/a`, 'create')
    again.appendBlocking([bytes('new')])
    assert.equal(await content(env, env.disk.openBlocking(`${env.root}/b`, 'append')), '0123456789')
    assert.equal(await content(env, env.disk.openBlocking(`${env.root}/a`, 'read')), 'new')
  },
  'synchronous calls throw an error with the right code': async (env) => {
    assert.throws(() => env.disk.openBlocking(`${env.root}/missing`, 'read'), withCode('ENOENT'))
    assert.throws(() => env.disk.openBlocking(`${env.root}/no/such`, 'create'), withCode('ENOENT'))
    assert.throws(() => env.disk.renameBlocking(`${env.root}/missing`, `${env.root}/to`), withCode('ENOENT'))
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/dir`, done))
    assert.throws(() => env.disk.openBlocking(`${env.root}/dir`, 'read'), withCode('EIO'))
    const file = env.disk.openBlocking(`${env.root}/a`, 'create')
    await awaitCall<void>(env, (done) => file.close(done))
    assert.throws(() => file.readBlocking(0, new Uint8Array(1)), withCode('ECLOSED'))
  },
}

const CLOSING: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'every call on a closed file is ECLOSED': async (env) => {
    const file = await open(env, 'a', 'create')
    await awaitCall<void>(env, (done) => file.close(done))
    assert.throws(() => file.appendBlocking([bytes('x')]), withCode('ECLOSED'))
    assert.throws(() => file.truncateBlocking(0), withCode('ECLOSED'))
    await assert.rejects(
      () => awaitCall<number>(env, (done) => file.read(0, new Uint8Array(1), done)),
      withCode('ECLOSED'),
    )
    await assert.rejects(() => awaitCall<void>(env, (done) => file.sync(done)), withCode('ECLOSED'))
    await assert.rejects(() => awaitCall<void>(env, (done) => file.close(done)), withCode('ECLOSED'))
  },
  'a close waits for earlier reads': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('abc')])
    const order: string[] = []
    const into = new Uint8Array(3)
    file.read(0, into, (error, count) => void order.push(error === null ? `read ${count}` : error.code))
    file.close(() => void order.push('closed'))
    await env.until(() => order.length === 2, 'both answers')
    assert.deepEqual(order, ['read 3', 'closed'])
    assert.equal(Buffer.from(into).toString(), 'abc')
  },
}

const NAMES: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'opening a missing file for reading, or a file in a missing directory, is ENOENT': async (env) => {
    await assert.rejects(() => open(env, 'missing', 'read'), withCode('ENOENT'))
    await assert.rejects(() => open(env, 'no/such/file', 'create'), withCode('ENOENT'))
    await write(env, 'file', 'x')
    await assert.rejects(() => open(env, 'file/inner', 'append'), withCode('ENOENT'))
  },
  'a directory cannot be opened as a file': async (env) => {
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/dir`, done))
    await assert.rejects(() => open(env, 'dir', 'read'), withCode('EIO'))
  },
  'a rename replaces an existing file, and open files keep their content': async (env) => {
    await write(env, 'target', 'old')
    const file = await open(env, 'source', 'create')
    file.appendBlocking([bytes('new')])
    await awaitCall<void>(env, (done) => env.disk.rename(`${env.root}/source`, `${env.root}/target`, done))
    file.appendBlocking([bytes('er')])
    assert.equal(await content(env, await open(env, 'target', 'read')), 'newer')
    await assert.rejects(() => open(env, 'source', 'read'), withCode('ENOENT'))
  },
  'a rename of a missing file is ENOENT': async (env) => {
    const call = awaitCall<void>(env, (done) => env.disk.rename(`${env.root}/missing`, `${env.root}/to`, done))
    await assert.rejects(() => call, withCode('ENOENT'))
  },
  'a directory is renamed with its content, but not to a directory that is not empty': async (env) => {
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/from/deep`, done))
    await write(env, 'from/deep/file', 'x')
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/full/inner`, done))
    const onto = awaitCall<void>(env, (done) => env.disk.rename(`${env.root}/from`, `${env.root}/full`, done))
    await assert.rejects(() => onto, withCode('EEXIST'))
    await awaitCall<void>(env, (done) => env.disk.rename(`${env.root}/from`, `${env.root}/to`, done))
    assert.equal(await content(env, await open(env, 'to/deep/file', 'read')), 'x')
  },
  'a rename that an open file prevents is EBUSY, changes nothing, and succeeds when the file is closed': async (
    env,
  ) => {
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/dir`, done))
    await write(env, 'new', 'new')
    for (const [from, to] of [
      ['new', 'dir/file'],
      ['dir', 'moved'],
    ] as const) {
      const file = await open(env, 'dir/file', 'append')
      const rename = (): void => env.disk.renameBlocking(`${env.root}/${from}`, `${env.root}/${to}`)
      const failure = await Promise.resolve()
        .then(rename)
        .catch((error: IoError) => error)
      await awaitCall<void>(env, (done) => file.close(done))
      if (failure === undefined) continue
      assert.equal(failure.code, 'EBUSY')
      rename()
    }
    assert.equal(await content(env, await open(env, 'moved/file', 'read')), 'new')
  },
  'a deleted file can still be read where it is open': async (env) => {
    const file = await open(env, 'a', 'create')
    file.appendBlocking([bytes('still')])
    await awaitCall<void>(env, (done) => env.disk.remove(`${env.root}/a`, done))
    await assert.rejects(() => open(env, 'a', 'read'), withCode('ENOENT'))
    assert.equal(await content(env, file), 'still')
    await assert.rejects(
      () => awaitCall<void>(env, (done) => env.disk.remove(`${env.root}/a`, done)),
      withCode('ENOENT'),
    )
  },
}

const DIRECTORIES: Readonly<Record<string, (env: DiskEnv) => Promise<void>>> = {
  'mkdir creates parents and accepts an existing directory, but not an existing file': async (env) => {
    for (let time = 0; time < 2; time++) await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/a/b/c`, done))
    await write(env, 'a/b/c/file', 'x')
    const onto = awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/a/b/c/file`, done))
    await assert.rejects(() => onto, withCode('EEXIST'))
  },
  'a listing has every entry with its kind and size, sorted by name': async (env) => {
    await write(env, 'b', 'four')
    await write(env, 'a', '')
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/c/inner`, done))
    const entries = await awaitCall<readonly DirEntry[]>(env, (done) => env.disk.list(env.root, done))
    const seen = entries.map(({ name, kind, size }) => `${name} ${kind} ${size}`)
    assert.deepEqual(seen, ['a file 0', 'b file 4', 'c directory 0'])
    assert.ok(entries.every(({ modifiedMs }) => Number.isSafeInteger(modifiedMs) && modifiedMs >= 0))
  },
  'a listing is complete for many entries, empty for an empty directory, and ENOENT for a missing one': async (env) => {
    assert.deepEqual(await awaitCall<readonly DirEntry[]>(env, (done) => env.disk.list(env.root, done)), [])
    for (let at = 0; at < 40; at++) await write(env, `file-${String(at).padStart(2, '0')}`, 'x')
    const entries = await awaitCall<readonly DirEntry[]>(env, (done) => env.disk.list(env.root, done))
    assert.equal(entries.length, 40)
    assert.equal(entries[39]?.name, 'file-39')
    const missing = awaitCall<readonly DirEntry[]>(env, (done) => env.disk.list(`${env.root}/missing`, done))
    await assert.rejects(() => missing, withCode('ENOENT'))
  },
  'removing a directory removes its content': async (env) => {
    await awaitCall<void>(env, (done) => env.disk.mkdir(`${env.root}/a/b`, done))
    await write(env, 'a/b/file', 'x')
    await awaitCall<void>(env, (done) => env.disk.remove(`${env.root}/a`, done))
    assert.deepEqual(await awaitCall<readonly DirEntry[]>(env, (done) => env.disk.list(env.root, done)), [])
  },
  'a directory can be synced, a missing one cannot': async (env) => {
    await awaitCall<void>(env, (done) => env.disk.syncDir(env.root, done))
    const missing = awaitCall<void>(env, (done) => env.disk.syncDir(`${env.root}/missing`, done))
    await assert.rejects(() => missing, withCode('ENOENT'))
  },
  'the free space is a part of the whole': async (env) => {
    const { freeBytes, totalBytes } = await awaitCall<Volume>(env, (done) => env.disk.volume(env.root, done))
    assert.ok(Number.isSafeInteger(freeBytes) && Number.isSafeInteger(totalBytes))
    assert.ok(freeBytes > 0 && freeBytes <= totalBytes)
    const missing = awaitCall<Volume>(env, (done) => env.disk.volume(`${env.root}/missing`, done))
    await assert.rejects(() => missing, withCode('ENOENT'))
  },
}

function open(env: DiskEnv, name: string, mode: OpenMode): Promise<File> {
  return awaitCall(env, (done) => env.disk.open(`${env.root}/${name}`, mode, done))
}

function writeAt(env: DiskEnv, file: File, at: number, parts: readonly Uint8Array[]): Promise<void> {
  return awaitCall<void>(env, (done) => file.writeAt(at, parts, done))
}

async function write(env: DiskEnv, name: string, text: string): Promise<void> {
  const file = await open(env, name, 'create')
  file.appendBlocking([bytes(text)])
  await awaitCall<void>(env, (done) => file.close(done))
}

async function content(env: ContractEnv, file: File): Promise<string> {
  const into = new Uint8Array(file.size)
  const count = await awaitCall<number>(env, (done) => file.read(0, into, done))
  return Buffer.from(into.subarray(0, count)).toString('latin1')
}

function bytes(text: string): Uint8Array {
  return new Uint8Array(Buffer.from(text, 'latin1'))
}
