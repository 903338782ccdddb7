import { describe, expect, it } from 'vitest'
import { judge, parseChange, type SeenChange } from '../../src/faults/random-applications/judge.ts'

const GOOD = { lost: [], outOfOrder: [], invented: [], repeated: 0 }
const committed = [1, 2, 3, 4].map((version) => ({ id: 7, version, isDeletion: false }))
const streamed = (...versions: readonly number[]): readonly SeenChange[] =>
  versions.map((version) => ({ id: 7, version, isSnapshot: false }))
const found = (version: number): SeenChange => ({ id: 7, version, isSnapshot: true })

describe('the comparison of committed changes', () => {
  it('accepts each change once, and a snapshot instead of the changes before it', () => {
    expect(judge(committed, streamed(1, 2, 3, 4))).toEqual(GOOD)
    expect(judge(committed, [found(2), ...streamed(3, 4)])).toEqual(GOOD)
    expect(judge(committed, [found(2), found(3), ...streamed(4)])).toEqual(GOOD)
  })

  it('counts replayed changes as repeats', () => {
    expect(judge(committed, streamed(1, 2, 3, 2, 3, 4))).toEqual({ ...GOOD, repeated: 2 })
  })

  it('finds lost changes', () => {
    expect(judge(committed, streamed(1, 2, 4)).lost).toEqual(['row 7, version 3'])
    expect(judge(committed, [found(2), ...streamed(3)]).lost).toEqual(['row 7, version 4'])
    expect(judge(committed, []).lost).toHaveLength(4)
  })

  it('finds a row of an interrupted snapshot that was deleted before the next one', () => {
    const deleted = committed.slice(0, 3).map((change) => ({ ...change, isDeletion: change.version === 3 }))
    const other = { id: 8, version: 1, isSnapshot: true }
    const all = [...deleted, { id: 8, version: 1, isDeletion: false }]
    expect(judge(all, [other])).toEqual(GOOD)
    expect(judge(all, [found(2), other]).lost).toEqual(['row 7, version 3'])
    expect(judge(all, [found(2), other, ...streamed(3)])).toEqual(GOOD)
  })

  it('finds changes in the wrong order', () => {
    expect(judge(committed, streamed(1, 3, 2, 4)).outOfOrder).toEqual(['row 7, version 3', 'row 7, version 4'])
    expect(judge(committed, [...streamed(1, 2, 3), found(2), ...streamed(3, 4)]).outOfOrder).toEqual([
      'row 7, version 2',
    ])
  })

  it('finds changes that were never committed', () => {
    expect(judge(committed, streamed(1, 2, 3, 4, 5)).invented).toEqual(['row 7, version 5'])
  })

  it('reads change events and rows of a journal', () => {
    expect(parseChange('{"op":"r","before":null,"after":{"id":1,"version":3}}')).toEqual({
      id: 1,
      version: 3,
      isSnapshot: true,
    })
    expect(parseChange('{"op":"d","before":{"id":1,"version":3},"after":null}')).toEqual({
      id: 1,
      version: 4,
      isSnapshot: false,
    })
    expect(parseChange('{"entry":9,"id":1,"version":2,"op":"u"}')).toEqual({ id: 1, version: 2, isSnapshot: false })
  })
})
