import { expect, test } from 'vitest'
import { deadLetterTopicsPage } from '../../src/pages/dead-letters/topics-page.ts'
import { show, textOf } from '../pages.ts'
import { snapshot, topic } from '../snapshot.ts'

test('dead letter topics are recognized by their names, without reading them', async () => {
  const found = ['a.dead', 'b-dlt', 'c.DLT', 'deadletter-d', 'dlq.e', 'fDLQ']
  const topics = [...found, 'orders', 'deadlines', 'a.dead.sent-back'].map((name) => topic(name))
  const { data } = await show(deadLetterTopicsPage, snapshot({ topics }))
  expect(data).toMatchObject({ topics: found.map((name) => ({ name })) })
})

test('any other topic can be opened by its name', async () => {
  expect(textOf(await show(deadLetterTopicsPage, snapshot()))).toMatch(
    /No dead letter topics found .* Open another topic/,
  )
  expect((await show(deadLetterTopicsPage, snapshot(), { topic: ' failed/x ' })).to).toBe('/dead-letters/failed%2Fx')
})
