import { expect, it } from 'vitest'
import { type CopyState, type CopyStatus, migrationState } from '../src/index.ts'

const IN_STEP = { state: 'in step', endOffset: 9, sourceEnd: 9, behindMs: 0, problem: null, warning: null } as const

function viewOf(partitions: number, ...changes: readonly Partial<CopyStatus>[]): CopyState | undefined {
  const copies = changes.map((change, partition) => ({
    ...IN_STEP,
    topic: 'orders',
    source: 'old',
    partition,
    ...change,
  }))
  const topic = { name: 'orders', source: 'old', partitions, isPromoted: false }
  return migrationState([topic], [{ node: 1, problem: null, copies }]).copies[0]
}

it('a copy is not caught up while something fails, and unknown until its leader has a response from the source', () => {
  expect(viewOf(1, { problem: 'no answer' })).toMatchObject({ state: 'copying' })
  expect(viewOf(1, { state: 'copying', sourceEnd: null })).toMatchObject({ state: 'unknown' })
})

it('a copy that lacks records which the source has deleted is caught up, with a warning', () => {
  const warning = 'the source deleted offset 7 before it was copied'
  expect(viewOf(1, { warning })).toMatchObject({ state: 'in step', problems: [], warnings: [`orders-0: ${warning}`] })
})

it('nothing is known of a copy while one of its leaders does not report', () => {
  expect(viewOf(2, {})).toMatchObject({ state: 'unknown', missing: null, behindMs: null })
})

it('names a partition that has stopped before one that fails for a moment', () => {
  expect(viewOf(2, { state: 'copying', problem: 'no answer' }, { state: 'stopped', problem: 'lost' })).toMatchObject({
    state: 'stopped',
    problems: ['orders-1: lost', 'orders-0: no answer'],
  })
})
