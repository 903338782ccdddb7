import { describe, expect, test } from 'vitest'
import { LagWindow, worstStatus } from '../../src/lag/lag-window.ts'

const INTERVAL_MS = 60_000

/** A window with commits one minute apart, each with the log end at that time. */
function window(commits: readonly (readonly [offset: number, logEnd: number])[]): LagWindow {
  const seen = new LagWindow()
  commits.forEach(([offset, logEnd], at) => {
    const nowMs = at * INTERVAL_MS
    seen.addMeasurement({ offset, commitMs: nowMs, logEnd, nowMs })
  })
  return seen
}

const LAST_MS = 9 * INTERVAL_MS
const ten = (of: (at: number) => readonly [number, number]) => window(Array.from({ length: 10 }, (_, at) => of(at)))

describe('the status of a group on a partition is', () => {
  test('OK without lag, however old the last commit is', () => {
    const seen = ten((at) => [at, at])
    expect([seen.status(LAST_MS * 100), seen.records]).toEqual(['OK', 0])
  })

  test('OK when the lag was zero at some time in the window', () => {
    expect(ten((at) => (at === 4 ? [40, 40] : [at * 10, at * 20 + 1])).status(LAST_MS)).toBe('OK')
  })

  test('OK when the lag sometimes shrinks', () => {
    expect(ten((at) => [at * 10, at * 10 + (at === 7 ? 4 : 5 + at)]).status(LAST_MS)).toBe('OK')
  })

  test('WARN when offsets rise and the lag never shrinks', () => {
    expect(ten((at) => [at * 10, at * 20 + 5]).status(LAST_MS)).toBe('WARN')
    expect(ten((at) => [at * 10, at * 10 + 5]).status(LAST_MS), 'the same lag all the time').toBe('WARN')
  })

  test('STALL when the same offset is committed repeatedly and the lag does not shrink', () => {
    expect(ten((at) => [7, 20 + at]).status(LAST_MS)).toBe('STALL')
    expect(ten(() => [7, 20]).status(LAST_MS)).toBe('STALL')
  })

  test('REWIND when an offset is lower than the one before', () => {
    expect(ten((at) => [at === 5 ? 1 : at * 10, at * 20 + 5]).status(LAST_MS)).toBe('REWIND')
    expect(
      window([
        [9, 20],
        [3, 20],
      ]).status(INTERVAL_MS),
      'in a window that is not full',
    ).toBe('REWIND')
  })

  test('STOP when there was no commit for longer than the window usually takes', () => {
    const seen = ten((at) => [at * 10, at * 10 + 5])
    expect(seen.status(2 * LAST_MS)).toBe('WARN')
    expect(seen.status(2 * LAST_MS + 1)).toBe('STOP')
  })

  test('STOP even if the lag was zero at some time in the window', () => {
    expect(ten((at) => [at, at === 3 ? 3 : 100]).status(2 * LAST_MS + 1)).toBe('STOP')
  })

  test('not STOP when there was no lag at one of the last measurements', () => {
    const seen = ten((at) => [at, at])
    seen.addMeasurement({ offset: 9, commitMs: LAST_MS, logEnd: 500, nowMs: LAST_MS * 9 })
    expect([seen.status(LAST_MS * 9), seen.records]).toEqual(['OK', 491])
    for (let looks = 0; looks < 10; looks++)
      seen.addMeasurement({ offset: 9, commitMs: LAST_MS, logEnd: 500, nowMs: LAST_MS * 10 })
    expect(seen.status(LAST_MS * 10)).toBe('STOP')
  })

  test('not WARN or STALL before the window is full, but STOP by its estimated duration', () => {
    const seen = window([
      [1, 10],
      [1, 12],
      [1, 14],
    ])
    expect([seen.status(2 * INTERVAL_MS), seen.completeness]).toEqual(['OK', 0.3])
    expect(seen.status(2 * INTERVAL_MS + 9 * INTERVAL_MS)).toBe('OK')
    expect(seen.status(2 * INTERVAL_MS + 9 * INTERVAL_MS + 1)).toBe('STOP')
    const once = window([[1, 10]])
    expect([once.status(300_000), once.status(300_001)]).toEqual(['OK', 'STOP'])
  })

  test('OK when the first two commits that were measured happened to come right after each other', () => {
    const seen = new LagWindow()
    seen.addMeasurement({ offset: 1, commitMs: 9_999, logEnd: 10, nowMs: 10_000 })
    seen.addMeasurement({ offset: 2, commitMs: 10_001, logEnd: 10, nowMs: 20_000 })
    expect([20_000, 310_001, 310_002].map((nowMs) => seen.status(nowMs))).toEqual(['OK', 'OK', 'STOP'])
  })

  test('OK before the first commit', () => {
    expect([new LagWindow().status(5), new LagWindow().records]).toEqual(['OK', null])
  })
})

test('a commit that is measured several times counts once', () => {
  const seen = new LagWindow()
  for (let at = 0; at < 30; at++) seen.addMeasurement({ offset: 4, commitMs: 1, logEnd: 9 + at, nowMs: at })
  expect([seen.completeness, seen.records]).toEqual([0.1, 34])
})

test('the lag is not negative when the log ends before the commit', () => {
  expect(window([[50, 20]]).records).toBe(0)
})

test('the status of a group is that of its worst partition', () => {
  expect(worstStatus([])).toBe('OK')
  expect(worstStatus(['OK', 'WARN', 'OK'])).toBe('WARN')
  expect(worstStatus(['REWIND', 'STOP', 'WARN'])).toBe('STOP')
})
