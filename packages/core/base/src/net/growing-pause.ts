/** Exponential backoff, in any unit of time. */
export interface PauseRules {
  /** The delay after the first failure. It doubles with each further failure. */
  readonly first: number
  readonly longest: number
  /** The jitter, which desynchronizes clients that failed together. Default 0.4: from 80 % to 120 %. */
  readonly spread?: number
}

/** The backoff after a failure that followed `failures` others. `random` returns numbers from 0 to 1. */
export function growingPause(
  { first, longest, spread = 0.4 }: PauseRules,
  failures: number,
  random: () => number,
): number {
  return doubled({ first, longest }, failures) * (1 - spread / 2 + spread * random())
}

/** The same without jitter. */
export function doubled({ first, longest }: Omit<PauseRules, 'spread'>, failures: number): number {
  // 0 times infinity would be NaN.
  return first === 0 ? 0 : Math.min(first * 2 ** failures, longest)
}
