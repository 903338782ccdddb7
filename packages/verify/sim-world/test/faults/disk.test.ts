import type { Volume } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import { Bench, bytes, failure, outcomes } from '../disk/fixture.ts'

describe('A disk that fails', () => {
  test('after a failed sync all later syncs and appends fail, and reads still return the data', () => {
    const bench = new Bench('poison')
    const file = bench.file('/f', 'append')
    file.appendBlocking([bytes('data')])
    bench.storage.failNext('sync', 'EIO')
    expect(failure(() => bench.sync(file))).toBe('EIO')
    expect(failure(() => bench.sync(file))).toBe('EIO')
    expect(failure(() => file.appendBlocking([bytes('x')]))).toBe('EIO')
    expect(bench.text('/f')).toBe('data')
  })

  test('data of a failed sync is not on disk: the next process reads it from the cache and syncs successfully, but a power cut loses it', () => {
    const seen = outcomes(40, (seed) => {
      const bench = new Bench(seed)
      bench.put('/d/f', bytes('a'))
      const file = bench.file('/d/f', 'append')
      file.appendBlocking([bytes('b')])
      bench.storage.failNext('sync', 'EIO')
      expect(failure(() => bench.sync(file))).toBe('EIO')
      bench.restart('killed')
      expect(bench.text('/d/f')).toBe('ab')
      bench.sync(bench.file('/d/f', 'append'))
      bench.faults = { survivesPercent: 0, garbagePercent: 0 }
      bench.restart('power-cut')
      return bench.text('/d/f')
    })
    expect(seen).toEqual(new Set(['a\0', 'ab']))
  })

  test('data of a failed sync becomes durable when it is written again', () => {
    const bench = new Bench('again', { faults: { survivesPercent: 0 } })
    bench.put('/d/f', bytes('a'))
    const file = bench.file('/d/f', 'append')
    file.appendBlocking([bytes('b')])
    bench.storage.failNext('sync', 'EIO')
    expect(failure(() => bench.sync(file))).toBe('EIO')
    const again = bench.file('/d/f', 'append')
    again.truncateBlocking(1)
    again.appendBlocking([bytes('b')])
    bench.sync(again)
    bench.restart('power-cut')
    expect(bench.text('/d/f')).toBe('ab')
  })

  test('a failed append changes nothing, or leaves a part of the data and makes the file read-only', () => {
    const seen = outcomes(60, (seed) => {
      const bench = new Bench(seed)
      const file = bench.file('/f', 'append')
      file.appendBlocking([bytes('a')])
      bench.storage.failNext('append', 'EIO')
      expect(failure(() => file.appendBlocking([bytes('bb')]))).toBe('EIO')
      expect(file.size).toBe(1)
      const next = failure(() => file.appendBlocking([bytes('c')]))
      return `${next} ${bench.text('/f')}`
    })
    expect(seen).toEqual(new Set(['EIO a', 'EIO ab', 'EIO abb', 'null ac']))
  })

  test('a failed durable write may have written any part of the data, and the file accepts no more writes', () => {
    const seen = outcomes(60, (seed) => {
      const bench = new Bench(seed)
      const file = bench.file('/f', 'overwrite')
      bench.ask<void>((done) => file.writeAt(0, [new Uint8Array(8192)], done))
      bench.storage.failNext('append', 'EIO')
      const write = (): void => bench.ask<void>((done) => file.writeAt(0, [new Uint8Array(8192).fill(7)], done))
      expect(failure(write)).toBe('EIO')
      expect(failure(write)).toBe('EIO')
      const content = bench.content('/f') as Uint8Array
      return `${content[0]}${content[4096]}`
    })
    expect(seen).toEqual(new Set(['00', '70', '77']))
  })

  test('errors occur at their rates, and never if the fault budget does not allow them', () => {
    const bench = new Bench('rates', { faults: { writeErrorPer100k: 20_000 } })
    let failed = 0
    for (let at = 0; at < 500; at++)
      if (failure(() => bench.file('/f', 'append').appendBlocking([bytes('x')])) !== null) failed++
    expect(failed).toBeGreaterThan(50)
    expect(failed).toBeLessThan(150)
    bench.faultBudget.mayFail = () => false
    for (let at = 0; at < 200; at++) bench.file('/g', 'append').appendBlocking([bytes('x')])
  })

  test('a failed read counts as damage, so it needs the permission of the fault budget', () => {
    const bench = new Bench('reads')
    bench.put('/d/f', bytes('abc'))
    bench.faultBudget.may = false
    bench.storage.failNext('read', 'EIO')
    expect(bench.text('/d/f')).toBe('abc')
    bench.faultBudget.may = true
    expect(failure(() => bench.text('/d/f'))).toBe('EIO')
    expect(bench.faultBudget.damagedNodes).toEqual([1])
  })

  test('a failure can be limited to one path', () => {
    const bench = new Bench('path')
    bench.storage.failNext('append', 'EIO', 'second')
    bench.file('/first', 'append').appendBlocking([bytes('x')])
    expect(failure(() => bench.file('/second', 'append').appendBlocking([bytes('x')]))).toBe('EIO')
  })

  test('slow calls take a thousand times longer', () => {
    const bench = new Bench('slow', { faults: { slowPer100k: 100_000 } })
    bench.ask<void>((done) => bench.disk.mkdir('/d', done))
    expect(bench.schedule.nowUs).toBeGreaterThanOrEqual(20_000)
  })
})

