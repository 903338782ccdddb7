// Plants bugs into the journal, one at a time. The random operations must find each of them, or they would prove nothing.
import type { Done } from '@millrace/base'
import { afterEach, describe, expect, it } from 'vitest'
import { Shortages } from '../src/disk/shortages.ts'
import { SyncScheduler, type SyncWork } from '../src/disk/sync-scheduler.ts'
import type { Segment } from '../src/segment/segment.ts'
import { TailCache } from '../src/segment/tail-cache.ts'
import { JournalCheckpoints } from '../src/journal/checkpoints.ts'
import { Journal } from '../src/journal/journal.ts'
import { LogRetention } from '../src/log/retention.ts'
import { LogSync } from '../src/log/sync.ts'
import { LogTruncation } from '../src/log/truncation.ts'
import { LogWriter } from '../src/log/writer.ts'
import { DirectoryOpening } from '../src/directory/opening.ts'
import { Life } from './life.ts'
import { plant, plantValue, restore } from './planting.ts'
import { TestRandom } from './sim-world.ts'

const MOST_SEEDS = 60

afterEach(restore)

const succeed = (done: Done<void>): void => done(null)

const BUGS: Readonly<Record<string, () => void>> = {
  'a durable report before the write has ended': () =>
    plant(
      Journal,
      'writeGroup',
      (right) =>
        function (this: { report(group: object): void }, group: { entries: object[] }) {
          this.report({ entries: group.entries.map((entry) => ({ ...entry, slab: null, done: null })) })
          right.call(this as never, group as never)
        },
    ),
  'a journal file that is reused before its checkpoint': () =>
    plant(
      JournalCheckpoints,
      'begin',
      () =>
        function (this: { firstNeeded: number; firstPending(): number }) {
          this.firstNeeded = this.firstPending()
        },
    ),
  'a checkpoint without a sync of the segments': () => plant(SyncScheduler, 'sync', () => succeed),
  'a sync that is reported but not done': () =>
    plant(
      LogSync,
      'beginSync',
      (right) =>
        function (this: LogSync) {
          return { ...(right.call(this as never) as SyncWork), run: succeed }
        },
    ),
  'groups of an earlier journal that count as new': () =>
    plant(TestRandom, 'fill', () => (into: Uint8Array) => into.fill(7)),
  'a truncation that is not in the journal': () => plant(Journal, 'changed', () => () => undefined),
  'files that are truncated before the journal has that': () =>
    plant(LogTruncation, 'mustWaitForJournal', () => () => false),
  'a checkpoint that covers a truncation that is not done yet': () =>
    plant(
      JournalCheckpoints,
      'begin',
      (right) =>
        function (this: { firstPending(): number }) {
          const { firstPending } = this
          this.firstPending = () => firstPending() + 1
          right.call(this as never)
          this.firstPending = firstPending
        },
    ),
  'memory that is reused before it was written': () => {
    plant(TailCache, 'pin', () => () => undefined)
    plant(
      Journal,
      'report',
      (right) =>
        function (this: object, group: { entries: object[] }) {
          return right.call(
            this as never,
            { entries: group.entries.map((entry) => ({ ...entry, slab: null })) } as never,
          )
        },
    )
  },
  'a journal that is dropped before the replayed records are synced': () =>
    plant(DirectoryOpening, 'settleReplayed', () => succeed),
  'a checkpoint of the journal while a truncation waits': () => plantValue(LogTruncation, 'isUnfinished', false),
  'new segments with the names of removed ones': () => plant(LogTruncation, 'freeNames', () => () => undefined),
  'retention above the high watermark': () =>
    plant(
      LogRetention,
      'deletable',
      (right) =>
        function (this: never, _below: number, nowMs: number) {
          return right.call(this, Number.MAX_SAFE_INTEGER as never, nowMs as never)
        },
    ),
  'a lack of file handles or memory that is not waited for': () =>
    plant(Shortages, 'met', () => (error: unknown) => {
      throw error
    }),
  'a jitter above the age of a segment': () =>
    plant(
      LogWriter,
      'emptySegment',
      (right) =>
        function (this: never, ...args: never[]) {
          const segment = right.apply(this, args) as Segment
          segment.jitter *= 100
          return segment
        },
    ),
  'a log whose creation is not in the journal': () =>
    plant(Journal, 'begins', () => (_key: unknown, _offset: unknown, done: Done<void>) => done(null)),
}

describe('random operations find', () => {
  it.each(Object.keys(BUGS))('%s', (bug) => {
    BUGS[bug]?.()
    let found = 0
    for (let seed = 1; seed <= MOST_SEEDS && found === 0; seed++)
      try {
        new Life(seed).live(250)
      } catch {
        found = seed
      }
    expect(found).toBeGreaterThan(0)
  })
})
