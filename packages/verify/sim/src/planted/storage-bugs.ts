import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in the path of appends that skip the journal. */
const LARGE_APPEND_BUGS: readonly PlantedBug[] = [
  bug('a large append is not synced', [
    'cluster/storage/src/log/append-sync.ts',
    "scheduled(deps.files.getBlocking(active)).syncs.sync('append', (error) => {",
    'deps.world.timers.after(0, (error = null) => {',
  ]),
  bug('a large append is synced before it is written to its segment', [
    'cluster/storage/src/log/append-sync.ts',
    'log.store.writeBuffered()',
    '',
  ]),
  bug('a replay takes a large append for a hole in the journal', [
    'cluster/storage/src/journal/changes.ts',
    '    this.extents.length = 0\n    this.syncedEnd = end\n',
    '    this.syncedEnd = end\n',
  ]),
].map((planted) => rare('large-appends', planted))

export const STORAGE_BUGS: readonly PlantedBug[] = [
  bug('a small file counts as named before its folder is synced', [
    'core/base/src/disk/small-file.ts',
    'disk.syncDir(parentPath(path), done)',
    'done(null)',
  ]),
  bug('the checkpoint promises what is not on disk', [
    'cluster/storage/src/directory/checkpoints.ts',
    'clean ? log.endOffset : this.recoveryPointOf(log)',
    'log.endOffset',
  ]),
  bug('an append counts as durable before its write of the journal has ended', [
    'cluster/storage/src/log/partition-log.ts',
    'journal.addAppend(this, from, batches, copy)',
    'journal.addAppend(this, from, batches, copy)\n      deps.world.timers.endOfTurn((log = this) => log.markDurable(log.endOffset))',
  ]),
  rare(
    'power-cut-of-all',
    bug('a write of the journal leaves out the last block of its group', [
      'cluster/storage/src/journal/journal.ts',
      'file.writeAt(at, [...group.parts, ',
      'file.writeAt(at, [Buffer.concat(group.parts).fill(0, group.bytes - 4096), ',
    ]),
  ),
  bug('a file of the journal is used again before a checkpoint', [
    'cluster/storage/src/journal/files.ts',
    'while ((this.full[0]?.last ?? firstNeeded) < firstNeeded) {',
    'while (this.full.length > 0) {',
  ]),
  rare(
    'failed-syncs',
    bug('what can be read after a failed sync counts as synced', [
      'cluster/storage/src/directory/log-recovery.ts',
      "if (unsynced === null || flushMode !== 'fsync') return done(null)",
      'if (unsynced === null || flushMode.length > 0) return done(null)',
    ]),
  ),
  bug('the mark of a clean stop outlives the start', [
    'cluster/storage/src/directory/directory-loader.ts',
    'if (!this.clean) return done(null)\n    const { disk }',
    'if (this.clean || !this.clean) return done(null)\n    const { disk }',
  ]),
  bug('the journal is not replayed after a crash', [
    'cluster/storage/src/directory/directory-loader.ts',
    'this.journal = found\n',
    'this.journal = null\n',
  ]),
  bug('readers of the tail get what compaction removed', [
    'cluster/storage/src/compaction/swap.ts',
    'log.tail.evictBelow(log.segments[at + 1]?.baseOffset ?? log.endOffset)',
    '',
  ]),
  bug('a journal counts the groups of the one before', [
    'cluster/storage/src/journal/journal.ts',
    'world.random.fill(this.id)',
    '',
  ]),
  ...LARGE_APPEND_BUGS,
  rare(
    'disks',
    bug('a move between disks does not sync its copy', [
      'cluster/storage/src/directory/log-copy.ts',
      'isObsolete()) return this.sync(to, done)',
      'isObsolete()) return done(null)',
    ]),
  ),
  rare(
    'disks',
    bug('a move between disks omits the last appends', [
      'cluster/storage/src/directory/log-copy.ts',
      'this.pass((error) => {',
      'if (this.isPrepared) return ended(null)\n this.pass((error) => {',
    ]),
  ),
]
