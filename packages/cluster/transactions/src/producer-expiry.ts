import { LAST_WRITE_MS, LOG_TIME_MS, type ProducerRows } from './producer-rows.ts'

/**
 * A placeholder for the time of a write, which the next expiry pass fills in from its own clock. The wall clock is not
 * used, because it can be wrong at any moment.
 */
export const NOT_TIMESTAMPED = Number.POSITIVE_INFINITY
/** With at most this many producers, each is kept for the full expiration time, because that costs little. */
export const FEW_PRODUCERS = 1000
/**
 * The grace period for a producer that looks expired only by the log's timestamps. It is ample, because clients give up
 * on a batch after a few minutes.
 */
const GRACE_MS = 30 * 60_000

/** One pass over the producers. */
export interface ExpiryPass {
  /** The current time on a clock that never jumps. */
  readonly nowMs: number
  readonly expirationMs: number
  /**
   * Whether, since the last pass, producers were loaded from a snapshot or the log, or lost batches to a truncation.
   */
  readonly isRestored: boolean
  /** Whether there are more than `FEW_PRODUCERS` producers. */
  readonly areMany: boolean
  /** The largest timestamp of the producers' batches so far. */
  readonly logTimeMs: number
  /** The lowest `recentOffset` of the previous pass. */
  readonly recentFrom: number
}

/**
 * Returns the offset of a producer's last batch if that batch is recent, or else Infinity. Recent means that the log's
 * max timestamp has since advanced by less than the expiration time. Batches after a recent batch also count as recent,
 * whatever timestamps a snapshot stored for them.
 */
export function recentOffset(rows: ProducerRows, row: number, expiry: ExpiryPass): number {
  return rows.count(row) === 0 || seemsOld(rows, row, expiry) ? Infinity : rows.lastOffset(row)
}

function seemsOld(rows: ProducerRows, row: number, { logTimeMs, expirationMs }: ExpiryPass): boolean {
  return logTimeMs - rows.double(row, LOG_TIME_MS) >= expirationMs
}

/**
 * Whether a producer has written nothing for the expiration time. It also timestamps the producer's last write if
 * needed.
 *
 * Batch timestamps can be wrong, because producers choose them and clocks can be off. So a future time counts as now,
 * and a producer that looks expired at a restart gets the full expiration time again.
 *
 * A replica that copies or loads an old log would then keep all its producers. So if there are many, a producer expires
 * after only the grace period, provided that the log's max timestamp has advanced by the expiration time since its last
 * batch.
 */
export function hasExpired(rows: ProducerRows, row: number, expiry: ExpiryPass): boolean {
  const { nowMs, expirationMs, isRestored, areMany, recentFrom } = expiry
  const ageMs = nowMs - rows.double(row, LAST_WRITE_MS)
  if (ageMs < 0 || (isRestored && ageMs >= expirationMs)) {
    rows.setDouble(row, LAST_WRITE_MS, nowMs)
    return false
  }
  if (ageMs >= expirationMs) return true
  return areMany && ageMs >= GRACE_MS && seemsOld(rows, row, expiry) && rows.lastOffset(row) < recentFrom
}
