/// <reference lib="esnext.temporal" />
import { json } from '@millrace/client'
import { count, type Stream, streams, testDriver, type WindowOptions } from '@millrace/streams'
import { assert, constantFrom, integer, property } from 'fast-check'
import { expect, it, onTestFinished, vi } from 'vitest'
import { CalendarWindows } from '../../src/steps/calendar-windows.ts'

const HOUR = 3_600_000
const DAY = 24 * HOUR

/** Zones whose clocks change at midnight, by half an hour, twice within weeks, or never. */
const ZONES = [
  'Europe/Berlin',
  'America/New_York',
  'America/Sao_Paulo',
  'America/Havana',
  'America/Santiago',
  'Asia/Beirut',
  'Asia/Kolkata',
  'Australia/Lord_Howe',
  'Africa/Casablanca',
  'UTC',
]

const FIELDS = {
  months: { year: 'numeric', month: 'numeric' },
  days: { dateStyle: 'short' },
  hours: { day: 'numeric', hour: 'numeric' },
} as const

it.each(['months', 'days', 'hours'] as const)('a window covers exactly one of the local %s', async (unit) => {
  const since = Date.UTC(1990, 0, 1)
  await assert(
    property(constantFrom(...ZONES), integer({ min: since, max: since + 45 * 365 * DAY }), (zone, time) => {
      const bounds = new CalendarWindows({ zone, unit, size: 1, every: 1 })
      const format = new Intl.DateTimeFormat('en-CA', { timeZone: zone, ...FIELDS[unit] })
      const date = (at: number): string => format.format(at)
      const start = bounds.lastStart(time)
      const end = bounds.endOf(start)
      expect(start).toBeLessThanOrEqual(time)
      expect(end).toBeGreaterThan(time)
      expect([date(start), date(end - 1)]).toEqual([date(time), date(time)])
      expect([date(start - 1), date(end)]).not.toContain(date(time))
      expect(bounds.startOf(end)).toBe(start)
      expect(bounds.endOf(bounds.startBefore(start))).toBe(start)
    }),
    { numRuns: 1000 },
  )
})

it.each([
  ['days', 1, undefined],
  ['weeks that begin with the missing day', 7, Date.UTC(2011, 11, 23, 10)],
  ['weeks that begin with the day after it', 7, Date.UTC(2011, 11, 24, 10)],
])('%s have one end where a zone has left out a day', (_, length, alignMs) => {
  // Samoa skipped 30 December 2011.
  const bounds = new CalendarWindows({ zone: 'Pacific/Apia', unit: 'days', size: length, every: length, alignMs })
  const until = Date.UTC(2012, 0, 20)
  for (let time = Date.UTC(2011, 11, 10); time < until; time += HOUR) {
    const start = bounds.lastStart(time)
    const end = bounds.endOf(start)
    expect(start).toBeLessThanOrEqual(time)
    expect(end).toBeGreaterThan(time)
    expect(bounds.startOf(end)).toBe(start)
    expect(bounds.startBefore(start)).toBeLessThan(start)
    expect(bounds.endOf(bounds.startBefore(start))).toBe(start)
  }
})

/** Sends a record for each hour between two times, and returns the windows: start, end and records. */
function hoursIn(options: WindowOptions, from: string, to: string): unknown[] {
  const app = streams('zones')
  const input = app.stream('in', { value: json<number>() }) as Stream<string, number>
  input
    .window(options)
    .aggregate('days', { n: count() }, { emit: 'onClose' })
    .map(({ start, end, n }) => [new Date(start).toISOString(), new Date(end).toISOString(), n])
    .to('out')
  const driver = testDriver(app, { now: Date.parse(to) })
  for (let time = Date.parse(from); time < Date.parse(to); time += HOUR)
    driver.topic('in').send({ key: 'a', value: 1, timestamp: time })
  driver.advance('99d')
  return driver.topic('out').readValues()
}

