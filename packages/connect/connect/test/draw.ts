import { SeededRandom } from '../../../cluster/runtime/src/random.ts'

/** Returns a random integer from `min` to `max`, inclusive. */
export type Draw = (min: number, max: number) => number

/** Creates a deterministic random number generator from a seed. */
export function drawOf(seed: number): Draw {
  const random = new SeededRandom(`${seed}`)
  return (min, max) => min + random.below(max - min + 1)
}
