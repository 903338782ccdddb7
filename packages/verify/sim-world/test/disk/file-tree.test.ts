import { expect, it } from 'vitest'
import { Bench, bytes, failure, SYSTEM_NAMES } from './fixture.ts'

it.each([true, false])('names that differ in case are one file only on a disk that ignores case: %s', (ignoresCase) => {
  const bench = new Bench('case', { ignoresCase })
  bench.put('/Orders/File', bytes('first'))
  bench.put('/orders/file', bytes('second'))
  expect(bench.text('/Orders/File')).toBe(ignoresCase ? 'second' : 'first')
  expect(bench.storage.directories('/')).toEqual(ignoresCase ? ['Orders'] : ['Orders', 'orders'])
})

it.each(SYSTEM_NAMES)('an open file prevents renames only on Windows, until its process ends: %s', (system) => {
  const bench = new Bench('open', { system })
  for (const path of ['/d/open', '/other']) bench.put(path, bytes('text'))
  bench.file('/d/open', 'read')
  const rename = (from: string, to: string): string | null => failure(() => bench.disk.renameBlocking(from, to))
  const refusal = system === 'windows' ? 'EBUSY' : null
  expect([rename('/d/open', '/d/f'), rename('/other', '/d/f'), rename('/d', '/e')]).toEqual([null, refusal, refusal])
  bench.restart('killed')
  expect(rename(system === 'windows' ? '/d' : '/e', '/last')).toBeNull()
})

it('a foreign copy of a directory may be moved, and its removal is noted', () => {
  const bench = new Bench('foreign')
  bench.put('/data/own/file', bytes('text'))
  expect(bench.storage.addForeign('/data/backup/copy', '/data/own')).toBe(true)
  bench.restart('power-cut')
  bench.ask<void>((done) => bench.disk.remove('/data/own', done))
  bench.disk.renameBlocking('/data/backup', '/data/moved')
  expect([bench.text('/data/moved/copy/file'), bench.storage.foreignChanges]).toEqual(['text', []])
  bench.ask<void>((done) => bench.disk.remove('/data/moved', done))
  expect(bench.storage.foreignChanges).toEqual(['has deleted /data/moved'])
})
