// Plants bugs into the journal, one at a time. The random operations must find each of them, or they would prove nothing.
import type { Done } from '@millrace/base'
import { afterEach, describe, expect, it } from 'vitest'
import { Shortages } from '../src/disk/shortages.ts'
import { SyncScheduler, type SyncWork } from '../src/disk/sync-scheduler.ts'
import type { Segment } from '../src/segment/segment.ts'
import { TailCache } from '../src/segment/tail-cache.ts'
import { JournalCheckpoints } from '../src/journal/checkpoints.ts'
import { Journal } from '../src/journal/journal.ts'
import { LogChanges } from '../src/journal/changes.ts'
import { AppendSync } from '../src/log/append-sync.ts'
import type { SegmentedLog } from '../src/log/partition-log.ts'
import { LogRetention } from '../src/log/retention.ts'
import { LogSync } from '../src/log/sync.ts'
import { LogTruncation } from '../src/log/truncation.ts'
import { LogWriter } from '../src/log/writer.ts'
import { DirectoryOpening } from '../src/directory/opening.ts'
import { LargeAppendsLife, largeAppendsFor } from './large-appends-life.ts'
import { Life } from './life.ts'
import { plant, plantValue, restore } from './planting.ts'
import { TestRandom } from './sim-world.ts'

const MAX_SEEDS = 60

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

/** Changes a property of the log, or of a part of it, while it decides about a large append. */
function misleadSync(partOf: (log: SegmentedLog) => object, name: string, value: unknown): void {
  plant(
    AppendSync,
    'run',
    (right) =>
      function (this: { log: SegmentedLog }, ...args: never[]) {
        const part = partOf(this.log)
        const own = Object.getOwnPropertyDescriptor(part, name)
        Object.defineProperty(part, name, { configurable: true, value })
        right.apply(this as never, args)
        if (own === undefined) Reflect.deleteProperty(part, name)
        else Object.defineProperty(part, name, own)
      },
  )
}

const LARGE_APPEND_BUGS: Readonly<Record<string, () => void>> = {
  'a large append that is not synced': () =>
    plant(AppendSync, 'run', () => (_bytes: number, done: (isSynced: boolean) => void) => done(true)),
  'a large append that is synced before it is written': () =>
    misleadSync(
      (log) => log.writer,
      'writeOut',
      () => undefined,
    ),
  'a sync that counts for later appends': () =>
    plant(
      Journal,
      'dropBatches',
      (right) =>
        function (this: { pending: unknown[] }, synced: never) {
          return right.call(this as never, synced, this.pending.length as never)
        },
    ),
  'a large append after a segment or a name that is not on disk': () => plantValue(LogSync, 'lacksOnlyAppends', true),
  'a large append while the journal has a restart of its log': () => plant(Journal, 'needs', () => () => false),
  'a large append whose files are truncated before the journal has that': () =>
    plant(
      AppendSync,
      'run',
      (right) =>
        function (this: AppendSync, ...args: never[]) {
          right.apply(this as never, args)
          this.highestEnd = 0
        },
    ),
  'a truncation that does not lower the end of a large append': () =>
    plant(
      LogChanges,
      'truncate',
      (right) =>
        function (this: LogChanges, ...args: never[]) {
          const { syncedEnd } = this
          right.apply(this as never, args)
          this.syncedEnd = syncedEnd
        },
    ),
}

/** The first seed whose life violates an invariant; 0 if none does. */
function firstFinding(live: (seed: number) => void): number {
  for (let seed = 1; seed <= MAX_SEEDS; seed++)
    try {
      live(seed)
    } catch {
      return seed
    }
  return 0
}

describe('random operations find', () => {
  it.each(Object.keys(BUGS))('%s', (bug) => {
    BUGS[bug]?.()
    expect(firstFinding((seed) => new Life(seed).live(250))).toBeGreaterThan(0)
  })

  it.each(Object.keys(LARGE_APPEND_BUGS))('%s', (bug) => {
    LARGE_APPEND_BUGS[bug]?.()
    const live = (seed: number): void => {
      using _ = largeAppendsFor(seed)
      new LargeAppendsLife(seed).live(250)
    }
    expect(firstFinding(live)).toBeGreaterThan(0)
  })
})
