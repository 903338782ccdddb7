import { LIMITS } from '@millrace/base'
import { expect, it } from 'vitest'
import { JournalBacklog } from '../../src/journal/backlog.ts'
import { SimWorld } from '../sim-world.ts'

it('the backlog drains although small appends take all the room that it offers', () => {
  let drains = 0
  const backlog = new JournalBacklog(new SimWorld(1), '/data', () => drains++)
  const group = Array.from({ length: 100 }, () => ({ bytes: 1000 }))
  while (!backlog.isTooLarge) backlog.add(1000)
  for (let bytes = 0; bytes < 2 * LIMITS.journalBacklogBytes && backlog.isTooLarge; bytes += 100_000) {
    expect(backlog.room(0, 100)).toBeGreaterThan(1000)
    while (backlog.room(0, 100) >= 1000) backlog.add(1000)
    backlog.written(group)
  }
  expect(drains).toBe(1)
})
