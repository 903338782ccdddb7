import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Action } from '../plan/action.ts'
import type { Plan } from '../plan/plan.ts'
import { LOG_MESSAGES } from '../checks/rare-paths.ts'

const KILL_PERCENT = 30
/** A heartbeat unfences a broker, and only the next controller can complete the elections that follow. So these kills are certain. */
const UNFENCING = 'heartbeat'
/** Each kill causes more divided decisions, so their number is limited for unfencings, and for all other decisions. */
const MAX_KILLS = 5

/** The controller divides every decision about more than a few partitions, and is killed between the parts of some. */
export function withDividedDecisions(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`divided-decisions/${plan.seed}`))
  const limits = { undividedPartitions: 0, decisionPartitions: draw.between(1, 3), uncommittedParts: 1 }
  return { ...plan, limits: { ...plan.limits, ...limits }, killsBetweenParts: true }
}

/** Chooses when to kill a controller that has begun a divided decision. */
export class MidDecisionKiller {
  private readonly draw: Draw
  private readonly isOn: boolean
  private readonly kills = new Map<boolean, number>()

  constructor({ seed, killsBetweenParts }: Plan) {
    this.draw = new Draw(new SeededRandom(`kills-between-parts/${seed}`))
    this.isOn = killsBetweenParts === true
  }

  /** The kill that follows this line of a node's log, with `atUs` counted from now; null for none. */
  after(node: number, line: string): Action | null {
    if (!this.isOn || LOG_MESSAGES['decision divided']?.test(line) !== true) return null
    const { draw } = this
    const isUnfencing = line.includes(UNFENCING)
    const kills = this.kills.get(isUnfencing) ?? 0
    if (kills === MAX_KILLS || !(isUnfencing || draw.chance(KILL_PERCENT))) return null
    this.kills.set(isUnfencing, kills + 1)
    const atUs = draw.between(0, draw.pick([3_000, 10_000, 40_000]))
    return { kind: 'kill', atUs, forUs: draw.around(1_000_000), nodes: [node] }
  }
}
