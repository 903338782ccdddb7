import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in the migration of topics from another cluster. */
export const MIGRATION_BUGS: readonly PlantedBug[] = [
  bug('copied batches keep their producers', [
    'services/migration/src/copy/take-batches.ts',
    'if (id === NONE || id >= MIRRORED_PRODUCER_ID_BASE) return batch',
    'if (id !== Infinity) return batch',
  ]),
  bug(
    'a copy goes on although the source has lost records',
    ['services/migration/src/copy/partition-copy.ts', 'if (latest < endOffset)', 'if (latest < 0)'],
    [
      'services/migration/src/copy/partition-copy.ts',
      'if (!hasSameRecords(copied, response.bytes) || isRewritten(response.bytes, this.lastTaken))',
      'if (copied.length === 0)',
    ],
  ),
  bug('a copied offset is above the end of the copy', [
    'services/migration/src/follow/groups.ts',
    'Math.min(wanted.offset, end)',
    'wanted.offset',
  ]),
  bug('offsets are copied for a group that has moved', [
    'services/migration/src/follow/groups.ts',
    'return !(this.hasRun && this.own.has(topicPartition.topic)) && (',
    'return (',
  ]),
  bug(
    'a copied offset replaces that of a consumer without membership',
    ['services/migration/src/follow/groups.ts', '(offset === undefined || !isOwn(offset))', '(offset !== null)'],
    [
      'cluster/groups/src/offsets/mirrored-offsets.ts',
      'return present === undefined || (',
      'return present !== null || (',
    ],
  ),
  bug('a copy is promoted with an open transaction', [
    'services/migration/src/move/promote.ts',
    'if ((stable ?? 0) < source)',
    'if ((stable ?? 0) < 0)',
  ]),
  rare(
    ['migration', 'producer is left behind'],
    bug('a copy is promoted while a producer writes to the source', [
      'services/migration/src/move/promote.ts',
      'if (source > before)',
      'if (source < 0)',
    ]),
  ),
  bug('a copy is promoted before it has all records', [
    'services/migration/src/move/promote.ts',
    'if (own < source) return',
    'if (own < 0) return',
  ]),
  bug('a new leader does not compare its copy with the source', [
    'services/migration/src/copy/partition-copy.ts',
    'const validation = this.isValidated ? null : await this.validateEnd()',
    'const validation = null',
  ]),
  bug('two copies of a topic get the answers of each other', [
    'sdk/client/src/batches/batch-reader.ts',
    'lane.requested.has(leader) || together.has(key)) left.push(pending)\n      else requests.get(lane)?.set(leader, together.set(key, pending))',
    'lane.requested.has(leader)) left.push(pending)\n      else requests.get(lane)?.set(leader, together.set(key + together.size, pending))',
  ]),
  bug('a copy stops when a less compacted replica leads its source', [
    'services/migration/src/copy/same-records.ts',
    'isEqual(record, own.get(record.offset) ?? record)',
    'own.has(record.offset)',
  ]),
  bug(
    'a transaction stays open when the source has deleted its marker',
    [
      'services/migration/src/copy/lost-markers.ts',
      'if (open.length === 0) return batches',
      'if (open.length >= 0) return batches',
    ],
    [
      'cluster/transactions/src/producer-states.ts',
      'if (this.firstOpenOffset >= offset) return',
      'if (offset >= 0) return',
    ],
  ),
  bug('a throttled fetch is an error', [
    'sdk/client/src/batches/batch-reader.ts',
    'data === undefined && throttleTimeMs > 0',
    'data === undefined && throttleTimeMs < 0',
  ]),
  bug('retention by size comes before the compaction of a promoted copy', [
    'cluster/broker/src/replicas/topic-settings.ts',
    'compactsFirst: mirrorOrigin(configs) !== null',
    'compactsFirst: false',
  ]),
  bug('a new leader does not know for how long its copy has stood', [
    'services/migration/src/copy/partition-copy.ts',
    'deps.clock.wallMs() - deps.local.writtenMs',
    '0',
  ]),
].map((planted) => rare('migration', { ...planted, name: `migration: ${planted.name}` }))
