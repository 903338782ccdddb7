import type { QuorumDescription } from '@millrace/client'
import { expect, it } from 'vitest'
import { controllersTable } from '../../src/pages/brokers/controllers.ts'
import { textOf } from '../pages.ts'

/** The active controller's time, which deliberately differs from the local clock. */
const NOW_MS = 1e12

/**
 * Renders a quorum led by voter 1. Each argument is the time since another voter's last fetch, or null if it has never
 * fetched.
 */
function read(...silentMs: readonly (number | null)[]): string {
  const voters = [0, ...silentMs].map((ms, at) => {
    const lastFetch = ms === null ? -1 : NOW_MS - ms
    return { id: at + 1, directoryId: '', logEndOffset: 100, lastFetch, lastCaughtUp: lastFetch }
  })
  const quorum: QuorumDescription = {
    leaderId: 1,
    leaderEpoch: 1,
    highWatermark: 100,
    voters,
    observers: [],
    nodes: [],
  }
  return textOf({ main: controllersTable(quorum) })
}

it('shows when each member was last seen, by the clock of the active controller', () => {
  expect(read(100, 200)).toMatch(/1 of 3 may fail .* 2 voter 0 now 3 voter 0 now$/)
})

it('does not count an unresponsive controller among those that may still fail', () => {
  expect(read(100, 60_000)).toMatch(/no further failure tolerated .* 3 voter 0 1 min ago$/)
  expect(read(100, 200, 300, null)).toMatch(/1 more may fail .* 5 voter 0 not yet$/)
  expect(read(60_000, 60_000)).toContain('no quorum')
})
