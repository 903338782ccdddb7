// Plants bugs in the journal, one at a time, to check that the random scenario detects each of them.
import type { Done } from '@millrace/base'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { ShortageReporter } from '../src/disk/shortages.ts'
import { SyncScheduler, type SyncWork } from '../src/disk/sync-scheduler.ts'
import type { Segment } from '../src/segment/segment.ts'
import { TailCache } from '../src/segment/tail-cache.ts'
import { JournalCheckpoints } from '../src/journal/checkpoints.ts'
import type { Group } from '../src/journal/group.ts'
import { Journal } from '../src/journal/journal.ts'
import { LogChanges } from '../src/journal/changes.ts'
import { AppendSync } from '../src/log/append-sync.ts'
import { SegmentDeleter } from '../src/log/deleter.ts'
import { LogOffsets } from '../src/log/offsets.ts'
import { LogRetention } from '../src/log/retention.ts'
import { LogSync } from '../src/log/sync.ts'
import { SegmentStore } from '../src/log/segment-store.ts'
import { TruncationState } from '../src/log/truncation-state.ts'
import { LogTruncator } from '../src/log/truncator.ts'
import { DirectoryLoader } from '../src/directory/directory-loader.ts'
import { PartitionDirs } from '../src/directory/partition-dirs.ts'
import { DirectoryCheckpoints } from '../src/directory/checkpoints.ts'
import { directoryOf } from './log-fixture.ts'
import { DirectoryScenario, fewAtOnceFor } from './directory-scenario.ts'
import { LargeAppendsScenario, largeAppendsFor } from './large-appends-scenario.ts'
import { Scenario } from './scenario.ts'
import { isFound, plant, plantValue, restore } from './planting.ts'
import { SimWorld, TestRandom } from './sim-world.ts'

const MAX_SEEDS = 60

afterEach(restore)

const succeed = (done: Done<void>): void => done(null)

const BUGS: Readonly<Record<string, () => void>> = {
  'a durable report before the write has ended': () =>
    plant(
      Journal,
      'writeGroup',
      (right) =>
        function (this: Journal, group: Group) {
          this['reportDurable']({
            ...group,
            entries: group.entries.map((entry) => ({ ...entry, slab: null, done: null })),
          })
          right.call(this as never, group as never)
        },
    ),
  'a journal file that is reused before its checkpoint': () =>
    plant(
      JournalCheckpoints,
      'begin',
      () =>
        function (this: JournalCheckpoints) {
          this.firstNeeded = this['firstPending']()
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
  'a truncation that is not in the journal': () => plant(Journal, 'addChange', () => () => undefined),
  'files that are truncated before the journal has that': () =>
    plant(LogTruncator, 'mustWaitForJournal', () => () => false),
  'a checkpoint that covers a truncation that is not done yet': () =>
    plant(
      JournalCheckpoints,
      'begin',
      (right) =>
        function (this: JournalCheckpoints) {
          const firstPending = this['firstPending']
          Object.assign(this, { firstPending: () => firstPending() + 1 })
          right.call(this as never)
          Object.assign(this, { firstPending })
        },
    ),
  'memory that is reused before it was written': () => {
    plant(TailCache, 'pin', () => () => undefined)
    plant(
      Journal,
      'reportDurable',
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
    plant(DirectoryLoader, 'syncReplayed', () => succeed),
  'a checkpoint of the journal while a truncation waits': () => plantValue(TruncationState, 'isUnfinished', false),
  'new segments with the names of removed ones': () => plant(SegmentDeleter, 'freeNames', () => () => undefined),
  'retention above the high watermark': () =>
    plant(
      LogRetention,
      'findDeletable',
      (right) =>
        function (this: never, _below: number, ...args: never[]) {
          return right.call(this, Number.MAX_SAFE_INTEGER as never, ...args)
        },
    ),
  'a lack of file handles or memory that is not waited for': () =>
    plant(ShortageReporter, 'record', () => (error: unknown) => {
      throw error
    }),
  'a jitter above the age of a segment': () =>
    plant(
      SegmentStore,
      'emptySegment',
      (right) =>
        function (this: never, ...args: never[]) {
          const segment = right.apply(this, args) as Segment
          segment['jitter'] *= 100
          return segment
        },
    ),
  'a log whose creation is not in the journal': () =>
    plant(Journal, 'addCreation', () => (_key: unknown, _offset: unknown, done: Done<void>) => done(null)),
}

const LARGE_APPEND_BUGS: Readonly<Record<string, () => void>> = {
  'a large append that is not synced': () =>
    plant(
      AppendSync,
      'run',
      () =>
        function (this: AppendSync, _bytes: number, done: (isSynced: boolean) => void) {
          this['log'].deps.world.timers.after(0, () => done(true))
          return true
        },
    ),
  'a large append that is synced before it is written': () =>
    plant(
      AppendSync,
      'run',
      (right) =>
        function (this: AppendSync, ...args: never[]) {
          using _ = vi.spyOn(this['log'].store, 'writeBuffered').mockReturnValue()
          return right.apply(this as never, args)
        },
    ),
  'a sync that counts for later appends': () =>
    plant(
      Journal,
      'dropBatches',
      (right) =>
        function (this: Journal, log: never) {
          return right.call(this as never, log, Infinity as never)
        },
    ),
  'a large append after a segment or a name that is not on disk': () => plantValue(LogSync, 'isSyncedExceptTail', true),
  'a large append while the journal has a restart of its log': () => plant(Journal, 'needs', () => () => false),
  'a large append whose files are truncated before the journal has that': () =>
    plant(LogOffsets, 'promiseLargeAppend', () => () => undefined),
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

interface Directory {
  readonly scheduler: SyncScheduler
  readonly isTruncating: boolean
  syncRemaining(done: Done<void>): void
}

const DIRECTORY_BUGS: Readonly<Record<string, () => void>> = {
  'a checkpoint that misses a truncation that is applied during its syncs': () =>
    plant(
      directoryOf(new SimWorld(1)).constructor as { prototype: Directory },
      'syncRemaining',
      (right) =>
        function (this: Directory, done: Done<void>) {
          this.scheduler.sync((error) => (this.isTruncating ? right.call(this as never, done as never) : done(error)))
        },
    ),
  'a new log that inherits the checkpoints of a deleted one': () =>
    plant(DirectoryCheckpoints, 'mentions', () => () => false),
  'a queue of creations that stays paused': () =>
    plant(
      PartitionDirs,
      'pauseAfterCreations',
      () =>
        function (this: PartitionDirs) {
          this['isPaused'] = true
        },
    ),
}

describe('random operations find', () => {
  it.each(Object.keys(BUGS))('%s', (bug) => {
    BUGS[bug]?.()
    expect(isFound(MAX_SEEDS, (seed) => new Scenario(seed).run(250))).toBe(true)
  })

  it.each(Object.keys(LARGE_APPEND_BUGS))('%s', (bug) => {
    LARGE_APPEND_BUGS[bug]?.()
    const live = (seed: number): void => {
      using _ = largeAppendsFor(seed)
      new LargeAppendsScenario(seed).run(250)
    }
    expect(isFound(MAX_SEEDS, live)).toBe(true)
  })

  it.each(Object.keys(DIRECTORY_BUGS))('%s', (bug) => {
    DIRECTORY_BUGS[bug]?.()
    const live = (seed: number): void => {
      using _ = fewAtOnceFor(seed)
      new DirectoryScenario(seed).run(250)
    }
    expect(isFound(MAX_SEEDS, live)).toBe(true)
  })
})
