import { describe, expect, test } from 'vitest'
import { Standstill } from '../../../src/group/membership/standstill.ts'
import { PROCESS } from '../../../src/process-world.ts'

function standstill() {
  const clock = { nowMs: 0 }
  const closing = new AbortController()
  return {
    process: new Standstill(closing.signal, { ...PROCESS, wallMs: () => clock.nowMs }, () => undefined),
    clock,
    closing,
  }
}

describe('a process that stood still', () => {
  test('is trusted again when the coordinator has answered to a later request', async () => {
    const { process, clock } = standstill()
    const earlierMs = process.look()
    clock.nowMs += 10_000
    const { doubt } = process
    expect(doubt).not.toBeNull()
    process.confirmed(earlierMs)
    expect(process.doubt).toBe(doubt)
    process.confirmed(process.look())
    await doubt
    expect(process.doubt).toBeNull()
  })

  test('is not trusted for an answer from before a second standstill', () => {
    const { process, clock } = standstill()
    clock.nowMs += 4_000
    const sentMs = process.look()
    clock.nowMs += 60_000
    process.look()
    process.confirmed(sentMs)
    expect(process.doubt).not.toBeNull()
  })

  test('is trusted after a short pause', () => {
    const { process, clock } = standstill()
    clock.nowMs += 2_000
    expect(process.doubt).toBeNull()
  })

  test('waits no longer when its consumer closes', async () => {
    const { process, clock, closing } = standstill()
    clock.nowMs += 10_000
    const { doubt } = process
    closing.abort()
    await expect(doubt).resolves.toBeUndefined()
    clock.nowMs += 10_000
    expect(process.doubt).toBeNull()
  })
})
