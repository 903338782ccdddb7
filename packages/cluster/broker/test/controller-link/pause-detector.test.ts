import type { Clock } from '@millrace/base'
import { MemoryLogger } from '@millrace/runtime'
import { describe, expect, it } from 'vitest'
import { PauseDetector } from '../../src/controller-link/pause-detector.ts'

function detector(sessionMs: number) {
  let now = 0
  let paused = 0
  const clock: Clock = { monotonicUs: () => now, wallMs: () => 0 }
  const log = new MemoryLogger()
  const pauses = new PauseDetector(clock, log, sessionMs, () => paused++)
  return { detector: pauses, log, pass: (ms: number) => void (now += ms * 1000), paused: () => paused }
}

describe('a node that was paused', () => {
  it('does not serve after more than half a session timeout, until its epoch is confirmed', () => {
    const { detector: pauses, pass, paused, log } = detector(1000)
    pass(500)
    expect(pauses.mayServe()).toBe(true)
    pass(501)
    expect(pauses.mayServe()).toBe(false)
    pass(1)
    expect(pauses.mayServe()).toBe(false)
    expect(paused()).toBe(1)
    pauses.epochConfirmed()
    expect(pauses.mayServe()).toBe(true)
    expect(pauses.pauses).toBe(1)
    expect(log.lines.map(({ level }) => level)).toEqual(['warn', 'info'])
  })

  it('a second time needs a confirmation that began after the later pause', () => {
    const { detector: pauses, pass, paused } = detector(1000)
    pass(600)
    pauses.mayServe()
    pass(600)
    pauses.mayServe()
    expect(paused()).toBe(2)
  })
})
