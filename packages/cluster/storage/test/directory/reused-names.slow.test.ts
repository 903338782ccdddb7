// Tests new segments that reuse the names of old segments whose files are not removed yet.
import { leaderEpoch } from '@millrace/records'
import { describe, expect, it } from 'vitest'
import type { FlushMode, PartitionLog } from '../../src/index.ts'
import type { Segment } from '../../src/segment/segment.ts'
import { batchAt, createLog, type Opened, openDirectory, readAll, SMALL } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

type Incarnation = Opened & { readonly log: PartitionLog }

function begin(flushMode: FlushMode): Incarnation {
  const opened = openDirectory(new SimWorld(1), { tailCacheBytes: 0, flushMode })
  const { log } = createLog(opened, { ...SMALL, retentionBytes: 4096 })
  const run = { ...opened, log }
  append(run, 100, 0)
  // Wait long enough for a checkpoint.
  opened.world.run(61_000_000)
  return run
}

function append({ log, world }: Incarnation, count: number, epoch: number): void {
  for (let i = 0; i < count; i++) log.append([batchAt({ at: log.endOffset, bytes: 320, epoch })], world.clock.wallMs())
}

/** Returns the leader epochs of all records at three times: now, after a minute, and after a crash. */
function epochs({ log, world }: Incarnation): string[] {
  const now = epochsOf(world, log)
  world.run(61_000_000)
  const later = epochsOf(world, log)
  world.kill()
  const after = openDirectory(new SimWorld(2, world.disk))
  return [now, later, epochsOf(after.world, after.found.logs[0] as PartitionLog)]
}

function epochsOf(world: SimWorld, log: PartitionLog): string {
  return readAll(world, log)
    .map((batch) => leaderEpoch(batch, 0))
    .join('')
}

describe.each([['fsync'], ['pagecache']] as const)('a log that restarts at offset 0 (%s)', (flushMode) => {
  it.each([5, 60])('keeps its %i new records while old segments are being deleted', (count) => {
    const run = begin(flushMode)
    run.log.applyRetention(100, 0)
    run.log.truncateFullyAt(0)
    append(run, count, 1)
    expect(new Set(epochs(run))).toEqual(new Set(['1'.repeat(count)]))
  })

  it('keeps the latest records after two restarts, while both sets of old segments are being deleted', () => {
    const run = begin(flushMode)
    run.log.applyRetention(100, 0)
    run.log.truncateFullyAt(0)
    append(run, 60, 1)
    run.log.applyRetention(60, 0)
    run.log.truncateFullyAt(0)
    append(run, 60, 2)
    expect(new Set(epochs(run))).toEqual(new Set(['2'.repeat(60)]))
  })

  it('keeps its new records after being deleted and recreated', () => {
    const run = begin(flushMode)
    run.log.applyRetention(100, 0)
    run.directory.delete(run.log)
    const again = { ...run, ...createLog(run) }
    append(again, 60, 1)
    expect(new Set(epochs(again))).toEqual(new Set(['1'.repeat(60)]))
  })

  it('does not serve reads of its predecessor after being deleted and recreated', () => {
    for (let delayUs = 0; delayUs <= 4000; delayUs += 200) {
      const run = begin(flushMode)
      const found: number[] = []
      for (const from of [20, 50])
        run.log.read(from, 1000, 100, (error, { parts }) => {
          if (error === null) found.push(...parts.map((batch) => leaderEpoch(batch, 0)))
        })
      // Reads of the old log must never see epoch 1, which belongs to the new log. A search that finds nothing is also
      // wrong, so record it as epoch 1.
      run.log.offsetForTimestamp(0, (error, hit) => error === null && found.push(hit?.leaderEpoch ?? 1))
      run.world.run(delayUs)
      run.directory.delete(run.log)
      const again = { ...run, ...createLog(run) }
      append(again, 30, 1)
      expect(new Set(epochs(again)), `after ${delayUs} us`).toEqual(new Set(['1'.repeat(30)]))
      expect(found).not.toContain(1)
      const { loaded } = Reflect.get(run.directory, 'indexes') as { readonly loaded: ReadonlyMap<Segment, number> }
      expect([...loaded.keys()].filter(({ removed }) => removed)).toEqual([])
    }
  })
})
