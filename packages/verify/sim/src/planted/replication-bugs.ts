import { bug, type PlantedBug, rare } from './bug.ts'

/** Bugs in replication: leader epochs, the ISR and the high watermark. */
export const REPLICATION_BUGS: readonly PlantedBug[] = [
  bug('a follower cuts its log at the watermark', [
    'cluster/replication/src/follower.ts',
    '} else this.follow()\n  }\n\n  metadata',
    "} else if (log.endOffset > log.highWatermark) {\n      this.phase = 'truncating'\n      out.truncateTo = log.highWatermark\n    } else this.follow()\n  }\n\n  metadata",
  ]),
  bug(
    'what followers acknowledged to an earlier leadership counts on',
    [
      'cluster/replication/src/followers.ts',
      '(id) => this.get(id) ?? new FollowerState(id, isr.latest.includes(id) ? nowUs : -Infinity),',
      '(id) =>\n        this.get(id) ??\n        Object.assign(new FollowerState(id, isr.latest.includes(id) ? nowUs : -Infinity), (this.replica as any).kept?.get(id)),',
    ],
    [
      'cluster/replication/src/leader.ts',
      'follower.durableEnd = input.durableEnd\n',
      'follower.durableEnd = input.durableEnd\n    const { durableEnd } = follower\n    ;((this.replica as any).kept ??= new Map()).set(input.from, { durableEnd })\n',
    ],
  ),
  bug('what is written counts as held before it is on disk', [
    'cluster/replication/src/local-log.ts',
    "return this.flushMode === 'fsync' ? this.durableEnd : this.endOffset",
    'return this.endOffset',
  ]),
  bug('the watermark counts the proposed in-sync set as if it were decided', [
    'cluster/replication/src/followers.ts',
    'follower.inMaximalIsr = isr.maximal.includes(follower.brokerId)',
    'follower.inMaximalIsr = (isr.pending?.isr ?? isr.maximal).includes(follower.brokerId)',
  ]),
  bug('the watermark rises below min.insync.replicas', [
    'cluster/replication/src/leader.ts',
    'if (this.isBelowMinIsr) return',
    '',
  ]),
  bug('a follower joins before it has reached the start of the leader epoch', [
    'cluster/replication/src/leader.ts',
    'const minEnd = Math.max(this.replica.log.highWatermark, needsAll ? this.handover.acknowledgedEnd : this.epochStart)',
    'const minEnd = 0',
  ]),
  rare(
    'restart-in-partition',
    bug(
      'a restarted broker joins on what its former life acknowledged',
      [
        'cluster/replication/src/leader.ts',
        'broker.epoch !== follower.brokerEpoch) return false',
        'false) return false',
      ],
      [
        'cluster/replication/src/leader.ts',
        'return session === -1 ? (this.replica.brokers.get(id)?.epoch ?? -1) : session',
        'return this.replica.brokers.get(id)?.epoch ?? session',
      ],
      [
        'cluster/replication/src/followers.ts',
        'if (follower.brokerEpoch !== -1 && broker?.epoch !== follower.brokerEpoch) follower.forget()',
        'if (broker === undefined) follower.forget()',
      ],
      [
        'cluster/broker/src/replication/replication-streams.ts',
        "if (follower !== undefined && follower.brokerEpoch < epoch) follower.close('another incarnation is registered')",
        '',
      ],
    ),
  ),
  bug('acks=all is answered when the leader has written', [
    'cluster/broker/src/replicas/produce-queue.ts',
    'if (acks === -1) this.waiters.push(waiter)',
    'if (acks < -1) this.waiters.push(waiter)',
  ]),
  bug('a deposed leader tells its producers that all is well', [
    'cluster/broker/src/replicas/replica.ts',
    'if (failWaitersOfEpoch !== null) this.produced.failAll(ErrorCode.NOT_LEADER_OR_FOLLOWER)',
    "if (failWaitersOfEpoch !== null) this.produced['queue'].completeUpTo(log.endOffset, true, machine.logStart)",
  ]),
  bug(
    'consumers read above the watermark',
    [
      'cluster/broker/src/replicas/replica-reads.ts',
      'const end = limits.isolation === 1 ? lastStableOffset : this.deliveries.readableEnd(replica)',
      'const end = log.endOffset',
    ],
    [
      'cluster/broker/src/replicas/replica-reads.ts',
      'log.read(offset, maxBytes, end, (error, late)',
      'log.read(offset, maxBytes, log.endOffset, (error, late)',
    ],
  ),
  bug('a new leader takes all of its log for committed', [
    'cluster/replication/src/leader.ts',
    'replica.log.lowerHighWatermark(replica.log.ackableEnd)',
    'replica.log.raiseHighWatermark(replica.log.ackableEnd)',
  ]),
  bug('a leader accepts a follower whose log is another', [
    'cluster/replication/src/leader.ts',
    'const diverging = findDivergence(log, input.endOffset, input.lastEpoch)',
    'const diverging = input.endOffset <= log.endOffset ? null : findDivergence(log, input.endOffset, input.lastEpoch)',
  ]),
  bug('a follower forgets where the log begins', [
    'cluster/replication/src/follower.ts',
    'log.raiseLogStart(logStart)',
    'if (logStart < 0) log.raiseLogStart(logStart)',
  ]),
]
