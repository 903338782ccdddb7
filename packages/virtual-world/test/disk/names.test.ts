import { expect, it } from 'vitest'
import { Bench, bytes } from './fixture.ts'

it.each([true, false])('names that differ in case are one file only on a disk that ignores case: %s', (ignoresCase) => {
  const bench = new Bench('case', { ignoresCase })
  bench.put('/Orders/File', bytes('first'))
  bench.put('/orders/file', bytes('second'))
  expect(bench.text('/Orders/File')).toBe(ignoresCase ? 'second' : 'first')
  expect(bench.storage.folders('/')).toEqual(ignoresCase ? ['Orders'] : ['Orders', 'orders'])
})

it('a foreign copy of a folder may be moved, and its removal is noted', () => {
  const bench = new Bench('foreign')
  bench.put('/data/own/file', bytes('text'))
  expect(bench.storage.addForeign('/data/backup/copy', '/data/own')).toBe(true)
  bench.restart('power-cut')
  bench.ask<void>((done) => bench.disk.remove('/data/own', done))
  bench.disk.renameNow('/data/backup', '/data/moved')
  expect([bench.text('/data/moved/copy/file'), bench.storage.harm]).toEqual(['text', []])
  bench.ask<void>((done) => bench.disk.remove('/data/moved', done))
  expect(bench.storage.harm).toEqual(['has deleted /data/moved'])
})
