/** Exponential backoff, in any unit of time. */
export interface BackoffOptions {
  /** The delay after the first failure. It doubles with each further failure. */
  readonly first: number
  readonly max: number
  /**
   * The random variation of the delay, so that clients that failed together do not retry together. The default of 0.4
   * varies the delay by ±20 %.
   */
  readonly jitter?: number
}

/** Returns the backoff, given the number of earlier `failures`. `random` must return numbers from 0 to 1. */
export function jitteredBackoff(
  { first, max, jitter = 0.4 }: BackoffOptions,
  failures: number,
  random: () => number,
): number {
  return exponentialBackoff({ first, max }, failures) * (1 - jitter / 2 + jitter * random())
}

/** Like {@link jitteredBackoff}, but without jitter. */
export function exponentialBackoff({ first, max }: Omit<BackoffOptions, 'jitter'>, failures: number): number {
  // Handle 0 separately: `2 ** failures` can overflow to infinity, and the product would be NaN.
  return first === 0 ? 0 : Math.min(first * 2 ** failures, max)
}
