import { MillraceError } from '@millrace/base'

type Unit = 'ms' | 's' | 'm' | 'h' | 'd'

/** Milliseconds, or a number with its unit: `'500ms'`, `'10s'`, `'15m'`, `'1h'`, `'7d'`. */
export type Duration = number | `${number}${Unit}`

const UNITS: Readonly<Record<Unit, number>> = { ms: 1, s: 1000, m: 60_000, h: 3_600_000, d: 86_400_000 }

/** Whole milliseconds. Throws `MillraceError` CONFIG_INVALID with `what`, the name of the option. */
export function durationMs(duration: Duration, what: string): number {
  const [, number = '', unit = ''] = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/.exec(String(duration)) ?? []
  const ms = typeof duration === 'number' ? duration : Number(number) * (UNITS[unit as Unit] ?? Number.NaN)
  if (Number.isSafeInteger(ms) && ms >= 0) return ms
  throw new MillraceError('CONFIG_INVALID', `${what} must be a duration, not ${JSON.stringify(duration)}`, {
    fix: "Give milliseconds, or text with a unit: '500ms', '10s', '15m', '1h' or '7d'.",
  })
}

/** The same as `durationMs`, but not 0. */
export function positiveMs(duration: Duration, what: string): number {
  const ms = durationMs(duration, what)
  if (ms > 0) return ms
  throw new MillraceError('CONFIG_INVALID', `${what} must be longer than 0`, { fix: 'Give a longer duration.' })
}

/** The shortest exact text for a duration: `90000` is `'90s'`. */
export function durationText(ms: number): string {
  if (ms === 0) return '0s'
  const [unit, size] = Object.entries(UNITS).findLast(([, size]) => ms % size === 0) ?? ['ms', 1]
  return `${ms / size}${unit}`
}
