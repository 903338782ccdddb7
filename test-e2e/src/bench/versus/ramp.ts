// The load that offers a rising rate until the p99 latency passes a limit.
import { isComparable, type Result, type Step, type Window } from './results.ts'

export const LIMIT_MS = 100

/** The starting rate, which is low enough for three secured nodes on two cores. */
const FIRST_RATE = 125
const MIN_INCREASE = 2_000
const GROWTH = 1.2
const MAX_RATE = 5_000_000
/** The maximum number of attempts to get a valid measurement at one rate. */
const MAX_WINDOWS = 4

/**
 * Raises the rate step by step, and yields a result for each rate. Stops when the latency limit is exceeded twice at
 * the same rate, so that a single stall does not end the ramp.
 */
export async function* climb(
  offer: (rate: number) => Promise<Window>,
  isValid: (window: Window) => boolean,
): AsyncGenerator<Step> {
  for (let rate = FIRST_RATE; rate <= MAX_RATE; rate = nextRate(rate)) {
    const valid: Window[] = []
    let last = await offer(rate)
    for (let windows = 1; ; windows++) {
      if (isValid(last)) valid.push(last)
      // The rate passes if the latency stayed within the limit. If the cluster was still cold during the first attempt,
      // measure again anyway.
      const isKept = isWithinLimit(last) && (isValid(last) || windows > 1)
      if (isKept || valid.length === 2 || windows === MAX_WINDOWS) break
      last = await offer(rate)
    }
    const best = isWithinLimit(last) ? last : (valid.toSorted((a, b) => a.p99Ms - b.p99Ms)[0] ?? last)
    yield { ...best, rate }
    if (!isWithinLimit(best)) return
  }
}

function nextRate(rate: number): number {
  if (rate < MIN_INCREASE) return 2 * rate
  return Math.max(rate + MIN_INCREASE, Math.round((rate * GROWTH) / 1_000) * 1_000)
}

function isWithinLimit({ p99Ms }: Window): boolean {
  return p99Ms <= LIMIT_MS
}

export function rampSteps(result: Result | undefined): readonly Step[] {
  return result?.loads['ramp']?.steps ?? []
}

/**
 * Returns the highest rate that stayed within the latency limit, or null if that rate is unknown. It is unknown if the
 * ramp never exceeded the limit. It is also unknown if Kafka exceeded the limit with a cold JVM, because a warm JVM
 * might have reached a higher rate.
 */
export function highestRate(result: Result | undefined): number | null {
  const steps = rampSteps(result)
  const last = steps.at(-1)
  if (result === undefined || last === undefined || isWithinLimit(last) || !isComparable(result, last)) return null
  return steps.at(-2)?.rate ?? 0
}
