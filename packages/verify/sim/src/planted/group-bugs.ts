import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in group coordinators. */
export const GROUP_BUGS: readonly PlantedBug[] = [
  bug('a new coordinator knows nothing of what its log holds', [
    'cluster/broker/src/coordinators/runtime/shard-loader.ts',
    'machine.replay(key, value, producerId, headers)',
    'void [value, producerId, headers]',
  ]),
  rare(
    'offsets',
    bug('a new coordinator reads its log up to the watermark that it knows', [
      'cluster/broker/src/coordinators/runtime/log-replay.ts',
      'if (this.next >= log.endOffset) return this.finish(null)',
      'if (this.next >= this.deps.replica.machine.highWatermark) return this.finish(null)',
    ]),
  ),
  bug('what is committed of one partition is told of another', [
    'cluster/groups/src/offsets/requests.ts',
    '?.get(name, partition) ?? NOTHING',
    '?.get(name, 0) ?? NOTHING',
  ]),
  bug('a classic member that is gone commits', [
    'cluster/groups/src/offsets/commit-checks.ts',
    'if (error !== ErrorCode.NONE || member === null) return error',
    'if (error !== ErrorCode.NONE || member === null) return ErrorCode.NONE',
  ]),
  rare(
    'busy-topics',
    bug('a commit is overtaken by the next one while its broker looks for a topic', [
      'cluster/kafka-api/src/controller/current-metadata.ts',
      'const release = exchange.hold()',
      'const release = (): void => {}',
    ]),
  ),
  rare(
    'wrong-clock',
    bug(
      'offsets expire by a clock that is wrong',
      ['cluster/broker/src/clock/trusted-clock.ts', "this.read('latestMs')", 'this.machine.wallMs()'],
      ['cluster/groups/src/offsets/expiry.ts', 'clocks.earliestMs', 'clocks.wallMs'],
      ['cluster/groups/src/offsets/expiry.ts', "if (this.isDatedTooEarly(commit, clocks)) return 'dated'", ''],
    ),
  ),
  rare(
    'wrong-clock',
    bug(
      'offsets expire because the clock was late when they were committed',
      ['cluster/broker/src/clock/trusted-clock.ts', "this.read('latestMs')", 'this.machine.wallMs()'],
      ['cluster/groups/src/offsets/expiry.ts', "? 'dated' : 'removed'", "? 'removed' : 'removed'"],
    ),
  ),
  rare(
    'offsets',
    bug('a transaction that commits an offset removes a newer one of an open transaction', [
      'cluster/groups/src/offsets/pending-offsets.ts',
      '(commit ? pending.order > own.order : pending !== own)',
      '(commit ? pending.order < 0 : pending !== own)',
    ]),
  ),
  bug('a classic group waits for SyncGroup without a deadline', [
    'cluster/groups/src/classic/group.ts',
    'this.syncDueMs = nowMs + this.members.rebalanceTimeoutMs',
    'this.syncDueMs = Infinity',
  ]),
  bug('a consumer may revoke its partitions without a deadline', [
    'cluster/groups/src/consumer/group-reconciler.ts',
    'member.revokeDueMs = nowMs + member.metadata.rebalanceTimeoutMs',
    'member.revokeDueMs = Infinity',
  ]),
  bug('two generations have one number', [
    'cluster/groups/src/classic/group.ts',
    'this.generation++',
    'this.generation ||= 1',
  ]),
]
