import type { Random } from '@millrace/base'

/** Returns true with a probability of `percent` percent. */
export function chance(random: Random, percent: number): boolean {
  return random.uint32() < (percent / 100) * 2 ** 32
}

export function pick<T>(random: Random, from: readonly T[]): T {
  return from[random.below(from.length)] as T
}

/** Picks a random name, with a probability proportional to its weight. Returns null if all weights are 0. */
export function weighted(random: Random, weights: Readonly<Record<string, number>>): string | null {
  let total = 0
  for (const name in weights) total += weights[name] as number
  let at = random.below(Math.max(1, total))
  for (const name in weights) {
    at -= weights[name] as number
    if (at < 0) return name
  }
  return null
}
