/** The maximum number of digits after the decimal point. This is PostgreSQL's limit, the highest of the databases. */
export const MAX_SCALE = 16_383
/** The maximum number of padding zeros in a formatted decimal. Kept low, because a record can contain many decimals. */
const MAX_ZEROS = 2_000

/**
 * Returns why a decimal scale is invalid, or null if it is valid. Decimals are written out in full, so a scale of
 * millions would turn a few bytes into megabytes of zeros.
 */
export function scaleProblem(scale: number): string | null {
  if (Math.abs(scale) <= MAX_SCALE) return null
  return `a decimal has the scale ${scale}; it can be ${MAX_SCALE} at most, as in PostgreSQL`
}

/**
 * Formats `unscaled` × 10^-`scale`, for example as `12.50`. Throws `refused(problem)` if the text would have too many
 * zeros.
 */
export function formatDecimal(unscaled: bigint, scale: number, refused: (problem: string) => Error): string {
  const problem = scaleProblem(scale)
  if (problem !== null) throw refused(problem)
  const own = String(unscaled < 0n ? -unscaled : unscaled)
  if (Math.max(-scale, scale - own.length) > MAX_ZEROS)
    throw refused(
      `a decimal with ${own.length} digits has the scale ${scale}, which makes more than ${MAX_ZEROS} zeros`,
    )
  if (scale <= 0) return String(unscaled * 10n ** BigInt(-scale))
  const digits = own.padStart(scale + 1, '0')
  return `${unscaled < 0n ? '-' : ''}${digits.slice(0, -scale)}.${digits.slice(-scale)}`
}
