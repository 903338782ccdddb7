// Turns the CPU times of a case into its cost per item, and decides whether that cost grows with the input.

/** How many times its CPU time per item at N a case may take at 10 N. */
export const MAX_GROWTH = 1.5
const MEASUREMENTS = 4
/** Growth in a run that takes longer than this is no noise, and larger runs could take hours. */
const LONG_RUN_US = 20_000_000

/** Runs a case with this many items, and resolves with its CPU time in microseconds. */
export type Timer = (items: number) => Promise<number>

export interface Cost {
  /** The N of this measurement. */
  readonly items: number
  /** The CPU time per item at N, in microseconds. */
  readonly smallUs: number
  /** The CPU time per item at 10 N. */
  readonly largeUs: number
  readonly growth: number
  /** The CPU time per item of the peer at 10 N. */
  readonly peerUs: number
}

export interface Plan {
  /** N, a multiple of ten. */
  readonly items: number
  readonly rounds: number
  readonly own: Timer
  readonly peer: Timer
}

export function isSuperlinear({ growth }: Cost): boolean {
  return !(growth <= MAX_GROWTH)
}

/**
 * Measures a case. If it seems to be superlinear, this measures it again at 2 N, 4 N and 8 N. Noise matters less there,
 * and so does a single step in the cost, as when the input outgrows a cache. Real growth only gets worse.
 */
export async function measure(plan: Plan): Promise<Cost> {
  let cost = await measureOnce(plan)
  for (let done = 1; done < MEASUREMENTS && isSuperlinear(cost) && isShort(cost); done++)
    cost = await measureOnce({ ...plan, items: 2 * cost.items })
  return cost
}

function isShort({ items, largeUs }: Cost): boolean {
  return 10 * items * largeUs < LONG_RUN_US
}

/**
 * Takes the best round of each size, which leaves out the JIT's warm-up and disturbed rounds. The time of N / 10 items
 * is subtracted from the others, because fixed costs would make N look expensive and hide the growth.
 */
async function measureOnce({ items, rounds, own, peer }: Plan): Promise<Cost> {
  const [base, large] = [items / 10, items * 10]
  const best = { large: Infinity, small: Infinity, base: Infinity, peerLarge: Infinity, peerBase: Infinity }
  for (let round = 0; round < rounds; round++) {
    best.large = Math.min(best.large, await own(large))
    // The first short runs pay for the garbage of the long one, so they are repeated.
    for (let repeat = 0; repeat < 2; repeat++) {
      best.base = Math.min(best.base, await own(base))
      best.small = Math.min(best.small, await own(items))
    }
    best.peerBase = Math.min(best.peerBase, await peer(base))
    best.peerLarge = Math.min(best.peerLarge, await peer(large))
    best.peerBase = Math.min(best.peerBase, await peer(base))
  }
  const smallUs = (best.small - best.base) / (items - base)
  const largeUs = (best.large - best.base) / (large - base)
  // If N items take no longer than a tenth of them, nothing was measured, and the case must not pass.
  const growth = smallUs > 0 && largeUs > 0 ? largeUs / smallUs : Infinity
  return { items, smallUs, largeUs, growth, peerUs: (best.peerLarge - best.peerBase) / (large - base) }
}

/** Orders superlinear cases first, and then by the ratio to the peer. */
export function worstFirst(a: Cost, b: Cost): number {
  return Number(isSuperlinear(b)) - Number(isSuperlinear(a)) || b.largeUs / b.peerUs - a.largeUs / a.peerUs
}
