import { isControllerSpared } from './lasting-plan.ts'
import { lastingKindOf } from './queues-plan.ts'
import { losesElection } from './real-clients.ts'
import type { ScenarioName } from './scenarios.ts'
import { electsUncleanly } from './tiered-plan.ts'

/** How often each kind of cluster is chosen. */
const SHAPES = { one: 6, three: 70, five: 14, split: 10 }
/** A broker can be removed only if there are more than a topic needs. The real client meets the same in small clusters, which run faster. */
const ONLY_THREE = { one: 0, three: 100, five: 0, split: 0 }
const SHAPES_OF: Partial<Record<ScenarioName | 'random', typeof SHAPES>> = {
  operations: { one: 0, three: 40, five: 45, split: 15 },
  operators: { one: 0, three: 0, five: 100, split: 0 },
  'real-clients': { one: 5, three: 85, five: 5, split: 5 },
  'lasting-fault': { one: 0, three: 85, five: 5, split: 10 },
  'unclean-elections': ONLY_THREE,
  'damaged-files': ONLY_THREE,
  'restored-backups': { one: 0, three: 50, five: 0, split: 50 },
  'divided-decisions': { one: 10, three: 35, five: 15, split: 40 },
  'held-back': { one: 100, three: 0, five: 0, split: 0 },
  consumers: { one: 70, three: 30, five: 0, split: 0 },
  queues: { one: 20, three: 80, five: 0, split: 0 },
  tiered: { one: 10, three: 80, five: 4, split: 6 },
  restores: { one: 10, three: 84, five: 0, split: 6 },
  clocks: { one: 20, three: 65, five: 5, split: 10 },
  migration: { one: 5, three: 90, five: 0, split: 5 },
}

/** The weights of the kinds of clusters for a seed. */
export function shapesOf(seed: number, scenario?: ScenarioName): typeof SHAPES {
  if (scenario === 'migration' && losesElection(seed)) return ONLY_THREE
  if (scenario === 'queues' && lastingKindOf(seed) !== null) return ONLY_THREE
  if ((scenario === 'tiered' || scenario === 'clocks') && electsUncleanly(seed)) return ONLY_THREE
  if (scenario === 'lasting-fault' && isControllerSpared(seed)) return { one: 0, three: 0, five: 0, split: 100 }
  return SHAPES_OF[scenario ?? 'random'] ?? SHAPES
}