describe('A disk that is full', () => {
  test('refuses writes that do not fit and reports its free bytes; removing a file frees space', () => {
    const bench = new Bench('full', { capacityBytes: 10_000 })
    const free = (): number => bench.ask<Volume>((done) => bench.disk.volume('/', done)).freeBytes
    bench.file('/a', 'append').appendBlocking([new Uint8Array(6000)])
    const file = bench.file('/b', 'append')
    expect(failure(() => file.appendBlocking([new Uint8Array(4001)]))).toBe('ENOSPC')
    expect(file.size).toBe(0)
    expect(free()).toBe(4000)
    bench.ask<void>((done) => bench.disk.remove('/a', done))
    file.appendBlocking([new Uint8Array(9000)])
    file.truncateBlocking(500)
    expect(free()).toBe(9500)
    const other = bench.file('/c', 'overwrite')
    const write = (at: number): void => bench.ask<void>((done) => other.writeAt(at, [new Uint8Array(100)], done))
    expect(failure(() => write(9500))).toBe('ENOSPC')
    write(0)
    bench.disk.renameBlocking('/c', '/b')
    expect(free()).toBe(9900)
  })

  test('recalculates its free space after a power cut', () => {
    const bench = new Bench('anew', { capacityBytes: 10_000, faults: { survivesPercent: 0 } })
    bench.put('/d/a', new Uint8Array(1000))
    bench.file('/d/b', 'append').appendBlocking([new Uint8Array(5000)])
    bench.restart('power-cut')
    expect(bench.ask<Volume>((done) => bench.disk.volume('/', done)).freeBytes).toBe(9000)
  })

  test('may become full at any write, and has space again after some time', () => {
    const bench = new Bench('drawn', { faults: { fullPer100k: 2000 } })
    const file = bench.file('/f', 'append')
    const append = (): string | null => failure(() => file.appendBlocking([new Uint8Array(1000)]))
    while (append() === null);
    expect(append()).toBe('ENOSPC')
    expect(bench.ask<Volume>((done) => bench.disk.volume('/', done)).freeBytes).toBeLessThan(1000)
    file.truncateBlocking(0)
    expect(append()).toBe(null)
    while (append() === null);
    bench.schedule.post(20_000_001, bench.incarnation, () => {})
    while (bench.step());
    expect(append()).toBe(null)
  })

  test('stays full as long as its fault rates require it', () => {
    const bench = new Bench('always')
    const file = bench.file('/f', 'append')
    file.appendBlocking([new Uint8Array(1_000_000)])
    bench.faults = { fullPer100k: 100_000 }
    expect(failure(() => file.appendBlocking([new Uint8Array(100_000)]))).toBe('ENOSPC')
    file.truncateBlocking(0)
    file.appendBlocking([new Uint8Array(100_000)])
    bench.faults = {}
    file.appendBlocking([new Uint8Array(2_000_000)])
  })
})

