import { expect, test } from 'vitest'
import { Trial } from './trial.ts'

const STEPS = 250

test.each(Array.from({ length: 40 }, (_, at) => at + 1))(
  'the delivery machine agrees with a model of single records, and finishes them all (seed %i)',
  (seed) => {
    const trial = new Trial(seed)
    for (let step = 0; step < STEPS; step++) trial.step()
    trial.drain()
    expect(trial.startOffset).toBe(trial.model.records.length)
  },
)
