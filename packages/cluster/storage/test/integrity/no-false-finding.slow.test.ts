import { overrideLimits } from '@millrace/base'
import { expect, it } from 'vitest'
import { COMPACTED, keyedBatch, UNLIMITED } from '../compaction/compaction-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'
import { Replica } from './replica.ts'

const CONFIG = {
  ...COMPACTED,
  cleanupPolicy: ['compact', 'delete'],
  retentionBytes: 6000,
  deleteRetentionMs: 1,
} as const

/** Scrubs random segments without a pause, and counts the outcomes. */
function scrubForever(replica: Replica, counts: { intact: number; interrupted: number; findings: number }): void {
  const { log, world, integrity } = replica
  integrity.scrub(log.logStart + world.random.below(1 + log.endOffset - log.logStart), {}, (error, scrubbed) => {
    counts[error !== null ? 'interrupted' : scrubbed.isDamaged || scrubbed.hasRebuiltIndex ? 'findings' : 'intact']++
    world.timers.after(100, () => scrubForever(replica, counts))
  })
}

function change({ log, world, directory }: Replica, random: TestRandom, epoch: number): void {
  const between = (from: number, to: number): number => from + random.below(1 + Math.max(0, to - from))
  const committed = Math.max(log.highWatermark, log.logStart)
  const records = [
    {
      key: `${random.below(20)}`,
      value: random.chance(20) ? null : 'x'.repeat(random.below(300)),
      timestamp: world.clock.wallMs() + random.below(99),
    },
  ]
  if (random.chance(75)) return log.append([keyedBatch({ at: log.endOffset, epoch, records })], world.clock.wallMs())
  const changes = [
    () => log.truncate(between(committed, log.endOffset)),
    () => log.checkpointHighWatermark(between(committed, log.durableEnd)),
    () => log.advanceLogStart(Math.min(committed, log.logStart + 3)),
    () => log.applyRetention(committed, world.clock.wallMs()),
    () => directory.compact(UNLIMITED),
  ]
  changes[random.below(changes.length)]?.()
}

it('a scrub finds nothing in a log that is truncated, compacted, deleted and recovered meanwhile', () => {
  using _ = overrideLimits({ scrubChunkBytes: 512 })
  const counts = { intact: 0, interrupted: 0, findings: 0 }
  for (let seed = 0; seed < 40; seed++) {
    const random = new TestRandom(seed)
    let world = new SimWorld(seed)
    for (let life = 0; life < 3; life++) {
      const replica = new Replica(world, CONFIG)
      scrubForever(replica, counts)
      for (let step = 0; step < 200; step++) {
        change(replica, random, 1000 * life + replica.log.generation)
        for (let events = random.below(20); events > 0; events--) world.step()
      }
      const findings = world.lines.filter(({ event }) => /damaged|does not match/.test(event))
      expect([findings, counts.findings, replica.log.quarantined], `seed ${seed}`).toEqual([[], 0, null])
      world.kill()
      world.disk.crash(random)
      world = new SimWorld(seed + life, world.disk)
    }
  }
  expect(counts.intact).toBeGreaterThan(1000)
  expect(counts.interrupted).toBeGreaterThan(100)
})
