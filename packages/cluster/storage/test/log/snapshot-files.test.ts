import { expect, it } from 'vitest'
import { snapshotFileName, parseSnapshotName } from '../../src/disk/file-names.ts'
import { SnapshotFiles } from '../../src/log/snapshot-files.ts'

const endsOf = (files: readonly { endOffset: number }[]): number[] => files.map(({ endOffset }) => endOffset)

it('old snapshots are thinned out, and no gap is much longer than the log after it', () => {
  const files = new SnapshotFiles()
  for (let endOffset = 1; endOffset <= 2000; endOffset++) {
    files.add({ endOffset, since: null, bytes: 1 })
    files.delete(files.findObsolete(0, endOffset))
  }
  const ends = endsOf(files.all)
  expect(ends.length).toBeLessThan(15)
  expect(ends.slice(-2)).toEqual([1999, 2000])
  expect(ends.filter((end, at) => end - (ends[at - 1] ?? 0) > Math.max(1, 4 * (2000 - end)))).toEqual([])
})

it('a snapshot below the start of the log stays while an increment needs it', () => {
  const files = new SnapshotFiles()
  files.reset(
    [10, 20, 30, 40, 50].map((endOffset) => ({ endOffset, since: endOffset % 30 === 10 ? null : endOffset - 10 })),
  )
  expect(endsOf(files.findObsolete(25, 0))).toEqual([])
  expect(endsOf(files.findObsolete(45, 0))).toEqual([30, 20, 10])
  expect(endsOf(files.findObsolete(0, 50))).toEqual([30, 20])
})

it("an increment's name has a suffix that older releases remove at startup", () => {
  const name = snapshotFileName({ endOffset: 42, since: 17 })
  expect(name).toBe('00000000000000000042.17.snapshot.new')
  expect(parseSnapshotName(name)).toEqual({ endOffset: 42, since: 17 })
  expect(parseSnapshotName('00000000000000000042.42.snapshot.new')).toBeNull()
})

it('finding obsolete snapshots in small portions gives the same result, and each portion looks at few files', () => {
  const files = new SnapshotFiles()
  files.reset(Array.from({ length: 5000 }, (_, at) => ({ endOffset: at + 1, since: at % 7 === 3 ? at : null })))
  const expected = endsOf(files.findObsolete(100, 4990))
  let looks = 0
  for (const file of files.all) {
    const { endOffset } = file
    Object.defineProperty(file, 'endOffset', { get: () => (looks++, endOffset) })
  }
  const removed: number[] = []
  for (let portion = 0; portion < 100; portion++) {
    const obsolete = files.findObsolete(100, 4990, 50)
    files.delete(obsolete)
    removed.push(...endsOf(obsolete))
  }
  expect(removed).toEqual(expected)
  expect(looks).toBeLessThan(10 * 5000)
})
