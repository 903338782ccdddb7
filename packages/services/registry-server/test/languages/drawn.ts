import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import { inject } from 'vitest'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)

/** Runs a check `runs` times with different fixed seeds. */
export async function eachDrawn(
  name: string,
  runs: number,
  check: (draw: Draw) => Promise<void> | void,
): Promise<void> {
  for (let seed = FIRST; seed < FIRST + runs * inject('depth'); seed++)
    try {
      await check(new Draw(new SeededRandom(`${name}/${seed}`)))
    } catch (error) {
      throw new Error(`${name}, seed ${seed}: ${(error as Error).message}`, { cause: error })
    }
}
