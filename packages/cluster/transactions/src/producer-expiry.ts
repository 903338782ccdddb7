import { LAST_WRITE_MS, LOG_TIME_MS, type ProducerRows } from './producer-rows.ts'

/**
 * A placeholder for the time of a producer's last write. The next expiry pass replaces it with the time from a clock
 * that never jumps. The wall clock is not used, because it may be wrong at the moment of the write.
 */
export const NOT_TIMESTAMPED = Number.POSITIVE_INFINITY
/** With at most this many producers, each is kept for the full expiration time, because that costs little. */
export const FEW_PRODUCERS = 1000
/**
 * The minimum time for which a producer is kept if the log's timestamps suggest that it has expired. This is long
 * enough to detect duplicates, because clients stop retrying a batch after a few minutes.
 */
const GRACE_MS = 30 * 60_000
/** The shortest idle time after which a producer expires while memory is short. Clients retry for 2 to 5 minutes. */
export const MIN_IDLE_MS: number = 15 * 60_000

/** One pass over the producers. */
export interface ExpiryPass {
  /** The current time on a clock that never jumps. */
  readonly nowMs: number
  readonly expirationMs: number
  /** The idle time after which producers expire early because memory is short, or Infinity. */
  readonly earlyMs: number
  /**
   * Whether any producer state was restored since the last pass: loaded from a snapshot or the log, or rolled back by a
   * truncation.
   */
  readonly isRestored: boolean
  /** Whether there are more than `FEW_PRODUCERS` producers. */
  readonly areMany: boolean
  /** The largest timestamp of the producers' batches so far. */
  readonly logTimeMs: number
  /** The offset at which the recent batches began in the previous pass. See `recentOffset`. */
  readonly recentFrom: number
}

/**
 * Helps to find where the log's recent batches begin: at the minimum of this result over all producers. All later
 * batches count as recent too, whatever their timestamps.
 *
 * Returns the offset of the producer's last batch, or Infinity if that batch is old. A batch is old once the log's max
 * timestamp has advanced by `expirationMs` since the append.
 */
export function recentOffset(rows: ProducerRows, row: number, expiry: ExpiryPass): number {
  return rows.count(row) === 0 || seemsOld(rows, row, expiry) ? Infinity : rows.lastOffset(row)
}

function seemsOld(rows: ProducerRows, row: number, { logTimeMs, expirationMs }: ExpiryPass): boolean {
  return logTimeMs - rows.double(row, LOG_TIME_MS) >= expirationMs
}

/**
 * Whether a producer has been idle for the expiration time. May also reset the producer's last write time to now.
 *
 * After a restart, last write times come from batch timestamps, which producers choose and which can be wrong. A time
 * is therefore reset if it is in the future, or if the producer looks expired right after being loaded.
 *
 * These resets have a cost: a replica that copies or loads an old log would keep all its producers for a full
 * expiration period. So if there are many producers, old ones expire after just `GRACE_MS`. A producer counts as old if
 * the log's max timestamp has advanced by `expirationMs` since the producer's last batch.
 */
export function hasExpired(rows: ProducerRows, row: number, expiry: ExpiryPass): boolean {
  const { nowMs, expirationMs, isRestored, areMany, recentFrom } = expiry
  const ageMs = nowMs - rows.double(row, LAST_WRITE_MS)
  if (ageMs < 0 || (isRestored && ageMs >= expirationMs)) {
    rows.setDouble(row, LAST_WRITE_MS, nowMs)
    return false
  }
  if (ageMs >= Math.min(expirationMs, expiry.earlyMs)) return true
  return areMany && ageMs >= GRACE_MS && seemsOld(rows, row, expiry) && rows.lastOffset(row) < recentFrom
}
