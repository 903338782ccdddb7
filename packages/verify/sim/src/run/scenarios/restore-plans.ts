import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Action } from '../plan/action.ts'
import { FAULTLESS_DISK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'

const S = 1_000_000
const RESTORE_US = 10 * S

/** Makes a plan's backups copy files one by one while their nodes are running. */
export function withSlowBackups(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`backups/${plan.seed}`))
  const slow = (action: Action): Action =>
    action.kind === 'restore'
      ? { ...action, copyUs: draw.between(0, Math.min(2 * S, Math.floor(action.ageUs / 2))) }
      : action
  return { ...plan, acts: plan.acts.map(slow) }
}

/** Builds a plan whose only faults are restores from file-by-file backups. */
export function withRestores(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`restores/${plan.seed}`))
  const brokers = plan.nodes.filter(({ controller }) => !controller).map(({ id }) => id)
  const { id: node } = draw.pick(plan.nodes)
  const faults =
    brokers.length > 0
      ? { acts: allButOne(draw, brokers) }
      : draw.chance(30)
        ? firstController(draw)
        : { acts: [restart(node, 0), restore(draw, node)] }
  const properties = { ...plan.properties, 'flush.mode': 'fsync' }
  const acts = faults.acts.toSorted((a, b) => a.atUs - b.atUs)
  return withSlowBackups({
    ...plan,
    ...faults,
    acts,
    properties,
    disk: FAULTLESS_DISK,
    horizonUs: RESTORE_US + 7 * S,
    lost: [],
  })
}

/** Stops all brokers, restores all but one from backups, and restarts them in random order. */
function allButOne(draw: Draw, brokers: readonly number[]): Action[] {
  const intact = draw.pick(brokers)
  const others = brokers.filter((id) => id !== intact)
  // In most runs, make the intact broker leave the ISR first, so that the controller knows of no complete replica after
  // the restores. To do so, cut the power of the other brokers. The controller takes longer to notice a power cut than
  // a killed process.
  const cut: Action[] = draw.chance(75)
    ? [{ kind: 'power-cut', atUs: RESTORE_US - 1, forUs: S / 2, nodes: others }]
    : []
  return [
    { kind: 'kill', atUs: RESTORE_US - 1, forUs: draw.between(S / 2, 6 * S), nodes: [intact] },
    ...cut,
    ...others.map(restart),
    ...others.map((node): Action => ({ ...restore(draw, node), intact })),
  ]
}

/**
 * Grows a cluster from one controller to three, then restores the first controller from a backup taken while it was the
 * only voter.
 */
function firstController(draw: Draw): Pick<Plan, 'acts' | 'initialVoters'> {
  const alone: Action = { kind: 'kill', atUs: 0, forUs: 5 * S, nodes: [2, 3] }
  return { initialVoters: [1], acts: [alone, restart(1, 1), { ...restore(draw, 1), ageUs: RESTORE_US - S }] }
}

/**
 * Restarts a node cleanly, which increments its directory generations. The controller needs that increment to recognize
 * an earlier backup as stale.
 */
function restart(node: number, turn: number): Action {
  return { kind: 'stop', atUs: 5 * S + turn * 1_500_000, forUs: S / 5, node }
}

function restore(draw: Draw, node: number): Action & { readonly kind: 'restore' } {
  return {
    kind: 'restore',
    atUs: RESTORE_US,
    forUs: draw.between(S / 2, 6 * S),
    node,
    ageUs: draw.between(7 * S, 8 * S),
  }
}
