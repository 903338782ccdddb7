import { expect, it } from 'vitest'
import { OutageWatch } from '../../src/run/outage-watch.ts'
import { PROCESS } from '../../src/run/process-world.ts'
import type { World } from '../../src/run/world.ts'

/**
 * Simulates a cluster request during which the `OutageWatch` timer ticks at the given intervals. Returns the number of
 * seconds for which the watch then prevents inputs from becoming idle.
 */
async function heldSeconds(idleMs: number, ticksMs: readonly number[]): Promise<number> {
  let now = 0
  const every: World['every'] = (_, tick) => {
    for (const ms of ticksMs) {
      now += ms
      tick()
    }
    return PROCESS.after(Infinity, tick)
  }
  const watch = new OutageWatch({ world: { ...PROCESS, now: () => now, every }, settings: { clock: null }, idleMs })
  await watch.observe(Promise.resolve())
  const endedAt = now
  while (watch.isRecent) now += 10
  return Math.floor((now - endedAt) / 1_000)
}

it('gives producers the idle timeout to recover from an outage, but at most a minute', async () => {
  const outage = Array.from({ length: 60 }, () => 250)
  expect([await heldSeconds(10_000, outage), await heldSeconds(3_600_000, outage)]).toEqual([10, 60])
})

it('does not mistake a slow response or a stalled worker for an outage', async () => {
  expect([await heldSeconds(10_000, [250, 250, 250]), await heldSeconds(10_000, [15_000])]).toEqual([0, 0])
})
