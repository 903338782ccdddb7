import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawBusyDisks, MIB } from '../../workload/busy-disks/plan.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'

/** Returns a fault-free plan with production sizes, except that old records must be read from disk. */
export function withBusyDisks({ seed, nodes }: Plan): Plan {
  const busyDisks = drawBusyDisks(new Draw(new SeededRandom(`busy-disks/${seed}`)), seed)
  return {
    seed,
    nodes,
    properties: {
      'log.dirs': busyDisks.neighbors.includes('disk-move') ? '/data,/more' : '/data',
      'min.insync.replicas': '1',
      'log.dir.min.free.bytes': String(MIB),
      'log.segment.delete.delay.ms': '0',
      // This default prevents compaction until a topic overrides the ratio.
      'log.cleaner.min.cleanable.ratio': '1',
      'log.cleaner.backoff.ms': '200',
    },
    clients: { count: 0, topics: [] },
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    limits: { tailCacheBytes: 4 * MIB },
    horizonUs: 0,
    acts: [],
    lost: [],
    busyDisks,
  }
}
