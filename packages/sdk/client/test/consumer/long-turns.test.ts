import { expect, it } from 'vitest'
import { Turns } from '../../src/consumer/turns.ts'

it.each([
  { partitions: 100, callMs: 0.002, calls: 32 },
  { partitions: 100, callMs: 0, calls: 32 },
  { partitions: 100, callMs: 1, calls: 1 },
  { partitions: 3, callMs: 0.002, calls: 1 },
])('each of $partitions partitions gets $calls calls of $callMs ms in its turn', ({ partitions, callMs, calls }) => {
  const cursors = Array.from({ length: partitions }, (_, id) => ({ id, topic: 'orders', queue: { isEmpty: false } }))
  const turns = new Turns<(typeof cursors)[number]>()
  for (const cursor of cursors) turns.add(cursor)
  const served = Array.from({ length: partitions * calls }, () => {
    const cursor = turns.next((offered) => offered)
    if (cursor !== null) turns.end(turns.start(cursor), callMs)
    return cursor?.id
  })
  expect(served).toEqual(cursors.flatMap(({ id }) => Array.from({ length: calls }, () => id)))
})
