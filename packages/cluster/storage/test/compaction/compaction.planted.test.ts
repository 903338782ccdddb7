// Plants bugs into compaction and retention, one at a time. The random compaction scenario must detect each of them.
import type { Done, IoError } from '@millrace/base'
import { computeCrc, isControl, recordCount, writeInt32 } from '@millrace/records'
import { afterEach, describe, expect, it } from 'vitest'
import type { Segment } from '../../src/segment/segment.ts'
import { LogEndCheck } from '../../src/log/end-check.ts'
import { LogReader } from '../../src/log/reader.ts'
import { LogSearch } from '../../src/log/search.ts'
import { RecordCleaner } from '../../src/compaction/batch-cleaner.ts'
import { CompactedFile } from '../../src/compaction/compacted-file.ts'
import { CompactionPass } from '../../src/compaction/pass.ts'
import { CompactedTransactions } from '../../src/compaction/transactions.ts'
import { isFound, plant, restore } from '../planting.ts'
import { CompactionLife } from './compaction-scenario.ts'

const MAX_SEEDS = 100

afterEach(restore)

const BUGS: Readonly<Record<string, () => void>> = {
  'a batch without records that is marked as compressed': () =>
    plant(
      CompactedFile,
      'retain',
      (right) =>
        function (this: object, batch: Uint8Array, changed: boolean) {
          if (changed && recordCount(batch, 0) === 0 && !isControl(batch, 0)) {
            batch[22]! |= 1
            writeInt32(batch, 17, computeCrc(batch, 0))
          }
          right.call(this as never, batch as never, changed as never)
        },
    ),
  'a delete horizon that does not fit into the header': () =>
    plant(RecordCleaner, 'horizonFrom', () => (timeMs: number) => timeMs),
  'a compaction before the check of a log that was idle before a crash': () => {
    plant(LogReader, 'checkEnd', () => (done: Done<void>) => done(null))
    plant(
      LogEndCheck,
      'end',
      (right) =>
        function (this: LogEndCheck, error: IoError | null) {
          this['segment'].removed = false
          right.call(this as never, error as never)
        },
    )
  },
  'a commit marker that goes before its records': () =>
    plant(
      CompactedTransactions,
      'keepsMarker',
      (right) =>
        function (this: CompactedTransactions, batch: Uint8Array) {
          this['withRecords'].clear()
          return right.call(this as never, batch as never)
        },
    ),
  'a tombstone that goes although an earlier segment has a batch that was not read': () =>
    plant(
      CompactionPass,
      'createCleaner',
      (right) =>
        function (this: CompactionPass, output: unknown) {
          this['hasUnread'] = false
          return right.call(this as never, output as never)
        },
    ),
  'a search for the newest record that finds a deleted one': () =>
    plant(
      LogSearch,
      'visibleMax',
      () =>
        function (this: LogSearch, segment: Segment, done: Done<number>) {
          this['segmentMax'](segment, done)
        },
    ),
}

describe('the random compaction scenario detects', () => {
  it.each(Object.keys(BUGS))('%s', (bug) => {
    BUGS[bug]?.()
    expect(isFound(MAX_SEEDS, (seed) => new CompactionLife(seed).run(120))).toBe(true)
  })
})