it('days in Berlin have 23 and 25 hours when the clock changes', () => {
  const days = { tumbling: '1d', zone: 'Europe/Berlin' } as const
  expect(hoursIn(days, '2026-03-28T00:00+01:00', '2026-03-31T00:00+02:00')).toEqual([
    ['2026-03-27T23:00:00.000Z', '2026-03-28T23:00:00.000Z', 24],
    ['2026-03-28T23:00:00.000Z', '2026-03-29T22:00:00.000Z', 23],
    ['2026-03-29T22:00:00.000Z', '2026-03-30T22:00:00.000Z', 24],
  ])
  expect(hoursIn(days, '2026-10-25T00:00+02:00', '2026-10-26T00:00+01:00')).toEqual([
    ['2026-10-24T22:00:00.000Z', '2026-10-25T23:00:00.000Z', 25],
  ])
})

it('weeks begin on the day and at the hour of `align`', () => {
  const align = new Date('2026-01-05T06:00+01:00')
  const weeks = hoursIn(
    { tumbling: '7d', zone: 'Europe/Berlin', align },
    '2026-03-23T06:00+01:00',
    '2026-04-06T06:00+02:00',
  )
  expect(weeks).toEqual([
    ['2026-03-23T05:00:00.000Z', '2026-03-30T04:00:00.000Z', 167],
    ['2026-03-30T04:00:00.000Z', '2026-04-06T04:00:00.000Z', 168],
  ])
})

it('hopping windows of days overlap', () => {
  const options = { hopping: '2d', every: '1d', zone: 'Europe/Berlin' } as const
  expect(hoursIn(options, '2026-03-29T00:00+01:00', '2026-03-31T00:00+02:00')).toEqual([
    ['2026-03-27T23:00:00.000Z', '2026-03-29T22:00:00.000Z', 23],
    ['2026-03-28T23:00:00.000Z', '2026-03-30T22:00:00.000Z', 47],
    ['2026-03-29T22:00:00.000Z', '2026-03-31T22:00:00.000Z', 24],
  ])
})

it('months have the length of the calendar, in UTC unless they have a zone', () => {
  expect(
    hoursIn({ tumbling: '1mo', zone: 'Europe/Berlin' }, '2028-02-01T00:00+01:00', '2028-04-01T00:00+02:00'),
  ).toEqual([
    ['2028-01-31T23:00:00.000Z', '2028-02-29T23:00:00.000Z', 29 * 24],
    ['2028-02-29T23:00:00.000Z', '2028-03-31T22:00:00.000Z', 31 * 24 - 1],
  ])
  expect(hoursIn({ tumbling: '3mo' }, '2025-12-31T23:00Z', '2026-01-01T02:00Z')).toEqual([
    ['2025-10-01T00:00:00.000Z', '2026-01-01T00:00:00.000Z', 1],
    ['2026-01-01T00:00:00.000Z', '2026-04-01T00:00:00.000Z', 2],
  ])
  expect(hoursIn({ hopping: '2mo', every: '1mo' }, '2026-02-28T00:00Z', '2026-03-01T00:00Z')).toEqual([
    ['2026-01-01T00:00:00.000Z', '2026-03-01T00:00:00.000Z', 24],
    ['2026-02-01T00:00:00.000Z', '2026-04-01T00:00:00.000Z', 24],
  ])
})

it('months that are aligned to the 31st start on the last day of a shorter month', () => {
  expect(hoursIn({ tumbling: '1mo', align: new Date('2026-05-31') }, '2026-02-27T23:00Z', '2026-02-28T02:00Z')).toEqual(
    [
      ['2026-01-31T00:00:00.000Z', '2026-02-28T00:00:00.000Z', 1],
      ['2026-02-28T00:00:00.000Z', '2026-03-31T00:00:00.000Z', 2],
    ],
  )
})

