import { describe, expect, it } from 'vitest'
import {
  parseDuration,
  durationLiteral,
  parseDurationLiteral,
  durationText,
  isoDuration,
  roundedDurationText,
  stopwatchText,
} from '../../src/index.ts'

const HOUR = 3_600_000

describe('durations', () => {
  it.each([
    ['P1D', 86_400_000],
    ['PT1H', 3_600_000],
    ['pt90s', 90_000],
    ['P1DT2H30M0.5S', 95_400_500],
  ])('%s is a duration', (text, duration) => expect(isoDuration(text)).toBe(duration))

  it.each(['', 'P', 'PT', 'P1DT', '1h', 'P1H', 'PT-1H', 'P1Y'])('%j is not a duration', (text) =>
    expect(isoDuration(text)).toBeNaN(),
  )

  it.each([
    ['3d', 259_200_000],
    ['1h 30m', 5_400_000],
    ['90 Seconds', 90_000],
    ['500ms', 500],
    ['PT1H', 3_600_000],
  ])('parses the user input %s', (text, duration) => expect(parseDuration(text)).toBe(duration))

  it.each(['', '3', '3x', '3d later', 'd'])('rejects the user input %j', (text) =>
    expect(parseDuration(text)).toBeNaN(),
  )

  it.each([
    [0, '0 s'],
    [0.1, '1 ms'],
    [400, '400 ms'],
    [999.7, '1 s'],
    [2_540, '2.5 s'],
    [48_000, '48 s'],
    [60_000, '1 min'],
    [33 * 60_000 + 29_000, '33 min 29 s'],
    [26 * HOUR, '1 day 2 h'],
    [7 * 24 * HOUR, '7 days'],
  ])('shows %d ms as %s', (ms, text) => expect(durationText(ms)).toBe(text))

  it('are rounded for messages that stay on a page', () =>
    expect([48_400, 33.4 * 60_000, 5.2 * HOUR, 70 * HOUR].map(roundedDurationText)).toEqual([
      '48 s',
      '33 min',
      '5 h',
      '3 days',
    ]))

  it('are shown as on a stopwatch', () =>
    expect([0, 123_900, HOUR + 123_000].map(stopwatchText)).toEqual(['0:00', '2:03', '1:02:03']))

  it.each([
    [0, '0s'],
    [1_500, '1500ms'],
    [90_000, '90s'],
    [48 * HOUR, '2d'],
  ])('%d ms has the literal %s', (ms, text) =>
    expect([durationLiteral(ms), parseDurationLiteral(text)]).toEqual([text, ms]),
  )

  it.each(['', '5', '1 h', '1w', '1constructor'])('%j is not a duration literal', (text) =>
    expect(parseDurationLiteral(text)).toBeNaN(),
  )
})
