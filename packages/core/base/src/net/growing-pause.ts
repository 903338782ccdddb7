/** How long to wait after failures, in any unit of time. */
export interface PauseRules {
  /** The pause after the first failure. Each further one is twice as long. */
  readonly first: number
  readonly longest: number
  /** The random part of a pause, which keeps programs apart that have failed together. Default 0.4: from 80 % to 120 %. */
  readonly spread?: number
}

/** The pause after a failure that followed `failures` others. `random` returns numbers from 0 to 1. */
export function growingPause(
  { first, longest, spread = 0.4 }: PauseRules,
  failures: number,
  random: () => number,
): number {
  return doubled({ first, longest }, failures) * (1 - spread / 2 + spread * random())
}

/** The same without a random part. */
export function doubled({ first, longest }: Omit<PauseRules, 'spread'>, failures: number): number {
  // Without a first pause there is none, and 0 times infinity would not be a number.
  return first === 0 ? 0 : Math.min(first * 2 ** failures, longest)
}
