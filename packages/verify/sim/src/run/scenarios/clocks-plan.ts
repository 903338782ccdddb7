import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Action } from '../plan/action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'
import { withTiers } from './tiered-plan.ts'
import { drawLargeError } from '../faults/wrong-clocks.ts'

const S = 1_000_000
/** A retention period that is longer than a run, but shorter than the error of any wrong clock. */
const RETENTION_MS = 12 * 3_600_000

/**
 * Makes a plan's nodes start with wrong clocks. The plan uses tiered topics, because the tiered storage checks compare
 * every deletion with the true time.
 */
export function withWrongClocks(basic: Plan): Plan {
  const plan = withTiers(basic)
  const { tiered } = plan
  const draw = new Draw(new SeededRandom(`clocks/${plan.seed}`))
  const ids = plan.nodes.map(({ id }) => id)
  // Skew only a minority of the clocks at bootstrap. A new cluster has no recorded time that could expose a wrong
  // majority.
  const skewedNode = draw.pick(ids)
  const initialErrorMs = ids.length > 1 && draw.chance(70) ? drawLargeError(draw) : 0
  const restarted = draw.chance(50) ? ids : [draw.pick(ids)]
  const staysAhead = ids.length > 1 && draw.chance(50) ? draw.pick(restarted) : null
  const commonErrorMs = drawLargeError(draw)
  const restarts = restarted.flatMap((node): Action[] => {
    const byMs = draw.chance(75) ? commonErrorMs : drawLargeError(draw)
    const atUs = draw.between(13 * S, 14 * S)
    const correction: Action = { kind: 'clock-jump', atUs: draw.between(20 * S, 23 * S), node, byMs: -byMs }
    return [
      { kind: 'kill', atUs, forUs: S / 2, nodes: [node] },
      { kind: 'clock-jump', atUs: atUs + S / 4, node, byMs },
      ...(node === staysAhead && byMs > 0 ? [] : [correction]),
    ]
  })
  const acts: Action[] = [{ kind: 'clock-jump', atUs: 9 * S, node: skewedNode, byMs: -initialErrorMs }, ...restarts]
  const topics = tiered.topics.map((topic) => ({
    ...topic,
    configs: { 'retention.ms': String(RETENTION_MS), ...topic.configs },
  }))
  return {
    ...plan,
    nodes: plan.nodes.map((node) => ({
      ...node,
      driftPpm: 0,
      wallOffsetMs: node.id === skewedNode ? initialErrorMs : 0,
    })),
    tiered: { ...tiered, topics },
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    horizonUs: 24 * S,
    acts: acts.toSorted((a, b) => a.atUs - b.atUs),
  }
}
