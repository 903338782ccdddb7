import { type Done, IoError } from '@millrace/base'
import { describe, expect, test } from 'vitest'
import type { SegmentedLog } from '../../src/log/partition-log.ts'
import { batchAt, createLog, openDirectory } from '../log-fixture.ts'
import { SimWorld } from '../sim-world.ts'

const CALLS: Record<string, (log: SegmentedLog, done: Done<void>) => void> = {
  'a flush': (log, done) => log.sync.flush(done),
  'a release of the journal': (log, done) => log.deps.journal?.releaseRecords(log, done),
  'a journal entry': (log, done) => log.deps.journal?.addNoOp(done),
}

describe.each(Object.keys(CALLS))('%s calls back once', (call) => {
  test.each(['the log is deleted', 'the directory fails'])('whenever %s', (event) => {
    for (let steps = -1; steps < 12; steps++) {
      const world = new SimWorld(1)
      const opened = openDirectory(world)
      const log = createLog(opened).log as SegmentedLog
      const interrupt = (): void =>
        event === 'the log is deleted'
          ? opened.directory.delete(log)
          : log.deps.fail(new IoError('EIO', '/data', 'broken'))
      let calls = 0
      log.append([batchAt({ at: 0 })], 0)
      if (steps < 0) interrupt()
      CALLS[call]?.(log, () => calls++)
      for (let step = 0; step < steps; step++) world.step()
      if (steps >= 0) interrupt()
      world.run(1_000_000)
      expect(calls, `after ${steps} steps`).toBe(1)
    }
  })
})
