import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in the erasure of keys. */
export const ERASURE_BUGS: readonly PlantedBug[] = [
  rare(
    'erasures',
    bug('an erasure leaves the journal files in place', [
      'cluster/broker/src/erasure/disk-erasure.ts',
      'await erasure.eraseJournal()',
      'void erasure',
    ]),
  ),
  rare(
    'erasures',
    bug('the receipt of an erasure does not wait for fenced brokers', [
      'cluster/metadata/src/topics/erasures.ts',
      '[...image.brokers.values()].filter(',
      '[...image.brokers.values()].filter(({ fenced }) => !fenced).filter(',
    ]),
  ),
  rare(
    'erasures',
    bug('an erasure also removes later records of its keys', [
      'cluster/storage/src/erasure/eraser.ts',
      'precedes(epoch, record.offset, rule.ends[partition]) && applies(rule, partition, record)',
      'applies(rule, partition, record)',
    ]),
  ),
  rare(
    'erasures',
    bug('a follower stores the erased records that its leader still sends', [
      'cluster/broker/src/replicas/follower-appends.ts',
      'this.withoutErased(staged)',
      'staged.batches',
    ]),
  ),
]
