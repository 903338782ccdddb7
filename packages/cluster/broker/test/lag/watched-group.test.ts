import { expect, test } from 'vitest'
import { WatchedGroup } from '../../src/lag/watched-group.ts'

test('the commits of a deleted topic say nothing about a new one of the same name', () => {
  const group = new WatchedGroup(0, 1)
  const commit = (id: string, offset: number, atMs: number): void => {
    const committed = { topic: 't', partition: 0, offset, leaderEpoch: -1, metadata: '', commitMs: atMs }
    group.addCommit(committed, { id, logEnd: offset + 5, nowMs: atMs })
    group.endScan(1)
  }
  for (const atMs of [1000, 2000]) commit('old', 1000 + atMs, atMs)
  commit('new', 10, 3000)
  expect(group.window('t', 0)?.status(3000)).toBe('OK')
  commit('new', 5, 4000)
  expect(group.window('t', 0)?.status(4000)).toBe('REWIND')
})
