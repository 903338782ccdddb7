import { expect, it } from 'vitest'
import { dateTimeText, settledUntil } from '../src/times.ts'

it.each([
  ['Europe/Berlin', '2025-10-26T01:00Z'],
  ['Europe/Berlin', '2025-03-30T01:00Z'],
  ['America/Santiago', '2025-04-06T03:00Z'],
  ['Australia/Lord_Howe', '2025-04-05T15:00Z'],
  ['Antarctica/Troll', '2025-10-26T01:00Z'],
])('local times in %s around %s are settled up to the earliest one that is still to come', (zone, change) => {
  const instants = Array.from({ length: 80 }, (_, at) => ({ ms: Date.parse(change) + (at - 40) * 300_000, nanos: 0 }))
  const texts = instants.map((now) => dateTimeText(now, zone))
  expect(instants.map((now) => dateTimeText(settledUntil(now, zone), zone))).toEqual(
    texts.map((_, at) => texts.slice(at).toSorted()[0]),
  )
})
