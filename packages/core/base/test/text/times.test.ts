import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { localText, parseTimeInput, momentText, parseDateTime, formatTimeInput } from '../../src/index.ts'

const HOUR = 3_600_000
const NOW_MS = Date.UTC(2026, 11, 23, 14, 32, 10)

const zone = process.env['TZ']
beforeAll(() => void (process.env['TZ'] = 'America/St_Johns'))
afterAll(() => {
  if (zone === undefined) delete process.env['TZ']
  else process.env['TZ'] = zone
})

describe('times', () => {
  it.each([
    ['2026-01-31', Date.UTC(2026, 0, 31, 3, 30)],
    ['2026-01-31T12:30', Date.UTC(2026, 0, 31, 16)],
    ['2026-07-31 12:30', Date.UTC(2026, 6, 31, 15)],
    ['2024-02-29', Date.UTC(2024, 1, 29, 3, 30)],
    ['2026-01-31T12:30:05.250', Date.UTC(2026, 0, 31, 16, 0, 5, 250)],
    ['2026-01-31T12:30:05Z', Date.UTC(2026, 0, 31, 12, 30, 5)],
    ['2026-01-31T12:30:05+02:00', Date.UTC(2026, 0, 31, 10, 30, 5)],
    ['2026-01-31T12:30:05-0230', Date.UTC(2026, 0, 31, 15, 0, 5)],
  ])('%s is a time, in the zone of the machine if it has none', (text, time) =>
    expect(parseDateTime(text, 'local')).toBe(time),
  )

  it.each([
    '',
    'today',
    '31.1.2026',
    '2026-13-01',
    '2026-02-30',
    '2026-02-29T12:00:00Z',
    '2026-00-01',
    '2026-01-00',
    '2026-01-31T25:00',
    '2026-01-31T12:30:05X',
  ])('rejects %j', (text) => expect(parseDateTime(text, 'local')).toBeNaN())

  it('are shown with their zone', () => {
    expect(localText(Date.UTC(2026, 0, 31, 16, 0, 5))).toBe('2026-01-31T12:30:05-03:30')
    expect(localText(Date.UTC(2026, 6, 31, 15, 0, 5, 250))).toBe('2026-07-31T12:30:05.250-02:30')
  })

  it('are abbreviated relative to the current time', () => {
    const texts = [NOW_MS - HOUR, NOW_MS - 20 * HOUR, NOW_MS - 30 * 24 * HOUR, NOW_MS + 70 * 24 * HOUR]
    expect(texts.map((ms) => momentText(ms, NOW_MS))).toEqual(['13:32', 'Tue 18:32', '23 Nov', '3 Mar 2027'])
  })

  it('are read as they are written, in UTC if they have no zone', () => {
    for (const ms of [NOW_MS, NOW_MS - 10_000]) expect(parseDateTime(formatTimeInput(ms))).toBe(ms)
    expect(parseDateTime('2026-12-23 14:00+01:00')).toBe(Date.UTC(2026, 11, 23, 13))
    expect([parseDateTime('2026-02-30'), parseDateTime('yesterday'), parseDateTime('')]).toEqual([
      Number.NaN,
      Number.NaN,
      Number.NaN,
    ])
  })
})

it.each([
  ['2026-12-22 09:30', Date.UTC(2026, 11, 22, 9, 30)],
  ['9:30', Date.UTC(2026, 11, 23, 9, 30)],
  ['14:00:05', Date.UTC(2026, 11, 23, 14, 0, 5)],
  ['2 h ago', NOW_MS - 7_200_000],
  ['1d', NOW_MS - 86_400_000],
])('%s is a time', (text, ms) => expect(parseTimeInput(text, NOW_MS)).toBe(ms))

it.each(['', 'soon', '25:00', '2026-02-30', '99999999999 days ago'])('%j is not a time', (text) =>
  expect(parseTimeInput(text, NOW_MS)).toBeNaN(),
)

it.each([
  '2026-01-31 13:00:00+01',
  '2026-01-31 17:30:00.000000 +05:30',
  '[2026-01-31 08:30:00,000]',
  '2026/01/31 8:30:00',
  '2026-01-31 13:00:00 +0100 CET',
  '2026-01-31T13:00+01:00[Europe/Paris]',
  '20260131083000',
  '202601310830',
  '20260131T120000Z',
  '31/Jan/2026:13:00:00 +0100',
  'Sat, 31 Jan 2026 12:00:00 GMT',
  'Sat Jan 31 12:00:00 UTC 2026',
  'Sat Jan 31 2026 13:00:00 GMT+0100 (Central European Standard Time)',
  'Jan 31, 2026 @ 08:30:00.000',
  '1769860800000',
  '@1769860800',
])('%s can be copied from a log', (text) => expect(parseDateTime(text, 'local')).toBe(Date.UTC(2026, 0, 31, 12)))

it.each([
  '500',
  '2026',
  '20260131',
  '2026013112',
  '260131120000',
  '20260231120000',
  '20260131120000000',
  '1769860800',
  '1769860800000000',
  '@1769860800000',
  '01/02/2026',
  '2026-01-31-12',
  '2026-01-31 12:00 CST',
  '2026-01-31 01:00 PM',
])('%s is ambiguous or implausible', (text) => expect(parseDateTime(text)).toBeNaN())
