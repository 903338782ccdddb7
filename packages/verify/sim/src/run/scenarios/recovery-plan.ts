import { Draw, OFFSETS_TOPIC } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { BUCKET_URL } from '../../workload/restores/site-operator.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'

const S = 1_000_000

/** Turns a plan into one whose cluster is recovered from one node. */
export function withRecovery(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`recovery/${plan.seed}`))
  const ids = plan.nodes.map(({ id }) => id)
  const survivor = draw.pick(ids)
  const staleness = draw.weighted({ none: 2, isolated: 3, killed: 1, 'power-cut': 2, metadata: 2 })
  const hasBucket = draw.chance(50)
  const isWiping = draw.chance(30)
  return {
    ...plan,
    recovery: {
      survivor,
      staleness,
      staleUs: staleness === 'none' ? 0 : draw.pick([S / 5, 2 * S, 5 * S]),
      hasBucket,
      wiped: ids.filter((id) => id !== survivor && isWiping && draw.chance(70)),
      interruptions: draw.pick([0, 0, 1, 2]),
      rottenTopic: draw.chance(25) ? draw.pick(['plain', 'tiered', OFFSETS_TOPIC]) : null,
    },
    nodes: plan.nodes.map((node) => ({ ...node, controller: true, wallOffsetMs: 0, driftPpm: 0 })),
    properties: {
      ...PROPERTIES,
      'journal.file.bytes': String(draw.pick([8_192, 65_536])),
      'log.roll.ms': String(draw.pick([2_000, 604_800_000])),
      ...(hasBucket && BUCKET),
      ...(draw.chance(30) && { 'log.dirs': '/data,/more' }),
      ...(draw.chance(50) && { 'metadata.log.max.record.bytes.between.snapshots': '2048' }),
    },
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    clients: { count: 0, topics: [] },
    acts: [],
    lost: [],
  }
}

const PROPERTIES = {
  'broker.session.timeout.ms': '2000',
  'broker.heartbeat.interval.ms': '300',
  'replica.lag.time.max.ms': '3000',
  'log.retention.check.interval.ms': '700',
  'log.dir.min.free.bytes': '1048576',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'group.initial.rebalance.delay.ms': '0',
}

const BUCKET = {
  'remote.log.storage.url': BUCKET_URL,
  'remote.log.owner.lease.ms': '2000',
  'remote.log.roll.ms': '700',
  'remote.log.manager.task.interval.ms': '400',
  'remote.log.sweep.interval.ms': '2000',
  'backup.interval.ms': '2000',
}
