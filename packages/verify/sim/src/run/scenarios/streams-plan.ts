import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { BUCKET_URL } from '../../workload/restores/site-operator.ts'
import { drawStreams } from '../../workload/streams/plan.ts'
import type { Plan } from '../plan/plan.ts'

/** Adds a stream processing application. The nodes get exact clocks and small internal topics. */
export function withStreams(plan: Plan): Plan {
  const streams = drawStreams(plan.seed, new Draw(new SeededRandom(`streams/${plan.seed}`)))
  return {
    ...plan,
    nodes: plan.nodes.map((node) => ({ ...node, driftPpm: 0, wallOffsetMs: 0 })),
    properties: {
      'flush.mode': 'fsync',
      'log.retention.ms': '-1',
      'log.segment.delete.delay.ms': '0',
      'log.cleaner.enable': String(streams.episodes.includes('cut-for-days')),
      'log.cleaner.min.compaction.lag.ms': String(Number.MAX_SAFE_INTEGER),
      'log.cleaner.backoff.ms': '500',
      'group.initial.rebalance.delay.ms': '0',
      'group.min.session.timeout.ms': '1000',
      'offsets.topic.num.partitions': '1',
      'transaction.state.log.num.partitions': '1',
      ...(streams.episodes.some((episode) => episode === 'restore' || episode.startsWith('undelete')) && {
        'remote.log.storage.url': BUCKET_URL,
        'remote.log.owner.lease.ms': '2000',
        'remote.log.manager.task.interval.ms': '400',
        'backup.interval.ms': '600000',
      }),
    },
    streams,
  }
}
