import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs that need an unusual condition: a long-lasting fault, an unusual name, an old backup, or delayed work. */
export const RESILIENCE_BUGS: readonly PlantedBug[] = [
  rare(
    ['lasting-fault', 'lasting disk-hangs of the active controller'],
    bug('a controller does not notice that its disk hangs', [
      'cluster/controller/src/quorum/metadata-disk.ts',
      'hooks.changed(stalled, file)',
      '',
    ]),
  ),
  rare(
    ['lasting-fault', 'under steady load'],
    bug('compaction waits for an idle journal', [
      'cluster/storage/src/journal/journal.ts',
      '({ until }) => until <= this.written',
      '() => this.idle',
    ]),
  ),
  rare(
    ['lasting-fault', 'lasting dead of'],
    bug('a replica that has missed a removed tombstone goes on with its log', [
      'cluster/replication/src/leader.ts',
      'else if (missedPurge) out.message(',
      'else if (missedPurge && to < 0) out.message(',
    ]),
  ),
  rare(
    ['odd-names', 'names that differ only in case'],
    bug('topics that differ only in case share a folder', [
      'cluster/storage/src/directory/dir-claims.ts',
      'if (!isUsableDirName(name) || this.reserved.has(plain.toLowerCase())) return claimSuffixed()',
      'if (this.reserved.has(plain.toLowerCase())) return done(null, plain)\n    if (!isUsableDirName(name)) return claimSuffixed()',
    ]),
  ),
  rare(
    'odd-names',
    bug('a start deletes a folder that it does not know', [
      'cluster/storage/src/directory/log-loader.ts',
      "this.skipForeign('it has no partition.metadata')",
      "this.done(null, { kind: 'unfinished' })",
    ]),
  ),
  rare(
    ['restored-backups', 'nodes 1c'],
    bug(
      'the controller forgets that a replica is an older copy',
      ['cluster/metadata/src/brokers/brokers.ts', '{ untrusted: itself, restored: itself }', '{ untrusted: itself }'],
      [
        'cluster/metadata/src/partitions/partition-decider.ts',
        '?.outdated.includes(directory)',
        '?.outdated.slice(0, 0).includes(directory)',
      ],
    ),
  ),
  rare(
    ['restored-backups', 'nodes 1c'],
    bug('an older copy leads although a replica that was not restored may have more', [
      'cluster/metadata/src/partitions/partition-change.ts',
      'isWaiting ? undefined : isBackup ? (intact ?? last) : last',
      'last',
    ]),
  ),
  rare(
    'new-topics',
    bug('the second batch of a new producer overtakes its refused first one', [
      'cluster/transactions/src/producer-checks.ts',
      '(unknownProducers?.lowestSequence(batch) ?? baseSequence)',
      'baseSequence',
    ]),
  ),
  rare(
    'held-back',
    bug('requests that are held back are dropped when their client closes', [
      'cluster/kafka-api/src/connections/connection.ts',
      "this.state !== 'draining' || this.hasCompleteFrame()",
      "this.state !== 'draining'",
    ]),
  ),
]
