import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Action } from '../plan/action.ts'
import type { Plan } from '../plan/plan.ts'
import { LOG_MESSAGES } from '../checks/rare-paths.ts'

const KILL_PERCENT = 30
/**
 * The cause that the controller logs for a decision that unfences a broker. If that decision spans several entries, the
 * controller is always killed partway, to test that its successor completes the remaining leader elections.
 */
const UNFENCING = 'heartbeat'
/**
 * The maximum number of kills, counted separately for unfencing and for other decisions. A limit is needed because each
 * kill causes more multi-entry decisions.
 */
const MAX_KILLS = 5

/**
 * Makes the controller split all but the smallest decisions into several metadata entries. The controller is sometimes
 * killed between two entries of a decision.
 */
export function withDividedDecisions(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`divided-decisions/${plan.seed}`))
  const limits = { undividedPartitions: 0, decisionPartitions: draw.between(1, 3), uncommittedParts: 1 }
  return { ...plan, limits: { ...plan.limits, ...limits }, killsBetweenParts: true }
}

/** Chooses when to kill a controller in the middle of a decision that spans several metadata entries. */
export class MidDecisionKiller {
  private readonly draw: Draw
  private readonly isOn: boolean
  private readonly kills = new Map<boolean, number>()

  constructor({ seed, killsBetweenParts }: Plan) {
    this.draw = new Draw(new SeededRandom(`kills-between-parts/${seed}`))
    this.isOn = killsBetweenParts === true
  }

  /** Returns the kill that this log line triggers, with `atUs` relative to now, or null. */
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
