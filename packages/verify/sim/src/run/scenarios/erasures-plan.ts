import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { withDiskMoves } from '../operations/disk-moves.ts'
import { defaultReplication, type Plan } from '../plan/plan.ts'

const HORIZON_US = 20_000_000
const BUCKET = {
  'remote.log.storage.url': 's3://simulated',
  'remote.log.owner.lease.ms': '2000',
  'remote.log.roll.ms': '1000',
  'remote.log.manager.task.interval.ms': '400',
  'remote.log.request.timeout.ms': '2000',
  'remote.log.sweep.interval.ms': '2000',
  'remote.log.cache.bytes': '100000',
  'backup.interval.ms': '2000',
  'backup.retention.ms': '1000',
}

/** Adds erasures to a random plan, which keeps its clients and its faults, but is shorter. */
export function withErasures(random: Plan): Plan {
  const draw = new Draw(new SeededRandom(`erasures/${random.seed}`))
  const plan = draw.chance(20) ? withDiskMoves(random) : random
  // After a large jump of a clock, restore points do not expire within a run.
  const hasBucket = draw.chance(50) && !plan.acts.some((act) => act.kind === 'clock-jump' && Math.abs(act.byMs) > 2_000)
  const topic = draw.weighted({ plain: 2, compacted: 1, tiered: hasBucket ? 5 : 0 })
  const { replicas } = defaultReplication(plan.nodes)
  const { finalizesAtUs } = plan
  // A bucket delays the deletion of a topic, so that two concurrent deletions of it can both succeed.
  const { recurring: _, ...others } = plan.clients
  return {
    ...plan,
    ...(finalizesAtUs !== undefined && { finalizesAtUs: Math.min(finalizesAtUs, HORIZON_US / 4) }),
    properties: {
      ...plan.properties,
      'transaction.state.log.num.partitions': '2',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
      ...(hasBucket && BUCKET),
    },
    clients: { ...(hasBucket ? others : plan.clients), rates: { ...others.rates, thinkMeanUs: 300_000 } },
    erasures: { topic, hasBucket, replicas, pauseMs: draw.pick([500, 2_000]) },
    horizonUs: HORIZON_US,
    acts: plan.acts.map((act) => ({ ...act, atUs: Math.floor((act.atUs * HORIZON_US) / plan.horizonUs) })),
    // A broker that stays down holds back every receipt, and so does an operator's copy of a partition.
    foreign: [],
    lost: [],
  }
}
