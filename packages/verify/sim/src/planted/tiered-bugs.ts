import { bug, type PlantedBug, rare } from './bug.ts'

const COMMITS = 'cluster/metadata/src/tiering/tier-commits.ts'
const LED_TIER = 'cluster/broker/src/tiering/leader-tier.ts'
const SWEEPER = 'cluster/tiering/src/upload/sweeper.ts'
const PUBLISHER = 'cluster/tiering/src/upload/publisher.ts'
const SLICES = 'cluster/tiering/src/read/slices.ts'

/** Bugs in tiered storage, for the invariants of the scenario `tiered`. */
export const TIERED_BUGS: readonly PlantedBug[] = [
  ...[
    bug(
      'a leader deletes before the manifest is written',
      [
        'cluster/broker/src/tiering/segment-upload.ts',
        'done(error, this.segment)',
        'if (error === null) this.log.uploadedEnd = this.next; done(error, this.segment)',
      ],
      [
        'cluster/broker/src/replicas/replica.ts',
        'deletableEnd(this.tierHead)',
        'this.log.uploadedEnd ?? deletableEnd(this.tierHead)',
      ],
    ),
    bug('a sweep removes an upload that is not committed yet', [SWEEPER, 'origin.version <= current.version', 'true']),
    bug('a sweep removes the segments of pages', [SWEEPER, 'used.add(name)', 'void name']),
    bug('a sweep keeps what former leaders have left', [
      SWEEPER,
      'origin !== null &&',
      'origin?.leaderEpoch === current.leaderEpoch &&',
    ]),
    bug('a failed upload is repeated under the same key', [
      PUBLISHER,
      'this.led.random',
      "kind === 'segment' ? { uint32: () => this.draft?.segments.length ?? 0 } : this.led.random",
    ]),
    bug('a manifest drops the segment in which the log starts', [
      PUBLISHER,
      '({ endOffset }) => endOffset > all.startOffset',
      '({ baseOffset }) => baseOffset >= all.startOffset',
    ]),
    bug('an open transaction is uploaded', [
      LED_TIER,
      'producers.firstUndecidedOffset(machine.highWatermark)',
      'Infinity',
    ]),
    bug('a remote read lacks its aborted transactions', [SLICES, 'blocks.abortedWithin(offset, next)', '[]']),
    bug('a remote read skips the batch that contains its offset', [
      SLICES,
      'while (nextOffset(bytes, from) <= offset)',
      'while (baseOffset(bytes, from) < offset && from + batchBytes(bytes, from) < bytes.length)',
    ]),
    bug('a search by time prefers a local record to an earlier remote one', [
      'cluster/broker/src/replicas/replica-reads.ts',
      'hit ?? local',
      'local ?? hit',
    ]),
    bug(
      'a search by time finds deleted records',
      ['cluster/tiering/src/read/search.ts', 'time >= timestamp && offset >= from', 'time >= timestamp'],
      ['cluster/tiering/src/read/search.ts', 'hit === null || hit.offset >= log.bounds().logStart', 'true'],
      ['cluster/broker/src/replicas/replica-reads.ts', 'hit !== null && hit.offset < replica.logStart', 'false'],
    ),
    bug('a duty gives up after a failed request', [
      'cluster/tiering/src/upload/job-runner.ts',
      '() => this.resume()',
      '() => {}',
    ]),
    bug('evicted chunks stay on disk', [
      'cluster/tiering/src/read/chunk-files.ts',
      'this.bytes -= file.bytes',
      'this.bytes -= file.bytes; return',
    ]),
  ].map((planted) => rare('tiered', planted)),
  rare(
    'clocks',
    bug('a broker trusts the clocks at startup', [
      'cluster/broker/src/clock/clock-trust.ts',
      'this.establishedMs = establishedMs - monotonicMs',
      '',
    ]),
  ),
  rare(
    'clocks',
    bug('a broker does not compare its clock with those of its peers', [
      'cluster/broker/src/clock/trusted-clock.ts',
      '? [] : clocks',
      '? [] : []',
    ]),
  ),
  rare(
    ['tiered', ' retention.bytes='],
    bug('total retention leaves less than retention.bytes', [
      'cluster/tiering/src/upload/total-retention.ts',
      'totalBytes - oldest.bytes >= retentionBytes',
      'totalBytes >= retentionBytes',
    ]),
  ),
  rare(
    ['tiered', 'unclean.leader.election.enable=true'],
    bug('a leader that lacks uploaded records reuses their offsets', [
      'cluster/broker/src/replicas/tier-alignment.ts',
      "head === null || slot.found === null ? 'aligned'",
      "true ? 'aligned'",
    ]),
  ),
  rare(
    'tier-handovers',
    bug(
      "a former leader's upload counts",
      [COMMITS, 'partition.leaderEpoch !== commit.leaderEpoch', 'false'],
      [COMMITS, 'partition.leader !== brokerId', 'false'],
    ),
  ),
]
