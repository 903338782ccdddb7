import { parseDurationLiteral, MillraceError } from '@millrace/base'

type Unit = 'ms' | 's' | 'm' | 'h' | 'd'

/** Milliseconds, or a number with its unit: `'500ms'`, `'10s'`, `'15m'`, `'1h'`, `'7d'`. */
export type Duration = number | `${number}${Unit}`

/**
 * Converts a duration to whole milliseconds. Throws `MillraceError` CONFIG_INVALID if it is invalid. `what` names the
 * option in the error message.
 */
export function durationMs(duration: Duration, what: string): number {
  const ms = typeof duration === 'string' ? parseDurationLiteral(duration) : duration
  if (Number.isSafeInteger(ms) && ms >= 0) return ms
  throw new MillraceError('CONFIG_INVALID', `${what} must be a duration, not ${JSON.stringify(duration)}`, {
    fix: "Use milliseconds, or a string with a unit: '500ms', '10s', '15m', '1h' or '7d'.",
  })
}

/** Like `durationMs`, but rejects 0. */
export function positiveMs(duration: Duration, what: string): number {
  const ms = durationMs(duration, what)
  if (ms > 0) return ms
  throw new MillraceError('CONFIG_INVALID', `${what} must be longer than 0`, { fix: 'Use a longer duration.' })
}
