import { describe, expect, test } from 'vitest'
import { firstIndex } from '../src/index.ts'

describe('the search for the first matching index', () => {
  test('finds a match at any position, and returns the length if there is none', () => {
    for (let length = 0; length <= 9; length++)
      for (let first = 0; first <= length; first++) expect(firstIndex(length, (index) => index >= first)).toBe(first)
  })

  test('returns the first of several equal values', () => {
    const offsets = [1, 4, 4, 4, 9]
    expect(firstIndex(offsets.length, (index) => (offsets[index] as number) >= 4)).toBe(1)
    expect(firstIndex(offsets.length, (index) => (offsets[index] as number) > 4)).toBe(4)
  })

  test('takes twenty steps for a million elements', () => {
    const asked: number[] = []
    const at = firstIndex(1_000_000, (index) => asked.push(index) > 0 && index >= 654_321)
    expect(at).toBe(654_321)
    expect(asked.length).toBeLessThanOrEqual(20)
  })
})
