import { SeededRandom } from '../../../cluster/runtime/src/random.ts'

/** Returns a whole number from `least` to `most`, both included. */
export type Draw = (least: number, most: number) => number

/** Draws the same numbers for the same seed. */
export function drawOf(seed: number): Draw {
  const random = new SeededRandom(`${seed}`)
  return (least, most) => least + random.below(most - least + 1)
}
