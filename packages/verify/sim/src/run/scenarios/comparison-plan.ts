import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { SteadyTopic } from '../../workload/steady-writer.ts'
import { type ComparisonPlan, SICKNESSES, type Sickness } from '../plan/degraded.ts'
import type { Plan } from '../plan/plan.ts'
import { drawCluster } from './degraded-plans.ts'

/** Consecutive seeds cycle through these faults. */
const KINDS = [...SICKNESSES, 'slow-link', 'link-flaps', 'power-cuts'] as const

export function withComparison({ seed }: Plan): Plan {
  const draw = new Draw(new SeededRandom(`comparison/${seed}`))
  const plan = drawCluster(draw, seed)
  const dedicated = draw.chance(25) ? draw.pick([1, 3]) : 0
  const brokers = dedicated === 0 ? plan.nodes : plan.nodes.slice(0, 3).map((node) => ({ ...node, controller: false }))
  const controllers = plan.nodes
    .slice(0, dedicated)
    .map((node) => ({ ...node, id: brokers.length + node.id, broker: false }))
  const comparison: ComparisonPlan = {
    sickness: drawFault(draw, KINDS[seed % KINDS.length] as Sickness['kind']),
    isController: draw.chance(50),
    forMs: draw.between(6_000, 14_000),
    // The longest breaks end during the probation.
    relapseAfterMs: draw.chance(20) ? logUniform(draw, 1_000, 60_000) : null,
    topics: [drawTopic(draw, 0, 1), drawTopic(draw, 1, 1), drawTopic(draw, draw.between(0, 2), -1)],
  }
  const properties = { ...plan.properties, ...drawTimeouts(draw) }
  return { ...plan, nodes: [...brokers, ...controllers], properties, comparison }
}

/** Returns the same plan with demotion and fast fencing turned off. */
export function withoutAutomation(plan: Plan): Plan {
  const { 'broker.fast.fencing.enable': _, ...properties } = plan.properties
  return {
    ...plan,
    properties: { 'broker.session.timeout.ms': '9000', ...properties, 'auto.demotion.enable': 'false' },
  }
}

function drawFault(draw: Draw, kind: Sickness['kind']): Sickness {
  const fault = { kind, delayMs: logUniform(draw, 10, 10_000), sparesClients: draw.chance(70) }
  if (kind === 'slow-disk' || (kind === 'slow-link' && draw.chance(70))) return fault
  return { ...fault, healthyMs: logUniform(draw, kind === 'power-cuts' ? 3_000 : 100, 10_000) }
}

/** A session outlasts four heartbeats and two election timeouts. Shorter ones end in any controller failover. */
function drawTimeouts(draw: Draw): Plan['properties'] {
  if (draw.chance(30)) return {}
  const electionMs = logUniform(draw, 300, 10_000)
  const heartbeatMs = logUniform(draw, 200, 2_000)
  const minSessionMs = Math.max(2_000, 4 * heartbeatMs, 2 * electionMs)
  return {
    'controller.quorum.election.timeout.ms': String(electionMs),
    'broker.heartbeat.interval.ms': String(heartbeatMs),
    'replica.lag.time.max.ms': String(logUniform(draw, 3_000, 30_000)),
    ...((minSessionMs > 9_000 || draw.chance(50)) && {
      'broker.session.timeout.ms': String(logUniform(draw, minSessionMs, 30_000)),
      'broker.fast.fencing.enable': 'true',
    }),
  }
}

function drawTopic(draw: Draw, leader: number, acks: SteadyTopic['acks']): SteadyTopic {
  const step = draw.pick([1, 2])
  return {
    name: acks === 1 ? `acks-one-${leader}` : 'acks-all',
    positions: [0, 1, 2].map((at) => (leader + at * step) % 3),
    minInSync: draw.pick([1, 2, 2]),
    acks,
    intervalUs: draw.between(300_000, 700_000),
    recordBytes: 0,
  }
}

/** Draws an integer so that all orders of magnitude are equally likely. */
function logUniform(draw: Draw, min: number, max: number): number {
  return Math.round(min * (max / min) ** (draw.between(0, 1_000) / 1_000))
}
