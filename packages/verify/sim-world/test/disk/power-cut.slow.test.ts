import { describe, expect, test } from 'vitest'
import type { File, Volume } from '@millrace/base'
import type { System } from '@millrace/runtime'
import { Bench, bytes, failure, outcomes, SYSTEM_NAMES } from './fixture.ts'

/** Creates a file that has synced `a` data followed by unsynced `b` data. */
function halfSynced(system: System['name'], seed: string, faults = {}): Bench {
  const bench = new Bench(seed, { system, faults })
  bench.put('/d/f', bytes('aaaa'))
  bench.file('/d/f', 'append').appendBlocking([bytes('bbbb')])
  return bench
}

describe.each(SYSTEM_NAMES)('A power cut on %s', (system) => {
  test('loses no unsynced data or all of it, depending on the rates', () => {
    const kept = halfSynced(system, '1', { survivesPercent: 100 })
    kept.restart('power-cut')
    expect(kept.text('/d/f')).toMatch(/^aaaab{0,4}$/)
    const lost = halfSynced(system, '1', { survivesPercent: 0, garbagePercent: 0 })
    lost.restart('power-cut')
    expect(lost.text('/d/f')).toBe('aaaa')
  })

  test('leaves a part of an append, or zeros or garbage in its place, and always keeps synced data', () => {
    const seen = outcomes(300, (seed) => {
      const bench = halfSynced(system, seed)
      bench.restart('power-cut')
      const text = bench.text('/d/f') as string
      expect(text.startsWith('aaaa')).toBe(true)
      const tail = text.slice(4)
      if (/^b*$/.test(tail)) return `${tail.length} written`
      return /^\0+$/.test(tail) ? 'zeros' : 'garbage'
    })
    expect(seen).toEqual(new Set(['0 written', '1 written', '2 written', '3 written', '4 written', 'garbage', 'zeros']))
  })

  test('keeps a random set of sectors, not only the first ones', () => {
    const seen = outcomes(200, (seed) => {
      const bench = new Bench(seed, { system, faults: { garbagePercent: 0 } })
      bench.put('/d/f', new Uint8Array(16_384))
      const file = bench.file('/d/f', 'overwrite')
      file.writeAt(0, [new Uint8Array(16_384).fill(7)], () => {
        throw new Error('the process is gone')
      })
      bench.restart('power-cut')
      const content = bench.content('/d/f') as Uint8Array
      expect(content.length).toBe(16_384)
      return [0, 4096, 8192, 12_288].map((at) => content[at]).join('')
    })
    for (const pattern of ['0000', '7777', '7000', '0700', '0070', '0007']) expect([...seen]).toContain(pattern)
  })

  test('leaves each sector completely old or completely new', () => {
    const sizes = outcomes(60, (seed) => {
      const bench = new Bench(seed, { system, faults: { garbagePercent: 100 } })
      bench.put('/d/f', new Uint8Array(65_536))
      bench.file('/d/f', 'overwrite').writeAt(0, [new Uint8Array(65_536).fill(7)], () => {})
      bench.restart('power-cut')
      const content = bench.content('/d/f') as Uint8Array
      for (let at = 0; at < content.length; at += 512) expect(new Set(content.subarray(at, at + 512)).size).toBe(1)
      const torn = Array.from(
        { length: 16 },
        (_, page) => new Set(content.subarray(page * 4096, page * 4096 + 4096)).size,
      )
      return torn.some((kinds) => kinds > 1) ? 512 : 4096
    })
    expect(sizes).toEqual(new Set([4096, 512]))
  })

  test('may undo a truncation and later writes, but not a synced truncation', () => {
    const seen = outcomes(200, (seed) => {
      const bench = new Bench(seed, { system, faults: { garbagePercent: 0 } })
      bench.put('/d/f', bytes('0123456789'))
      const file = bench.file('/d/f', 'append')
      file.truncateBlocking(4)
      bench.restart('power-cut')
      return bench.text('/d/f')
    })
    expect([...seen]).toContain('0123')
    expect([...seen]).toContain('0123456789')
    const bench = new Bench('synced', { system })
    bench.put('/d/f', bytes('0123456789'))
    const file = bench.file('/d/f', 'append')
    file.truncateBlocking(4)
    bench.sync(file)
    bench.restart('power-cut')
    expect(bench.text('/d/f')).toBe('0123')
  })

  test('loses the names of new files unless their directory was synced', () => {
    const seen = outcomes(60, (seed) => {
      const bench = new Bench(seed, { system })
      bench.put('/d/old', bytes('old'))
      bench.sync(bench.file('/d/new', 'create'))
      bench.disk.renameBlocking('/d/old', '/d/moved')
      bench.restart('power-cut')
      return ['old', 'new', 'moved'].filter((name) => bench.text(`/d/${name}`) !== null).join(' ')
    })
    expect(seen).toEqual(new Set(['moved', 'new moved', 'old', 'old new']))
  })

  test('brings back a removed file if the directory was not synced', () => {
    const seen = outcomes(60, (seed) => {
      const bench = new Bench(seed, { system })
      bench.put('/d/f', bytes('still'))
      bench.ask<void>((done) => bench.disk.remove('/d/f', done))
      bench.restart('power-cut')
      return bench.text('/d/f')
    })
    expect(seen).toEqual(new Set([null, 'still']))
  })

  test('a file with a durable name may be empty if its content was not synced', () => {
    const bench = new Bench('empty', { system, faults: { survivesPercent: 0 } })
    bench.put('/d/other', bytes('x'))
    bench.file('/d/f', 'create').appendBlocking([bytes('never synced')])
    bench.ask<void>((done) => bench.disk.syncDir('/d', done))
    bench.restart('power-cut')
    expect(bench.text('/d/f')).toBe('')
  })

  test('a sync covers only what was written before the call', () => {
    const bench = new Bench('covers', { system, faults: { survivesPercent: 0 } })
    bench.put('/d/f', new Uint8Array(0))
    const file = bench.file('/d/f', 'append')
    file.appendBlocking([bytes('before')])
    let synced = false
    file.sync(() => void (synced = true))
    file.appendBlocking([bytes('after')])
    bench.until(() => synced)
    bench.restart('power-cut')
    expect(bench.text('/d/f')).toBe('before')
  })

  test('syncs that end in another order do not undo each other', () => {
    for (let seed = 0; seed < 40; seed++) {
      const bench = new Bench(`order ${seed}`, { system, faults: { survivesPercent: 0, delayMeanUs: 10_000 } })
      bench.put('/d/f', new Uint8Array(0))
      const file = bench.file('/d/f', 'append')
      const order: string[] = []
      file.appendBlocking([bytes('one')])
      file.sync(() => void order.push('first'))
      file.appendBlocking([bytes('two')])
      file.sync(() => void order.push('second'))
      bench.until(() => order.includes('second'))
      bench.restart('power-cut')
      expect(bench.text('/d/f')).toBe('onetwo')
    }
  })

  test('a completed durable write is kept completely', () => {
    const bench = new Bench('durable', { system, faults: { survivesPercent: 0 } })
    bench.put('/d/f', new Uint8Array(20_000))
    const file = bench.file('/d/f', 'overwrite')
    bench.ask<void>((done) => file.writeAt(5000, [bytes('held'), new Uint8Array(10_000).fill(9)], done))
    bench.restart('power-cut')
    const content = bench.content('/d/f') as Uint8Array
    expect(Buffer.from(content.subarray(5000, 5004)).toString()).toBe('held')
    expect(content.subarray(5004, 15_004).every((byte) => byte === 9)).toBe(true)
    expect(content.length).toBe(20_000)
  })

  test('a durable write is not answered when it is in the cache, unless the system syncs as it writes', () => {
    const bench = new Bench('cached', { system, faults: { survivesPercent: 0, garbagePercent: 0 } })
    bench.put('/d/f', bytes('old'))
    let isAnswered = false
    bench.file('/d/f', 'overwrite').writeAt(0, [bytes('new')], () => void (isAnswered = true))
    bench.until(() => bench.text('/d/f') === 'new')
    expect(isAnswered).toBe(system === 'linux')
  })

  test('a buffer that changes during a durable write changes the file', () => {
    const bench = new Bench('changed', { system })
    const part = bytes('before')
    const file = bench.file('/f', 'overwrite')
    let written = false
    file.writeAt(0, [part], () => void (written = true))
    part.set(bytes('after!'))
    bench.until(() => written)
    expect(bench.text('/f')).toBe('after!')
  })
})

