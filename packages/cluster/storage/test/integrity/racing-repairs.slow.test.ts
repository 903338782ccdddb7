import { overrideLimits } from '@millrace/base'
import { expect, it } from 'vitest'
import type { Donor } from '../../src/index.ts'
import { batchAt, SMALL } from '../log-fixture.ts'
import { SimWorld, TestRandom } from '../sim-world.ts'
import { Replica } from './replica.ts'

const CONFIG = { ...SMALL, retentionMs: -1, retentionBytes: 12_000 }
const NOT_COMPACTED = { cleanedEnd: 0, compactedEnd: 0, purgedEnd: 0, hasMarkers: false }
const hex = (batches: readonly Uint8Array[]): string => Buffer.concat(batches).toString('hex')

/** A donor that has the batches that the log should have, one for each offset. */
function donorOf({ world }: Replica, written: readonly Uint8Array[]): Donor {
  return ({ from, below }, done) => {
    const batches = Buffer.concat(written.slice(from, Math.min(below, from + 3)))
    world.timers.after(50, () => done(batches.length === 0 ? null : { ...NOT_COMPACTED, batches }))
  }
}

function repairForever(replica: Replica, donor: Donor, counts: Record<string, number>): void {
  const { log, world, integrity } = replica
  const again = (): void => void world.timers.after(100, () => repairForever(replica, donor, counts))
  integrity.scrub(log.logStart + world.random.below(1 + log.endOffset - log.logStart), {}, () =>
    integrity.confirm(() => {
      const [damage] = integrity.damage
      if (damage === undefined) return again()
      integrity.repair(damage, [donor], (failure) => {
        const outcome = failure?.kind ?? 'repaired'
        counts[outcome] = (counts[outcome] ?? 0) + 1
        again()
      })
    }),
  )
}

function change(replica: Replica, written: Uint8Array[], random: TestRandom, epoch: number): void {
  const { log, world } = replica
  const between = (from: number, to: number): number => from + random.below(1 + Math.max(0, to - from))
  const committed = Math.max(log.highWatermark, log.logStart)
  if (random.chance(70)) {
    written.push(batchAt({ at: log.endOffset, epoch, bytes: between(1, 400) }))
    return log.append(written.slice(-1), world.clock.wallMs())
  }
  const damage = (): void => {
    const path = replica.path(random.below(log.inspection.segments.length))
    const { size } = world.disk.file(path)
    // The header stays intact, because a truncation that cannot read it quarantines the log.
    const batch = written[Number(/(\d+)\.log/.exec(path)?.[1])]
    if (batch !== undefined && size >= batch.length) replica.flip(path, batch.length - 1, random.below(8))
  }
  const changes = [
    () => log.truncate((written.length = between(committed, log.endOffset))),
    () => log.checkpointHighWatermark(between(committed, log.durableEnd)),
    () => log.advanceLogStart(Math.min(committed, log.logStart + 3)),
    () => log.applyRetention(committed, world.clock.wallMs()),
    damage,
  ]
  changes[random.below(changes.length)]?.()
}

function isReadable(replica: Replica): boolean {
  try {
    return Array.isArray(replica.batches)
  } catch {
    return false
  }
}

it('a repair changes no record of a log that is appended to, truncated and deleted meanwhile', () => {
  using _ = overrideLimits({ scrubChunkBytes: 512 })
  const counts: Record<string, number> = {}
  for (let seed = 0; seed < 60; seed++) {
    const random = new TestRandom(seed)
    const replica = new Replica(new SimWorld(seed), CONFIG)
    const { log, world } = replica
    const written: Uint8Array[] = []
    repairForever(replica, donorOf(replica, written), counts)
    for (let step = 0; step < 300; step++) {
      change(replica, written, random, log.generation)
      for (let events = random.below(40); events > 0; events--) world.step()
    }
    world.run(300_000)
    // The scrubs begin at random offsets, so the last damage may take longer to find.
    for (let waits = 0; waits < 10 && !isReadable(replica); waits++) world.run(300_000)
    expect(hex(replica.batches), `seed ${seed}`).toBe(hex(written.slice(log.logStart)))
    world.until(() => log.durableEnd === log.endOffset)
    world.kill()
    world.disk.crash(random)
    const restarted = new Replica(new SimWorld(seed, world.disk), CONFIG)
    expect(hex(restarted.batches), `seed ${seed}`).toBe(hex(written.slice(restarted.log.logStart)))
  }
  expect(counts['repaired']).toBeGreaterThan(100)
  expect(counts['busy']).toBeGreaterThan(20)
})
