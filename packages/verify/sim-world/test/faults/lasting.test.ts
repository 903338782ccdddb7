import { describe, expect, it } from 'vitest'
import { Bench, bytes, failure } from '../disk/fixture.ts'

describe('a disk that hangs', () => {
  it('blocks its files and its Raft store until it recovers, but not other disks', () => {
    const bench = new Bench('hang')
    bench.put('/a/file', bytes('text'))
    const store = bench.store('/a/raft')
    const answered: string[] = []
    bench.storage.setPersistentFault({ affects: (path) => path.startsWith('/a'), extraUs: Infinity })
    bench.disk.list('/a', () => answered.push('list'))
    store.write({ token: 1, hardState: { term: 1, votedFor: null } }, () => answered.push('store'))
    bench.disk.mkdir('/b', () => answered.push('other disk'))
    while (bench.step());
    expect(answered).toEqual(['other disk'])
    bench.storage.setPersistentFault(null)
    while (bench.step());
    expect(answered.toSorted()).toEqual(['list', 'other disk', 'store'])
  })
})

describe('a damaged file', () => {
  it('cannot be read until it is replaced', () => {
    const bench = new Bench('sector')
    bench.put('/a/file', bytes('text'))
    const read = (): string | null => failure(() => bench.file('/a/file', 'read').readBlocking(0, new Uint8Array(4)))
    bench.storage.corrupt('/a/file', 'unreadable')
    expect([read(), read(), bench.storage.intact]).toEqual(['EIO', 'EIO', false])
    bench.ask<void>((done) => bench.disk.remove('/a/file', done))
    bench.put('/a/file', bytes('text'))
    expect([read(), bench.storage.intact]).toEqual([null, true])
  })

  it('stays short after a power cut', () => {
    const bench = new Bench('short')
    bench.put('/a/file', bytes('12345678'))
    bench.storage.corrupt('/a/file', 'shortened')
    bench.restart('power-cut')
    expect(bench.text('/a/file')?.length).toBeLessThan(5)
  })
})
