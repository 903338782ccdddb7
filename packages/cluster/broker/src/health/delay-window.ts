import { HEALTH } from '@millrace/base'
import type { Delay } from '@millrace/rpc'

interface Wait {
  readonly beganMs: number
  readonly endedMs: number
}

/** Shorter waits are not recorded, so the window of a healthy node is empty. */
const NEGLIGIBLE_MS = 10
const NO_DELAY: Delay = { lastingMs: 0, recentMs: 0 }

/**
 * The recent waits for one resource, such as a disk or a link. One wait is timed at a time. Each counts in proportion
 * to its length, because a long wait delays more writes than a short one.
 */
export class DelayWindow {
  private readonly waits: Wait[] = []
  private beganMs: number | null = null
  private lastMs = 0

  /** Whether the last wait was slow. */
  get wasSlow(): boolean {
    return this.lastMs >= HEALTH.slowMs
  }

  get isWaiting(): boolean {
    return this.beganMs !== null
  }

  /** Whether the owner should measure again at once, so that sparse traffic hides no delay. */
  get needsSample(): boolean {
    return this.wasSlow && !this.isWaiting
  }

  /** Whether a slow wait ended in the short window. */
  wasSlowRecently(nowMs: number): boolean {
    return this.waits.some((wait) => wait.endedMs > nowMs - HEALTH.shortWindowMs && lengthOf(wait) >= HEALTH.slowMs)
  }

  /** The age of the current wait, or 0 if there is none. */
  waitingMs(nowMs: number): number {
    return nowMs - (this.beganMs ?? nowMs)
  }

  /** Begins a wait, unless one is in progress. */
  begin(atMs: number): void {
    this.beganMs ??= atMs
  }

  end(endedMs: number): void {
    const { beganMs, waits } = this
    if (beganMs === null) return
    this.beganMs = null
    this.lastMs = endedMs - beganMs
    this.expire(endedMs)
    if (endedMs - beganMs >= NEGLIGIBLE_MS) waits.push({ beganMs, endedMs })
  }

  /** Discards the current wait. */
  cancel(): void {
    this.beganMs = null
    this.lastMs = 0
  }

  /** The total length of the waits in the long window that took at least `minMs`. */
  stalledMs(nowMs: number, minMs: number): number {
    const stalls = this.current(nowMs).filter((wait) => lengthOf(wait) >= minMs)
    return shares(stalls, nowMs, HEALTH.longWindowMs).reduce((sum, { share }) => sum + share * HEALTH.longWindowMs, 0)
  }

  /**
   * Summarizes the waits. The median of the short window reveals a steady delay quickly, and the mean of the long
   * window reveals stalls that recur. Its upper third reveals short but frequent stalls, as from packet loss.
   */
  delay(nowMs: number): Delay {
    const waits = this.current(nowMs)
    if (waits.length === 0) return NO_DELAY
    const others = withoutWorstIncident(waits)
    const steadyMs = exceededFor(1 / 2, shares(others, nowMs, HEALTH.shortWindowMs))
    const long = shares(others, nowMs, HEALTH.longWindowMs)
    const recurringMs = Math.max(mean(long), exceededFor(HEALTH.frequentShare, long))
    const recentMs = mean(shares(waits, nowMs, HEALTH.shortWindowMs))
    return { lastingMs: Math.round(Math.max(steadyMs, recurringMs)), recentMs: Math.round(recentMs) }
  }

  private current(nowMs: number): readonly Wait[] {
    this.expire(nowMs)
    const { beganMs, waits } = this
    return beganMs === null || nowMs - beganMs < NEGLIGIBLE_MS ? waits : [...waits, { beganMs, endedMs: nowMs }]
  }

  private expire(nowMs: number): void {
    while ((this.waits[0]?.endedMs ?? Infinity) < nowMs - HEALTH.longWindowMs) this.waits.shift()
  }
}

/** The length of a wait, and the fraction of a window that it covers. */
interface Share {
  readonly lengthMs: number
  readonly share: number
}

function lengthOf({ beganMs, endedMs }: Wait): number {
  return endedMs - beganMs
}

/** Removes the longest wait, and those that ended soon after it, while its backlog was being worked off. */
function withoutWorstIncident(waits: readonly Wait[]): readonly Wait[] {
  const worst = waits.reduce((longest, wait) => (lengthOf(wait) > lengthOf(longest) ? wait : longest))
  const settledMs = worst.endedMs + Math.min(lengthOf(worst) / 2, HEALTH.shortWindowMs)
  return waits.filter(({ endedMs }) => endedMs < worst.endedMs || endedMs > settledMs)
}

function shares(waits: readonly Wait[], nowMs: number, windowMs: number): readonly Share[] {
  let coveredMs = nowMs - windowMs
  const inside = waits.filter(({ endedMs }) => endedMs > coveredMs)
  return inside.map((wait) => {
    const share = Math.max(0, wait.endedMs - Math.max(coveredMs, wait.beganMs)) / windowMs
    coveredMs = Math.max(coveredMs, wait.endedMs)
    return { lengthMs: Math.min(lengthOf(wait), HEALTH.longWindowMs), share }
  })
}

function mean(all: readonly Share[]): number {
  return all.reduce((sum, { lengthMs, share }) => sum + lengthMs * share, 0)
}

/** Returns the greatest length for which the waits of at least that length fill this fraction of the window. */
function exceededFor(fraction: number, all: readonly Share[]): number {
  let covered = 0
  return (
    all.toSorted((a, b) => b.lengthMs - a.lengthMs).find(({ share }) => (covered += share) >= fraction)?.lengthMs ?? 0
  )
}
