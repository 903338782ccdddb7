import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { type ServiceKind, SERVICES_HOST, type ServiceStep } from '../../workload/services/plan.ts'
import { drawFaultSequence } from '../plan/fault-sequence.ts'
import type { Plan } from '../plan/plan.ts'
import { withConsumers } from './real-clients.ts'

const S = 1_000_000
const HORIZON_US = 12 * S
/** Other scenarios test the faults of disks and clocks. */
const WITHOUT = ['damage', 'restore', 'wipe', 'dead-directory', 'io-error', 'disk-full', 'clock-jump'] as const
/** The steps in which partitions pass through an instance while it waits for metadata. */
const HANDOVER = ['slow-metadata', 'stop', 'stop', 'start'] as const

/** Replaces a plan's clients with a service of one of these kinds. */
export function withServices(given: Plan, kinds: readonly ServiceKind[]): Plan {
  const { consumers: _, ...plan } = withConsumers(given)
  const draw = new Draw(new SeededRandom(`services/${plan.seed}`))
  const kind = draw.pick(kinds)
  const nodes = plan.nodes.map(({ id }) => id)
  const shape = { nodes, clients: [SERVICES_HOST], fromUs: 4 * S, toUs: HORIZON_US, without: WITHOUT }
  const acts = draw.chance(40) ? drawFaultSequence(draw, shape).filter(({ atUs }) => atUs < HORIZON_US) : []
  return {
    ...plan,
    properties: {
      ...plan.properties,
      'log.cleaner.enable': 'false',
      'share.coordinator.state.topic.num.partitions': '1',
      'group.share.heartbeat.interval.ms': '800',
      'group.share.delivery.count.limit': '10',
    },
    horizonUs: HORIZON_US,
    acts: acts.toSorted((a, b) => a.atUs - b.atUs),
    services: {
      kind,
      from: kind !== 'queue' && draw.chance(65) ? 'latest' : 'earliest',
      partitions: draw.between(1, 4),
      instances: draw.between(1, 3),
      concurrency: draw.pick([1, 4]),
      isIdempotent: draw.chance(30),
      hasFaults: acts.length > 0,
      pauseMs: draw.pick([150, 400, 1_000]),
      steps: drawSteps(draw),
    },
  }
}

function drawSteps(draw: Draw): readonly ServiceStep[] {
  const steps = Array.from({ length: draw.between(3, 9) }, () => ({
    kind: draw.weighted({ start: 35, stop: 15, kill: 5, 'add-partitions': 20, 'slow-metadata': 10, burst: 10 }),
    waitMs: draw.between(0, 2_000),
  }))
  const handover = draw.chance(40) ? HANDOVER.map((kind) => ({ kind, waitMs: draw.between(800, 1_200) })) : []
  return [...steps, ...handover]
}
