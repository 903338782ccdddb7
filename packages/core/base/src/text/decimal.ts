/** PostgreSQL has the most digits after the point. */
export const MAX_SCALE = 16_383
/** How many zeros a decimal may have that its bytes do not. A record can have very many decimals. */
const MAX_ZEROS = 2_000

/** Returns why decimals cannot have this scale; null if they can. Their text has all its zeros, so that a few bytes with a scale of millions would become megabytes. */
export function scaleProblem(scale: number): string | null {
  if (Math.abs(scale) <= MAX_SCALE) return null
  return `a decimal has the scale ${scale}; it can be ${MAX_SCALE} at most, as in PostgreSQL`
}

/** The text of `unscaled` × 10^-`scale`, such as `12.50`. If it would have too many zeros, throws the error that `refused` returns for the reason. */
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

// Released builds of `@millrace/registry` import this name from the installed client.
export { formatDecimal as textOf }
