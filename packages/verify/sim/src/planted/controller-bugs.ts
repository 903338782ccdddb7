import { bug, type PlantedBug, rare } from './bug.ts'

const NO_GENERATION_IS_OLD = [
  'cluster/metadata/src/brokers/directory-generations.ts',
  'return generation < known ||',
  'return generation < 0 ||',
] as const

/** Bugs in the handling of restored disks. */
const OUTDATED_COPY_BUGS: readonly PlantedBug[] = [
  rare('restored-replica', bug('an older copy of a directory counts as complete', NO_GENERATION_IS_OLD)),
  rare(
    'restored-replica',
    bug(
      'a complete replica gives way to an outdated leader',
      [
        'cluster/replication/src/follower.ts',
        'else if (!isOverruled && (writtenEpoch < lastNonIsrElectionEpoch || this.mayBeElected)) {',
        'else if (writtenEpoch < 0) {',
      ],
      // Without this second patch, an outdated replica would never become leader.
      NO_GENERATION_IS_OLD,
    ),
  ),
]

/** Bugs in controller decisions that span several metadata entries. */
const DIVIDED_DECISION_BUGS: readonly PlantedBug[] = [
  bug('a broker is fenced before it has left the ISRs', [
    'cluster/metadata/src/brokers/brokers.ts',
    '  const changes = yield* removeFromIsrs(context, dead.map(fenced))',
    '  if (context.splitter.splits) yield dead.map((old) => brokerChange(old, fenced(old)))\n  const changes = yield* removeFromIsrs(context, dead.map(fenced))',
  ]),
  bug('rule 1 is applied to its exceptions', [
    'cluster/metadata/src/partitions/leave-rule.ts',
    'new Set(record.except)',
    'new Set<number>()',
  ]),
].map((planted) => rare('divided-decisions', planted))

/** Bugs in the decisions of the controller. */
export const CONTROLLER_BUGS: readonly PlantedBug[] = [
  bug('any replica that is alive may lead', [
    'cluster/metadata/src/partitions/partition-change.ts',
    'const newLeader = fittestLeader(withSpace(complete.filter(alive)), context)',
    'const [newLeader] = withSpace(partition.replicas.filter(alive))',
  ]),
  bug('a new leader gets the epoch of the old one', [
    'cluster/metadata/src/partitions/partition-change.ts',
    'const anew = moved || unclean ||',
    'const anew = unclean ||',
  ]),
  bug('a fenced broker stays in sync', [
    'cluster/metadata/src/partitions/partition-change.ts',
    'const isr = withSpace((requested.isr ?? partition.isr).filter(alive))',
    'const isr = withSpace(requested.isr ?? partition.isr)',
  ]),
  bug('a broker with a full disk keeps its leaderships', [
    'cluster/metadata/src/partitions/partition-change.ts',
    'return withFreeSpace.length > 0 ? withFreeSpace : brokers',
    'return withFreeSpace.length < 0 ? withFreeSpace : brokers',
  ]),
  bug('a new incarnation keeps the leaderships of the old one', [
    'cluster/metadata/src/brokers/brokers.ts',
    'const changes = yield* partitionChanges(context, { ...request, outdated }, old, used)',
    'const changes = old === undefined ? yield* partitionChanges(context, { ...request, outdated }, old, used) : []',
  ]),
  bug('replicas that left below the minimum are forgotten', [
    'cluster/metadata/src/partitions/partition-change.ts',
    '? [] : complete.filter((broker) => !isr.includes(broker))',
    '? [] : []',
  ]),
  ...OUTDATED_COPY_BUGS,
  ...DIVIDED_DECISION_BUGS,
  bug('a fenced broker is elected', [
    'cluster/metadata/src/partitions/partition-change.ts',
    'const newLeader = fittestLeader(withSpace(complete.filter(alive)), context)',
    'const [newLeader] = complete',
  ]),
]
