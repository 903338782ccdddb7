import { json } from '@millrace/client'
import { bytes, streams, testDriver } from '@millrace/streams'
import { assert, property } from 'fast-check'
import { expect, it } from 'vitest'
import { type Event, events } from './events.ts'

const TEXT = { value: json<string>() }

it('steps without state do what the methods of arrays do', async () => {
  await assert(
    property(events({ latestMs: 1000 }), (list) => {
      const seen: Event[] = []
      const app = streams('plain')
      const input = app.stream('in', { value: json<Event>() })
      input
        .map((event) => ({ ...event, value: event.value + 1 }))
        .filter(({ value }) => value % 2 === 0)
        .flatMap(({ value, key }) => Array.from({ length: value }, () => key))
        .to('chain')
      const { small, odd, rest } = input.branch({
        small: ({ value }) => value < 3,
        odd: ({ value }) => value % 2 === 1,
      })
      small.to('small')
      odd.to('odd')
      small.merge(rest).to('merged')
      input
        .peek((event) => seen.push(event))
        .keyBy(({ value }) => value, { key: json<number>() })
        .to('by-value')
      const driver = testDriver(app)
      for (const event of list) driver.topic('in').send({ key: event.key, value: event, timestamp: event.time })

      const values = (topic: string): unknown[] => driver.topic(topic).readValues()
      expect(values('chain')).toEqual(
        list
          .filter(({ value }) => value % 2 === 1)
          .flatMap(({ key, value }) => Array.from({ length: value + 1 }, () => key)),
      )
      expect(values('small')).toEqual(list.filter(({ value }) => value < 3))
      expect(values('odd')).toEqual(list.filter(({ value }) => value >= 3 && value % 2 === 1))
      expect(values('merged')).toEqual(list.filter(({ value }) => value < 3 || value % 2 === 0))
      expect(
        driver
          .topic('by-value')
          .read()
          .map(({ key, timestamp }) => [key, timestamp]),
      ).toEqual(list.map(({ value, time }) => [value, time]))
      expect(seen).toEqual(list)
    }),
  )
})

it('passes bytes and headers on unchanged, also through a repartition topic', () => {
  const app = streams('bytes')
  app.stream(['a', 'b'], { key: bytes }).repartition('spread', { partitions: 3 }).to('out')
  expect(app.describe('json').internalTopics).toMatchObject([{ name: 'bytes-spread-repartition', partitions: 3 }])
  const driver = testDriver(app)
  const record = {
    key: Buffer.from([0, 255]),
    value: Buffer.from([1, 254]),
    timestamp: 5,
    headers: [{ key: 'trace', value: Buffer.from([7]) }],
  }
  for (const topic of ['a', 'b']) driver.topic(topic).send(record)
  expect(driver.topic('out').read()).toEqual([record, record])
})

it('both inputs of a merge reach the same side of a join', () => {
  const app = streams('merged')
  const [a, b, c] = [app.stream('a', TEXT), app.stream('b', TEXT), app.stream('c', TEXT)]
  a.merge(b)
    .join('joined', c, { within: '1m' }, (left, right) => left + right)
    .to('out')
  const driver = testDriver(app)
  for (const topic of ['a', 'b', 'c']) driver.topic(topic).send({ key: 'k', value: topic, timestamp: 1000 })
  expect(driver.topic('out').readValues()).toEqual(['ac', 'bc'])
})