describe('Damage', () => {
  test('bit rot flips one synced bit, which a running process may see only after a restart of the machine', () => {
    const seen = outcomes(40, (seed) => {
      const bench = new Bench(seed)
      bench.put('/d/f', new Uint8Array(10_000))
      expect(bench.storage.intact).toBe(true)
      expect(bench.storage.damage('bit-rot')).toMatch(/^bit rot in \/d\/f at byte \d+$/)
      expect(bench.faultBudget.damagedNodes).toEqual([1])
      expect(bench.storage.intact).toBe(false)
      const before = flipped(bench.content('/d/f') as Uint8Array)
      bench.restart('power-cut')
      const after = flipped(bench.content('/d/f') as Uint8Array)
      return `${before} ${after}`
    })
    expect(seen).toEqual(new Set(['0 1', '1 1']))
  })

  test('ends when the damaged data is overwritten or removed', () => {
    const bench = new Bench('over')
    bench.put('/d/f', new Uint8Array(100))
    bench.storage.damage('bit-rot')
    bench.restart('power-cut')
    expect(bench.storage.intact).toBe(false)
    const file = bench.file('/d/f', 'create')
    file.appendBlocking([new Uint8Array(100)])
    bench.sync(file)
    expect(bench.storage.intact).toBe(true)
    bench.storage.damage('bit-rot')
    bench.ask<void>((done) => bench.disk.remove('/d', done))
    expect(bench.storage.intact).toBe(true)
  })

  test('a misdirected write is in the wrong place and missing in the right one', () => {
    const bench = new Bench('misdirected')
    bench.put('/d/a', new Uint8Array(20_000).fill(1))
    bench.put('/d/b', new Uint8Array(20_000).fill(2))
    const what = bench.storage.damage('misdirected-write')
    expect(what).toMatch(/^the sector of \/d\/[ab] at byte \d+ was written to \/d\/[ab] at byte \d+$/)
    bench.restart('power-cut')
    const all = Buffer.concat([bench.content('/d/a') as Uint8Array, bench.content('/d/b') as Uint8Array])
    expect(all.includes(Buffer.alloc(512))).toBe(true)
    expect(all.length).toBe(40_000)
  })

  test('a lost file does not come back', () => {
    const bench = new Bench('lost')
    bench.put('/d/f', bytes('x'))
    expect(bench.storage.damage('lost-file')).toBe('/d/f is lost')
    expect(bench.text('/d/f')).toBe(null)
    bench.restart('power-cut')
    expect(bench.text('/d/f')).toBe(null)
    expect(bench.storage.intact).toBe(false)
    bench.file('/d/f', 'create')
    expect(bench.storage.intact).toBe(true)
  })

  test('nothing is damaged if the fault budget does not allow it or the disk is empty', () => {
    const bench = new Bench('no')
    expect(bench.storage.damage('bit-rot')).toBe(null)
    bench.put('/d/f', bytes('x'))
    bench.faultBudget.may = false
    expect(bench.storage.damage('bit-rot')).toBe(null)
    expect(bench.faultBudget.damagedNodes).toEqual([])
  })

  test('a wipe removes everything and counts as damage', () => {
    const bench = new Bench('wipe')
    bench.put('/d/f', bytes('x'))
    bench.write(bench.store(), { hardState: { term: 3, votedFor: null } })
    bench.schedule.end(bench.incarnation)
    bench.storage.wipe()
    bench.incarnation = bench.schedule.newIncarnation('n1#2')
    expect(bench.text('/d/f')).toBe(null)
    expect(bench.storage.raftMirrors).toEqual([])
    expect(bench.faultBudget.damagedNodes).toEqual([1])
  })

  test('a directory can be replaced by an empty one, also if a power cut has removed it', () => {
    const bench = new Bench('replaced')
    bench.put('/d/f', bytes('x'))
    bench.schedule.end(bench.incarnation)
    for (const path of ['/d', '/missing']) {
      bench.storage.failDirectory(path)
      bench.storage.repairDirectory(path, 'empty')
    }
    bench.incarnation = bench.schedule.newIncarnation('n1#2')
    expect(bench.text('/d/f')).toBe(null)
    expect(bench.faultBudget.damagedNodes).toEqual([1, 1])
  })
})

function flipped(content: Uint8Array): number {
  return content.reduce((bits, byte) => bits + byte.toString(2).replaceAll('0', '').length, 0)
}
