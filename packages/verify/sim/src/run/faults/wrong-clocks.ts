import type { Draw } from '@millrace/base'
import type { Action } from '../plan/action.ts'

const S = 1_000_000
const DAY_MS = 86_400_000
const PERCENT = 25

/** Whether every clock jump in the plan is smaller than a day. */
export function hasGoodClocks({ acts }: { readonly acts: readonly Action[] }): boolean {
  return !acts.some((action) => action.kind === 'clock-jump' && Math.abs(action.byMs) >= DAY_MS)
}

type ClockJump = Action & { readonly kind: 'clock-jump' }

/** Draws a clock error of days or years. */
export function drawLargeError(draw: Draw): number {
  return draw.pick([-1, 1]) * draw.pick([1, 8, 30, 400, 4_000]) * DAY_MS
}

/**
 * Draws the correction of a wrong clock, either sudden or gradual. The correction starts within seconds, because a
 * broker rejects new records for as long as its clock is behind.
 */
export function drawCorrection(draw: Draw, { node, byMs, atUs }: Omit<ClockJump, 'kind'>): ClockJump {
  const correction = { kind: 'clock-jump', node, byMs: -byMs, atUs: atUs + draw.between(S / 10, 8 * S) } as const
  return draw.chance(60) ? correction : { ...correction, forUs: draw.between(S, 5 * S) }
}

/** In some runs, starts machines with clocks that are off by days or years, as if they had no clock battery. */
export function drawWrongClocks(draw: Draw, nodes: readonly number[]): readonly ClockJump[] {
  if (!draw.chance(PERCENT)) return []
  return draw.subset(nodes, 60).map((node) => drawCorrection(draw, { node, byMs: drawLargeError(draw), atUs: 0 }))
}
