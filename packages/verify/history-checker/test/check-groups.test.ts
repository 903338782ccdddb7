import { ErrorCode } from '@millrace/base'
import { describe, expect, it } from 'vitest'
import { checkHistory } from '../src/check-history.ts'
import type { Operation } from '../src/operation.ts'

const BASE: Omit<Operation, 'kind'> = {
  client: 'member-1',
  invokedUs: 100,
  endedUs: 200,
  outcome: 'ok',
  topic: 'topic',
  partition: 0,
  values: [],
  group: 'group',
  generation: 1,
}

function claim(owner: string, more: Partial<Operation> = {}): Operation {
  return { ...BASE, kind: 'claim', owner, ...more }
}

function commit(from: number, more: Partial<Operation> = {}): Operation {
  return { ...BASE, kind: 'commit', from, ...more }
}

function committed(answer: number, more: Partial<Operation> = {}): Operation {
  return { ...BASE, kind: 'committed', answer, invokedUs: 300, endedUs: 400, ...more }
}

function broken(...history: readonly Operation[]): string[] {
  return [...new Set(checkHistory(history).map(({ invariant }) => invariant))]
}

describe('a partition in a consumer group', () => {
  it('has one owner in a generation, and may have another one in the next', () => {
    expect(broken(claim('a'), claim('a'), claim('b', { generation: 2 }))).toEqual([])
    expect(broken(claim('a'), claim('b', { partition: 1 }), claim('b', { group: 'other' }))).toEqual([])
    expect(broken(claim('a'), claim('b'))).toEqual(['two-owners'])
  })
})

describe('the committed offset of a group', () => {
  it('is returned from then on, or a later offset', () => {
    expect(broken(commit(5), committed(5))).toEqual([])
    expect(broken(commit(5), commit(7, { outcome: 'info' }), committed(7))).toEqual([])
    expect(broken(commit(5, { endedUs: 350 }), committed(-1))).toEqual([])
    expect(broken(commit(5), commit(7, { outcome: 'info' }), committed(5))).toEqual([])
    expect(broken(commit(5), committed(4))).toContain('commit-lost')
    expect(broken(commit(5), committed(-1))).toEqual(['commit-forgotten'])
  })

  it('is returned from then on after it was returned once', () => {
    const later = { invokedUs: 500, endedUs: 600 }
    const asked = [commit(5), commit(7, { outcome: 'info' }), committed(7)]
    expect(broken(...asked, committed(7, later))).toEqual([])
    expect(broken(...asked, committed(5, later))).toEqual(['commit-lost'])
  })

  it('may go back if a commit without an answer arrives late within the generation', () => {
    const given = commit(3, { invokedUs: 50, endedUs: 90, outcome: 'info' })
    const next = { invokedUs: 500, endedUs: 600 }
    expect(broken(given, commit(5), committed(3), commit(4, next))).toEqual([])
    expect(
      broken(given, commit(5), committed(3), committed(5, next), commit(4, { invokedUs: 700, endedUs: 800 })),
    ).toEqual(['commit-moved-back'])
    expect(broken({ ...given, error: 25 }, commit(5), committed(3))).toEqual(['commit-lost'])
    expect(broken(given, commit(5, { generation: 2 }), committed(3))).toEqual(['commit-lost'])
    expect(broken(given, commit(5), committed(4))).toContain('commit-lost')
    expect(broken(given, commit(5), commit(3, { invokedUs: 250, endedUs: 260 }))).toEqual(['commit-moved-back'])
  })

  it('may go back once if the member resets its offset after a leader has failed during a deletion', () => {
    const at = (invokedUs: number) => ({ invokedUs, endedUs: invokedUs + 10 })
    const deletion: Operation = { ...BASE, kind: 'admin', asked: 'delete-records', from: 29, outcome: 'info' }
    const error = ErrorCode.OFFSET_OUT_OF_RANGE
    const rejected: Operation = { ...BASE, ...at(210), kind: 'poll', from: 26, outcome: 'fail', error }
    const lookup: Operation = { ...BASE, ...at(230), kind: 'lookup', asked: 'earliest', answer: 17 }
    const reset = [commit(26), deletion, rejected, lookup]
    const lower = commit(21, at(250))
    expect(broken(...reset, lower, committed(21))).toEqual([])
    expect(broken(...reset, { ...lower, outcome: 'info' }, committed(21))).toEqual([])
    expect(broken(commit(26), deletion, lookup, lower)).toEqual(['commit-moved-back'])
    expect(broken(...reset, commit(16, at(250)))).toEqual(['commit-moved-back'])
    expect(broken(...reset, { ...lower, client: 'member-2' })).toEqual(['commit-moved-back'])
    expect(broken(...reset, lower, commit(20, at(270)))).toEqual(['commit-moved-back'])
    expect(broken(...reset, lower, commit(25, at(270)), committed(21))).toEqual(['commit-lost'])
    expect(broken(commit(21, at(0)), ...reset, committed(21))).toEqual(['commit-lost'])
  })

  it('was committed by a member', () => {
    expect(broken(committed(3))).toEqual(['phantom-commit'])
    expect(broken(commit(3, { invokedUs: 500, endedUs: 600 }), committed(3))).toEqual(['phantom-commit'])
  })

  it('does not go back with a later commit', () => {
    const later = { invokedUs: 250, endedUs: 260 }
    expect(broken(commit(5), commit(6, later))).toEqual([])
    expect(broken(commit(5), commit(4, { ...later, outcome: 'info' }))).toEqual([])
    expect(broken(commit(5), commit(4, later))).toEqual(['commit-moved-back'])
  })
})
