import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { drawTiered, type TieredPlan } from '../../workload/tiered/plan.ts'
import type { Action } from '../plan/action.ts'
import { drawAction, drawFaultSequence, type FaultSequenceOptions } from '../plan/fault-sequence.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan, SmallLimits } from '../plan/plan.ts'
import { drawScenario } from './scenarios.ts'

const S = 1_000_000
const HORIZON_US = 18 * S
/**
 * Failover scenarios that make leaders change during uploads. Most seeds add one of these scenarios to their random
 * faults.
 */
const FAILOVERS = ['rapid-failovers', 'isolated-leaders', 'power-cut-of-all', 'restored-replica'] as const

/** Whether this seed's plan causes unclean elections. */
export function electsUncleanly(seed: number): boolean {
  return seed % 5 === 0
}

/** Turns a plan into one whose topics are tiered. */
export function withTiers(plan: Plan): Plan & { readonly tiered: TieredPlan } {
  const random = new SeededRandom(`tiered/${plan.seed}`)
  const replicas = Math.min(3, plan.nodes.filter(({ broker }) => broker).length)
  const usual = { replicas, minInSync: Math.max(1, replicas - 1) }
  const shape = electsUncleanly(plan.seed) ? ({ replicas: 2, minInSync: 1, isUnclean: true } as const) : usual
  const tiered = drawTiered(new Draw(random.fork('topics')), shape, HORIZON_US)
  return {
    ...plan,
    tiered,
    properties: {
      ...plan.properties,
      ...drawProperties(new Draw(random.fork('properties'))),
      ...(electsUncleanly(plan.seed) ? QUICK_FENCING : {}),
    },
    clients: { count: 0, topics: tiered.topics.map(({ name, partitions }) => ({ name, partitions, ...shape })) },
    limits: drawLimits(new Draw(random.fork('limits'))),
    horizonUs: HORIZON_US,
    acts: drawActions(new Draw(random.fork('acts')), plan),
    lost: [],
  }
}

/**
 * Makes a tiered plan in which leaders change constantly, but no node fails. The links are so slow that the commit of
 * an upload is often in flight during a leader change.
 */
export function withTierHandovers(plan: Plan): Plan {
  const usual = withTiers(plan)
  const steps = Array.from({ length: 24 }, (_, at) => ({ do: 'reassign', atUs: 6 * S + (at * S) / 2 }) as const)
  return {
    ...usual,
    tiered: { ...usual.tiered, steps },
    properties: { ...usual.properties, 'remote.log.roll.ms': '500', 'remote.log.manager.task.interval.ms': '200' },
    network: { ...FAULTLESS_NETWORK, delayMinUs: 20_000, delayMeanUs: 10_000 },
    disk: FAULTLESS_DISK,
    acts: [],
  }
}

/** Fences brokers quickly, so that a leader uploads records while its follower is out of the ISR. */
const QUICK_FENCING = {
  'broker.session.timeout.ms': '2000',
  'broker.heartbeat.interval.ms': '500',
  'replica.lag.time.max.ms': '1500',
}

function drawActions(draw: Draw, { seed, nodes }: Plan): Plan['acts'] {
  const options: FaultSequenceOptions = {
    nodes: nodes.map(({ id }) => id),
    clients: ['writer', 'reader'],
    fromUs: 3 * S,
    toUs: HORIZON_US - 2 * S,
    // Files must not be damaged, because the model reads the committed log from the replicas' files.
    without: ['damage'],
    scenario: electsUncleanly(seed) ? 'unclean-elections' : undefined,
  }
  const wipes = draw.chance(30) ? [drawAction(draw, options, 'wipe', draw.between(8 * S, options.toUs))] : []
  const isLayered = !electsUncleanly(seed) && draw.chance(60)
  const failovers = isLayered
    ? drawScenario(draw, options.nodes, draw.between(5 * S, 10 * S), draw.pick(FAILOVERS))
    : []
  return [...drawFaultSequence(draw, options), ...wipes, ...failovers]
    .filter((action) => action.atUs < HORIZON_US && !delaysRetention(action))
    .toSorted((a, b) => a.atUs - b.atUs)
}

/** Whether the action is a large clock jump, after which a broker suspends retention for the rest of the run. */
function delaysRetention(action: Action): boolean {
  return action.kind === 'clock-jump' && Math.abs(action.byMs) > 2_000
}

function drawProperties(draw: Draw): Plan['properties'] {
  return {
    'flush.mode': 'fsync',
    'controller.quorum.election.timeout.ms': String(draw.pick([1_000, 2_000])),
    'log.retention.ms': '-1',
    'log.retention.check.interval.ms': String(draw.pick([300, 1_000])),
    'log.roll.ms': String(draw.pick([2_000, 604_800_000])),
    'log.cleaner.enable': 'false',
    'offsets.topic.num.partitions': '1',
    'transaction.state.log.num.partitions': '1',
    'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1000',
    'remote.log.storage.url': 's3://simulated',
    'backup.interval.ms': '1500',
    'backup.retention.ms': '1000',
    'remote.log.roll.ms': String(draw.pick([500, 1_000, 2_000])),
    'remote.log.manager.task.interval.ms': String(draw.pick([200, 700])),
    'remote.log.request.timeout.ms': String(draw.pick([500, 2_000])),
    'remote.log.sweep.interval.ms': String(draw.pick([1_500, 4_000])),
    'remote.log.cache.bytes': String(draw.pick([0, 5_000, 20_000, 100_000])),
    ...(draw.chance(20) ? { 'remote.log.manager.copy.max.bytes.per.second': '8000' } : {}),
    ...(draw.chance(20) ? { 'remote.log.manager.fetch.max.bytes.per.second': '20000' } : {}),
  }
}

function drawLimits(draw: Draw): SmallLimits {
  return {
    manifestSegments: draw.pick([2, 3, 8]),
    uploadPieceBytes: draw.pick([512, 4_096]),
    remoteBlockBytes: draw.pick([1, 400, 2_000]),
    remoteChunkBytes: draw.pick([512, 2_048]),
    remoteChunkMemoryBytes: draw.pick([4_096, 16_384]),
  }
}
