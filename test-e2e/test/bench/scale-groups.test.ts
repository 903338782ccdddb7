import { expect, test } from 'vitest'
import { coordinatorFailover } from '../../src/bench/scale/groups.ts'

test('members keep their generation after a coordinator is killed, and its successor loads only their groups', () => {
  const size = { groups: 200, members: 1000, commits: 2 }
  const all = coordinatorFailover({ ...size, brokers: 1 })
  const fifth = coordinatorFailover({ ...size, brokers: 5 })
  expect([all.heard, fifth.heard]).toEqual([1000, 200])
  expect(fifth.loadedBytes).toBeLessThan(all.loadedBytes / 4)
})
