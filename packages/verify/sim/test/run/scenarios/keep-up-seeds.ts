import { runSeed } from '../../../src/run/run.ts'

/**
 * Runs a seed and returns how many records of live traffic (not backlog) the consumer handled. On a violation, throws
 * an error that includes the command to reproduce the run.
 */
export async function handledInTime(seed: number): Promise<number> {
  const { violation, counts } = await runSeed(seed, 'keep-up')
  if (violation === null) return counts.valuesRead
  const command = `npm run sim -- --scenario keep-up --seed ${seed}`
  throw new Error(`Seed ${seed} violates ${violation.invariant}: ${violation.detail}\nRepeat it with: ${command}`)
}
