import { describe, expect, inject, it } from 'vitest'
import type { PartitionLog } from '../../src/index.ts'
import { createLog, type Opened, openDirectory, readAll } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'
import {
  latestOf,
  recordsOf,
  reopen,
  commitAndCheckpoint,
  COMPACTED,
  keyedBatch,
  UNLIMITED,
} from './compaction-fixture.ts'

/** The number of steps between the crash points that are tested. `npm run hunt` tests every step. */
const STRIDE = inject('depth') > 1 ? 1 : 3

describe('a crash at any step of a pass', () => {
  interface Made extends Opened {
    readonly log: PartitionLog
  }
  /** Creates a log to compact. If `journaled` is true, the journal still holds the whole log, so startup replays it. */
  function made(journaled = false): Made {
    const opened = openDirectory(new SimWorld(5), { tailCacheBytes: 0 })
    const { log } = createLog(opened, { ...COMPACTED, segmentBytes: 700 })
    for (let i = 0; i < 36; i++)
      log.append([keyedBatch({ at: i, records: [{ key: `k${i % 4}`, value: `v${'x'.repeat(i)}` }] })], 0)
    commitAndCheckpoint(opened, log)
    if (!journaled) {
      opened.world.run(61_000_000)
      log.append([keyedBatch({ at: 36, records: [{ key: 'last', value: 'v' }] })], 0)
      commitAndCheckpoint(opened, log)
    }
    return { ...opened, log }
  }

  it.each([
    ['power', false],
    ['worst', false],
    ['process', false],
    ['process', true],
  ] as const)('(%s, journaled: %s) leaves a log that startup recovers completely', (how, journaled) => {
    const whole = made(journaled)
    const wanted = latestOf(recordsOf(readAll(whole.world, whole.log)))
    let finished = false
    const sizes = new Set<number>()
    for (let steps = 0; !finished; steps += STRIDE) {
      const of = made(journaled)
      of.directory.compact(UNLIMITED)
      for (let i = 0; i < steps; i++) of.world.step()
      finished = of.world.lines.some(({ event }) => event === 'log compacted')
      of.world.kill()
      if (how === 'power') of.world.disk.crash(new TestRandom(steps))
      else if (how === 'worst') of.world.disk.loseUnsynced()
      const again = reopen(of, 9)
      expect([again.log.quarantined, again.log.endOffset]).toEqual([null, of.log.endOffset])
      expect(latestOf(recordsOf(readAll(again.world, again.log)))).toEqual(wanted)
      expect(again.world.disk.paths().filter((path) => /cleaned$|swapping/.test(path))).toEqual([])
      sizes.add(again.log.sizeBytes)
      expect(steps).toBeLessThan(2000)
    }
    expect(sizes.size).toBeGreaterThan(journaled ? 0 : 4)
  })
})
