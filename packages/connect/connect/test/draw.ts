import { SeededRandom } from '../../../cluster/runtime/src/random.ts'

/** Returns a whole number from `min` to `max`, both included. */
export type Draw = (min: number, max: number) => number

/** Draws the same numbers for the same seed. */
export function drawOf(seed: number): Draw {
  const random = new SeededRandom(`${seed}`)
  return (min, max) => min + random.below(max - min + 1)
}
