import { streams, testDriver } from '@millrace/streams'
import { expect, it } from 'vitest'
import { sorted } from '../steps/events.ts'
import { answersOf, type Result, resultsOf } from './answers.ts'
import { nexmarkEvents } from './events.ts'
import { QUERIES } from './queries.ts'

const STEP_MS = 40
const WINDOW_MS = 10_000
const start = Date.UTC(2026, 0, 1)
const events = nexmarkEvents({ count: 3000, start, stepMs: STEP_MS })

function run(query: string): readonly Result[] {
  const app = streams(`nexmark-${query}`)
  QUERIES[query]?.(app)
  const driver = testDriver(app, { now: start })
  for (const value of events) {
    driver.topic('events').send({ value })
    driver.advance(STEP_MS)
  }
  driver.advance('1h')
  return driver.topic('out').read()
}

it.each(Object.keys(QUERIES))('the results of NEXMark query %s equal those of plain code', (query) => {
  const answers = answersOf(query, events)
  expect(answers.length).toBeGreaterThan(3)
  expect(resultsOf(query, run(query))).toEqual(answers)
})

it('query q12 counts bids by the time of their arrival', () => {
  const arrivals = events.flatMap((event, index) =>
    event.type === 'bid' ? [{ key: event.bidder, time: start + index * STEP_MS }] : [],
  )
  const windows = Map.groupBy(arrivals, ({ key, time }) => `${key} ${Math.floor(time / WINDOW_MS)}`)
  const wanted = Array.from(windows.values(), (list) => {
    const { key = 0, time = 0 } = list[0] ?? {}
    const begin = Math.floor(time / WINDOW_MS) * WINDOW_MS
    return { key, start: begin, end: begin + WINDOW_MS, n: list.length }
  })
  expect(sorted(run('q12').map(({ value }) => value))).toEqual(sorted(wanted))
})
