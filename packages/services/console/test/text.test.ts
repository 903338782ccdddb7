import { describe, expect, it } from 'vitest'
import { countOf, sizeText } from '../src/text/numbers.ts'
import { durationText, momentText, timeIn, typedTime } from '../src/text/times.ts'
import { NOW_MS } from './snapshot.ts'

const HOUR = 3_600_000

describe('text for people', () => {
  it.each([
    [0, '0 B'],
    [999, '999 B'],
    [1_000, '1 kB'],
    [2_840_000, '2.8 MB'],
    [571e9, '571 GB'],
    [999.7e9, '1 TB'],
    [1.161e12, '1.2 TB'],
  ])('shows %d bytes as %s', (bytes, text) => expect(sizeText(bytes)).toBe(text))

  it.each([
    [400, '0.4 s'],
    [48_000, '48 s'],
    [60_000, '1 min'],
    [33 * 60_000 + 29_000, '33 min 29 s'],
    [26 * HOUR, '1 day 2 h'],
    [7 * 24 * HOUR, '7 days'],
  ])('shows %d ms as %s', (ms, text) => expect(durationText(ms)).toBe(text))

  it('shows a moment as short as the present allows', () => {
    const texts = [NOW_MS - HOUR, NOW_MS - 20 * HOUR, NOW_MS - 30 * 24 * HOUR, NOW_MS + 70 * 24 * HOUR]
    expect(texts.map((ms) => momentText(ms, NOW_MS))).toEqual(['13:32', 'Tue 18:32', '23 Nov', '3 Mar 2027'])
  })

  it('counts one thing as one', () =>
    expect([countOf(1, 'group'), countOf(1_217, 'group')]).toEqual(['1 group', '1,217 groups']))

  it('reads the times that it writes, and no others', () => {
    for (const ms of [NOW_MS, NOW_MS - 10_000]) expect(timeIn(typedTime(ms))).toBe(ms)
    expect(timeIn('2026-12-23 14:00+01:00')).toBe(Date.UTC(2026, 11, 23, 13))
    expect([timeIn('2026-02-30'), timeIn('yesterday'), timeIn('')]).toEqual([Number.NaN, Number.NaN, Number.NaN])
  })
})