describe.each(SYSTEM_NAMES)('A process that is killed on %s', (system) => {
  test('loses no written data, and none of its pending calls is answered', () => {
    const bench = halfSynced(system, 'killed', { survivesPercent: 0 })
    const file: File = bench.file('/d/f', 'append')
    file.sync(() => {
      throw new Error('the process is gone')
    })
    bench.file('/d/g', 'create').appendBlocking([bytes('g')])
    bench.restart('killed')
    expect(bench.text('/d/f')).toBe('aaaabbbb')
    expect(bench.text('/d/g')).toBe('g')
    expect(failure(() => file.appendBlocking([bytes('x')]))).toBe('ECLOSED')
    bench.ask<Volume>((done) => bench.disk.volume('/', done))
  })

  test('a pending sync may take effect or not', () => {
    const seen = outcomes(40, (seed) => {
      const bench = halfSynced(system, seed, { survivesPercent: 0 })
      bench.file('/d/f', 'append').sync(() => {})
      bench.restart('killed')
      bench.restart('power-cut')
      return bench.text('/d/f')
    })
    expect(seen).toEqual(new Set(['aaaa', 'aaaabbbb']))
  })

  test('a pending removal of a directory may leave some of its files', () => {
    const seen = outcomes(60, (seed) => {
      const bench = new Bench(seed, { system })
      for (const name of ['a', 'b', 'c']) bench.put(`/d/${name}`, bytes(name))
      bench.disk.remove('/d', () => {})
      bench.restart('killed')
      return ['a', 'b', 'c'].filter((name) => bench.text(`/d/${name}`) !== null).join('')
    })
    expect(seen).toEqual(new Set(['', 'abc', 'bc', 'c']))
  })

  test('a power cut or wipe is refused while a process runs on the machine', () => {
    const bench = halfSynced(system, 'running')
    expect(() => bench.storage.powerCut()).toThrow('a process still runs')
    expect(() => bench.storage.wipe()).toThrow('a process still runs')
  })
})
