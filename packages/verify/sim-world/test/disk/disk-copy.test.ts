import { type Disk, readSmallFile, replaceSmallFile } from '@millrace/base'
import { expect, it } from 'vitest'
import { Bench } from './fixture.ts'

function write(bench: Bench, path: string, text: string): void {
  bench.put(path, new TextEncoder().encode(text))
}

function read(bench: Bench, path: string): string | null {
  const bytes = bench.ask<Uint8Array | null>((done) => readSmallFile(bench.disk, path, done))
  return bytes === null ? null : new TextDecoder().decode(bytes)
}

it('a directory is empty while its disk is not mounted, and has its old content afterwards', () => {
  const bench = new Bench('unmount')
  write(bench, '/a/file', 'old')
  write(bench, '/b/file', 'kept')
  bench.restart('killed')
  bench.schedule.end(bench.incarnation)
  const mount = bench.storage.unmount('/a')
  expect(bench.storage.unmount('/none')).toBeNull()
  bench.restart('power-cut')
  expect([read(bench, '/a/file'), read(bench, '/b/file')]).toEqual([null, 'kept'])
  write(bench, '/a/other', 'new')
  bench.schedule.end(bench.incarnation)
  mount?.()
  bench.restart('power-cut')
  expect([read(bench, '/a/file'), read(bench, '/a/other'), read(bench, '/b/file')]).toEqual(['old', null, 'kept'])
  expect(bench.faultBudget.damagedNodes).toEqual([1, 1])
})

it('a backup can be put on the disk of another machine', () => {
  const [one, other] = [new Bench('one'), new Bench('other')]
  write(one, '/a/file', 'text')
  other.schedule.end(other.incarnation)
  one.storage.copy()?.restore(other.storage)
  other.restart('killed')
  expect(read(other, '/a/file')).toBe('text')
  expect([one.faultBudget.damagedNodes, other.faultBudget.damagedNodes]).toEqual([[], [1]])
})

it('a restored disk has the content of the backup, and counts as damaged', () => {
  const bench = new Bench('copy')
  const write = (disk: Disk, name: string, text: string): void =>
    bench.ask<void>(replaceSmallFile(disk, '/', name, new TextEncoder().encode(text)))
  const read = (name: string): string | null => {
    const bytes = bench.ask<Uint8Array | null>((done) => readSmallFile(bench.disk, `/${name}`, done))
    return bytes === null ? null : new TextDecoder().decode(bytes)
  }
  write(bench.disk, 'a', 'old')
  const copy = bench.storage.copy()
  write(bench.disk, 'a', 'new')
  write(bench.disk, 'b', 'new')
  const into = new Uint8Array(3)
  expect(copy?.peek('/a', 0, into)).toBe(3)
  expect(new TextDecoder().decode(into)).toBe('old')
  expect(copy?.peek('/b', 0, into)).toBe(-1)
  bench.schedule.end(bench.incarnation)
  copy?.restore()
  bench.restart('power-cut')
  expect([read('a'), read('b')]).toEqual(['old', null])
  expect(bench.faultBudget.damagedNodes).toEqual([1])
})

it('a backup that is made file by file has old and new files', () => {
  const bench = new Bench('slow backup')
  const paths = Array.from({ length: 20 }, (_, at) => `/a/file-${at}`)
  for (const path of paths) write(bench, path, 'old')
  const backup = bench.storage.copy()
  for (const path of paths) write(bench, path, 'new')
  backup?.recopySome()
  bench.schedule.end(bench.incarnation)
  backup?.restore()
  bench.restart('power-cut')
  expect(new Set(paths.map((path) => read(bench, path)))).toEqual(new Set(['old', 'new']))
})
