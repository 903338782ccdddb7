import { LAST_WRITE_MS, LOG_TIME_MS, type ProducerRows } from './producer-rows.ts'

/** The time of a write until the next expiry pass timestamps it by its own clock. The wall clock can be wrong at any moment. */
export const NOT_TIMESTAMPED = Number.POSITIVE_INFINITY
/** Up to this number of producers each one is kept for the full time, because that costs little. */
export const FEW_PRODUCERS = 1000
/** How long a producer is kept that only the log shows to be old. Clients time out a batch after a few minutes. */
const GRACE_MS = 30 * 60_000

/** One pass over the producers. */
export interface ExpiryPass {
  /** It must never jump. */
  readonly nowMs: number
  readonly expirationMs: number
  /** Since the last pass producers were read from a snapshot or from the log, or have lost their latest batches. */
  readonly isRestored: boolean
  /** There are more than `FEW_PRODUCERS`. */
  readonly areMany: boolean
  /** The largest timestamp of the producers' batches so far. */
  readonly logTimeMs: number
  /** The lowest `recentOffset` of the previous pass. */
  readonly recentFrom: number
}

/**
 * The offset of a producer's last batch if the log has not advanced by the expiration time since; else Infinity. All later batches are recent, too. A
 * snapshot has only their own timestamps, which do not show that.
 */
export function recentOffset(rows: ProducerRows, row: number, expiry: ExpiryPass): number {
  return rows.count(row) === 0 || seemsOld(rows, row, expiry) ? Infinity : rows.lastOffset(row)
}

function seemsOld(rows: ProducerRows, row: number, { logTimeMs, expirationMs }: ExpiryPass): boolean {
  return logTimeMs - rows.double(row, LOG_TIME_MS) >= expirationMs
}

/**
 * Whether a producer has written nothing for the expiration time. Timestamps its last write if that is not done yet.
 *
 * The timestamps of batches can be wrong, because a producer chose them or a clock was wrong. So a time in the future is treated as now, and a producer that
 * seems to have expired before a restart has the full time once more. But a replica that copies or reads an old log would then keep all producers of
 * that log. So among many producers, one is also old if the log advanced by the expiration time after its last batch, and it has been silent here
 * for the grace period.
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
