import { SeededRandom } from '@millrace/runtime'

/** Random numbers from 0 to 1, determined by a seed. */
export function seededRandom(seed: number): () => number {
  const random = new SeededRandom(`${seed}`)
  return () => random.uint32() / 2 ** 32
}
