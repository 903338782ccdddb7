import { expect, it } from 'vitest'
import { timerFaults } from '../model/timers.ts'

const FIRST = Number(process.env['MILLRACE_SEED'] ?? 1)

it(`timers fire once and in order, with few of them in memory (MILLRACE_SEED=${FIRST})`, async () => {
  for (let seed = FIRST; seed < FIRST + 20; seed++)
    expect({ seed, faults: await timerFaults(seed) }).toMatchObject({ faults: [] })
})