it('hours follow the local clock when it skips or repeats one', () => {
  const hours = { tumbling: '1h', zone: 'Europe/Berlin' } as const
  expect(hoursIn(hours, '2026-03-29T01:00+01:00', '2026-03-29T04:00+02:00')).toEqual([
    ['2026-03-29T00:00:00.000Z', '2026-03-29T01:00:00.000Z', 1],
    ['2026-03-29T01:00:00.000Z', '2026-03-29T02:00:00.000Z', 1],
  ])
  expect(hoursIn(hours, '2026-10-25T02:00+02:00', '2026-10-25T03:00+01:00')).toEqual([
    ['2026-10-25T00:00:00.000Z', '2026-10-25T02:00:00.000Z', 2],
  ])
  expect(hoursIn({ ...hours, tumbling: '3h' }, '2026-03-29T00:00+01:00', '2026-03-29T06:00+02:00')).toEqual([
    ['2026-03-28T23:00:00.000Z', '2026-03-29T01:00:00.000Z', 2],
    ['2026-03-29T01:00:00.000Z', '2026-03-29T04:00:00.000Z', 3],
  ])
})

it('a timer finds its month after the rules of the zone have moved the end', () => {
  const bounds = new CalendarWindows({ zone: 'America/Asuncion', unit: 'months', size: 1, every: 1 })
  const start = bounds.lastStart(Date.UTC(2025, 2, 15))
  for (const shift of [-HOUR, HOUR]) expect(bounds.startOf(bounds.endOf(start) + shift)).toBe(start)
})

it('says what to do in a build of Node that lacks Temporal', () => {
  vi.stubGlobal('Temporal', undefined)
  onTestFinished(() => void vi.unstubAllGlobals())
  expect(() => hoursIn({ tumbling: '1mo' }, '2026-03-01T00:00Z', '2026-03-01T02:00Z')).toThrow('need Temporal')
})

it.each(['months', 'days', 'hours'] as const)('aligned windows of %s start where Temporal says', async (unit) => {
  const times = integer({ min: 0, max: 66 * 365 * 96 }).map((quarters) => (quarters * HOUR) / 4)
  await assert(
    property(constantFrom(...ZONES), times, integer({ min: -400, max: 400 }), (zone, alignMs, periods) => {
      const aligned = Temporal.Instant.fromEpochMilliseconds(alignMs).toZonedDateTimeISO(zone).toPlainDateTime()
      const local = aligned.add({ [unit]: periods })
      const first = local.toZonedDateTime(zone, { disambiguation: 'earlier' })
      const start = first.toPlainDateTime().equals(local) ? first : first.getTimeZoneTransition('next')
      const time = start?.epochMilliseconds as number
      expect(new CalendarWindows({ zone, unit, size: 1, every: 1, alignMs }).lastStart(time)).toBe(time)
    }),
    { numRuns: 500 },
  )
})

it('consults the calendar for each month, and not for each record', () => {
  const convert = vi.spyOn(Temporal.PlainDateTime.prototype, 'toZonedDateTime')
  onTestFinished(() => convert.mockRestore())
  hoursIn({ tumbling: '1mo', zone: 'PST' }, '2026-01-15T00:00Z', '2026-03-15T00:00Z')
  expect(convert.mock.calls.length).toBeGreaterThan(3)
  expect(convert.mock.calls.length).toBeLessThan(10)
})

it.each([
  [{ tumbling: '1d', zone: 'Europe/Berlni' }, /unknown time zone "Europe\/Berlni"/],
  [{ tumbling: '90m', zone: 'Europe/Berlin' }, /must span whole hours/],
  [{ hopping: '2h', every: '1h', zone: 'Europe/Berlin' }, /hopping ones whole days/],
  [{ tumbling: '1.5mo' }, /whole months, not "1.5mo"/],
  [{ tumbling: '0mo' }, /whole months/],
  [{ hopping: '3mo', every: '7d' }, /cannot start every 7d/],
  [{ hopping: '1mo', every: '2mo' }, /would skip records/],
  [{ session: '1h', zone: 'Europe/Berlin' } as unknown as WindowOptions, /session windows do not support zone/],
] satisfies [WindowOptions, RegExp][])('refuses %o', (options, message) => {
  const input = streams('zones').stream('in', { value: json<number>() }) as Stream<string, number>
  expect(() => input.window(options).aggregate('days', { n: count() }, { emit: 'onClose' })).toThrow(message)
})
