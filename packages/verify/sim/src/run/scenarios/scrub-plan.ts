import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Plan } from '../plan/plan.ts'
import { SCRUB_EVENTS, type ScrubPlan } from '../plan/scrub.ts'
import { drawCluster } from './degraded-plans.ts'

export function withScrubbing({ seed }: Plan): Plan {
  const draw = new Draw(new SeededRandom(`scrub/${seed}`))
  const plan = drawCluster(draw, seed)
  const event = SCRUB_EVENTS[seed % SCRUB_EVENTS.length] as ScrubPlan['event']
  return {
    ...plan,
    nodes: plan.nodes.slice(0, 3),
    properties: {
      ...plan.properties,
      'log.cleaner.backoff.ms': String(draw.pick([100, 300])),
      'log.scrub.interval.ms': String(draw.pick([1_500, 3_000])),
    },
    limits: { ...plan.limits, tailCacheBytes: 4_096, scrubChunkBytes: draw.pick([512, 2_048, 65_536]) },
    scrub: { event, isCompacted: draw.chance(40), damages: draw.between(3, 8) },
  }
}

/** The plans in which segments are compacted, deleted, truncated, uploaded and moved. Random plans have no name. */
const SCRUBBED: ReadonlySet<string | undefined> = new Set([
  undefined,
  'disks',
  'tiered',
  'unclean-elections',
  'damaged-files',
])

/** Scrubs all the time in a quarter of these plans, so that the scrubber meets every change of a log. */
export function withFrequentScrubs(plan: Plan, scenario: string | undefined): Plan {
  if (!SCRUBBED.has(scenario) || new Draw(new SeededRandom(`scrubs/${plan.seed}`)).chance(75)) return plan
  return { ...plan, properties: { ...plan.properties, 'log.scrub.interval.ms': '4000' } }
}
