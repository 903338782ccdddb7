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
  const hasBucket = draw.chance(50)
  const topic = draw.weighted({ plain: 2, compacted: 1, tiered: hasBucket ? 5 : 0 })
  const { replicas } = defaultReplication(plan.nodes)
  const { finalizesAtUs } = plan
  const earlier = <T extends { readonly atUs: number }>(event: T): T => ({
    ...event,
    atUs: Math.floor((event.atUs * HORIZON_US) / plan.horizonUs),
  })
  return {
    ...plan,
    ...(finalizesAtUs !== undefined && { finalizesAtUs: Math.min(finalizesAtUs, HORIZON_US / 4) }),
    properties: {
      ...plan.properties,
      'transaction.state.log.num.partitions': '2',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
      ...(hasBucket && BUCKET),
    },
    clients: { ...plan.clients, rates: { ...plan.clients.rates, thinkMeanUs: 300_000 } },
    erasures: { topic, hasBucket, replicas, pauseMs: draw.pick([500, 2_000]) },
    horizonUs: HORIZON_US,
    acts: plan.acts.map(earlier),
    foreign: (plan.foreign ?? []).map(earlier),
  }
}
