/** The status of a group on a partition, with Burrow's names. It is UNKNOWN if the group is not monitored. */
export type LagStatus = 'OK' | 'WARN' | 'STOP' | 'STALL' | 'REWIND' | 'UNKNOWN'

/** One measurement: the group's last commit for the partition, and the end of the log. */
export interface LagMeasurement {
  readonly offset: number
  readonly commitMs: number
  readonly logEnd: number
  readonly nowMs: number
}

interface SeenCommit {
  readonly offset: number
  readonly commitMs: number
  /** The lag when the commit was first measured. */
  readonly lag: number
}

/** The number of commits in the window. */
const WINDOW = 10
/**
 * A group with only one or two commits must go at least this long without another before it counts as stopped. So few
 * commits give no reliable estimate of its commit interval.
 */
const LONE_COMMIT_MS = 300_000

/**
 * Keeps a window of a group's last `WINDOW` commits for a partition, and derives the lag status from it. The rules are
 * Burrow's (its wiki, "Consumer Lag Evaluation Rules"), applied to periodic measurements instead of single commits:
 *
 * - OK: the lag is zero, or was zero at some time in the window
 * - STOP: there is lag, and the time since the last commit exceeds the time that the window spans
 * - REWIND: an offset was lower than the one before
 * - STALL: the same offset is committed repeatedly, and the lag does not shrink
 * - WARN: offsets advance, but the lag never shrinks
 *
 * STALL and WARN need a full window. STOP does not: the span is extrapolated from the average commit interval.
 */
export class LagWindow {
  private readonly commits: SeenCommit[] = []
  /**
   * The log end offsets recently measured since the last commit. The group counts as caught up if its committed offset
   * is at or above any of them.
   */
  private ends: number[] = []

  /** Adds a measurement. A commit that is measured several times counts once. */
  addMeasurement({ offset, commitMs, logEnd }: LagMeasurement): void {
    const last = this.commits.at(-1)
    if (last?.commitMs === commitMs && last.offset === offset) {
      push(this.ends, logEnd)
      return
    }
    this.ends = [logEnd]
    push(this.commits, { offset, commitMs, lag: computeLag(offset, logEnd) })
  }

  /** The lag in records at the last measurement; null before the first. */
  get records(): number | null {
    const last = this.commits.at(-1)
    const end = this.ends.at(-1)
    return last === undefined || end === undefined ? null : computeLag(last.offset, end)
  }

  /** How full the window is, from 0 to 1. */
  get completeness(): number {
    return this.commits.length / WINDOW
  }

  status(nowMs: number): LagStatus {
    if ((this.records ?? 0) === 0) return 'OK'
    if (this.isSilent(nowMs) && !this.hadReadAll()) return 'STOP'
    if (this.commits.some(({ lag }) => lag === 0)) return 'OK'
    if (this.ever((before, after) => after.offset < before.offset)) return 'REWIND'
    if (this.commits.length < WINDOW || this.ever((before, after) => after.lag < before.lag)) return 'OK'
    return this.ever((before, after) => after.offset !== before.offset) ? 'WARN' : 'STALL'
  }

  private isSilent(nowMs: number): boolean {
    const first = this.commits[0] as SeenCommit
    const last = this.commits.at(-1) as SeenCommit
    const steps = this.commits.length - 1
    const paceMs = ((last.commitMs - first.commitMs) / Math.max(steps, 1)) * (WINDOW - 1)
    return nowMs - last.commitMs > (steps < 2 ? Math.max(paceMs, LONE_COMMIT_MS) : paceMs)
  }

  private hadReadAll(): boolean {
    const { offset } = this.commits.at(-1) as SeenCommit
    return this.ends.some((end) => end <= offset)
  }

  private ever(predicate: (before: SeenCommit, after: SeenCommit) => boolean): boolean {
    return this.commits.some((after, at) => at > 0 && predicate(this.commits[at - 1] as SeenCommit, after))
  }
}

function push<T>(window: T[], item: T): void {
  window.push(item)
  if (window.length > WINDOW) window.shift()
}

function computeLag(offset: number, logEnd: number): number {
  return Math.max(0, logEnd - offset)
}

/** The lag statuses, from least to most severe. */
const SEVERITY: readonly LagStatus[] = ['OK', 'UNKNOWN', 'WARN', 'REWIND', 'STALL', 'STOP']

/** The status of a group is the worst status of its partitions. */
export function worstStatus(statuses: Iterable<LagStatus>): LagStatus {
  let worst = 0
  for (const status of statuses) worst = Math.max(worst, SEVERITY.indexOf(status))
  return SEVERITY[worst] as LagStatus
}
