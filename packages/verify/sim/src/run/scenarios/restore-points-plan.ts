import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { BUCKET_URL } from '../../workload/restores/site-operator.ts'
import { drawBucket } from '../../workload/tiered/plan.ts'
import { GROUP_TOPICS } from '../../workload/undeletes/writers.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import { drawFaultSequence } from '../plan/fault-sequence.ts'
import type { Accident, Plan } from '../plan/plan.ts'
import { STEP_TOPICS } from '../../workload/restores/ledger.ts'

const S = 1_000_000
const HORIZON_US = 12 * S

/** Turns a plan into one whose cluster takes restore points, and is then restored on other machines. */
export function withRestorePoints(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`restores/${plan.seed}`))
  const isMistake = draw.chance(25)
  const nodes = plan.nodes.map(({ id }) => id)
  // Exclude faults that can lose acknowledged records, or make brokers reject records.
  const without = ['damage', 'restore', 'clock-jump'] as const
  const acts = drawFaultSequence(draw, { nodes, clients: ['applications'], fromUs: 4 * S, toUs: HORIZON_US, without })
  return {
    ...plan,
    // Half of the runs use a fast network and fast disks, so that the applications can commit several times while one
    // restore point is being taken.
    ...(draw.chance(50) && { network: FAULTLESS_NETWORK, disk: FAULTLESS_DISK }),
    restores: {
      bucket: drawBucket(draw),
      lossUs: draw.between(5 * S, HORIZON_US + 2 * S),
      isMistake,
      interruptions: Array.from({ length: draw.pick([1, 1, 2]) }, () => draw.pick([0, 1, 2])),
    },
    nodes: plan.nodes.map((node) => ({ ...node, wallOffsetMs: node.wallOffsetMs % 200 })),
    properties: {
      ...plan.properties,
      ...PROPERTIES,
      'remote.log.roll.ms': String(draw.pick([700, 2_000])),
      'backup.interval.ms': String(draw.pick([300, 1_000, 2_500])),
      'backup.retention.ms': String(isMistake ? 3_600_000 : draw.pick([1_000, 4_000, 3_600_000])),
    },
    clients: { count: 0, topics: [] },
    limits: {
      manifestSegments: draw.pick([2, 8]),
      packBytes: draw.pick([8_192, 2 ** 20]),
      unbasedPointBytes: draw.pick([0, 65_536]),
    },
    horizonUs: HORIZON_US,
    acts: acts.filter(({ atUs }) => atUs < HORIZON_US),
    lost: [],
  }
}

/** Turns a plan into one whose topics are deleted and undeleted under load. */
export function withUndeletes(plan: Plan): Plan {
  const { restores: _, ...base } = withRestorePoints(plan)
  const draw = new Draw(new SeededRandom(`undeletes/${plan.seed}`))
  const topic = draw.pick(['plain', 'tiered', 'copies', ...STEP_TOPICS])
  // Never reuse the name of a deleted topic that consumer groups read. Undeleting a topic whose name was reused
  // requires stopping its consumers, but this scenario keeps them running.
  const hasGroups = GROUP_TOPICS.includes(topic)
  const accidents = Array.from({ length: draw.between(1, 2) }, (): Accident => ({
    isSafe: topic === 'copies' || draw.chance(50),
    isReused: !hasGroups && draw.chance(40),
    absentMs: draw.pick([0, 500, 2_500]),
    kill: draw.pick(['never', 'before', 'deletion', 'undelete'] as const),
  }))
  const settings = {
    'backup.retention.ms': '3600000',
    'backup.interval.ms': String(draw.pick([2_500, 60_000])),
    // This does not affect the tiered and compacted topics, which have their own roll settings.
    'log.roll.ms': String(draw.pick([5_000, 604_800_000])),
  }
  return {
    ...base,
    undeletes: { bucket: drawBucket(draw), topic, accidents },
    properties: { ...base.properties, ...settings },
  }
}

const PROPERTIES = {
  'flush.mode': 'fsync',
  'controller.quorum.election.timeout.ms': '1000',
  'log.retention.ms': '-1',
  'log.retention.check.interval.ms': '700',
  'log.cleaner.enable': 'true',
  'log.cleaner.min.cleanable.ratio': '1',
  'log.cleaner.backoff.ms': '200',
  'offsets.topic.num.partitions': '2',
  'transaction.state.log.num.partitions': '2',
  'share.coordinator.state.topic.num.partitions': '1',
  'group.share.delivery.count.limit': '10',
  'group.share.min.heartbeat.interval.ms': '500',
  'group.share.heartbeat.interval.ms': '500',
  'remote.log.storage.url': BUCKET_URL,
  'remote.log.owner.lease.ms': '2000',
  'remote.log.manager.task.interval.ms': '400',
  'remote.log.request.timeout.ms': '1000',
  'remote.log.sweep.interval.ms': '2000',
}
