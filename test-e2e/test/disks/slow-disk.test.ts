// Tests a leader whose disk becomes slow, and later hangs.
import { whyNoNamespaces, whyNoThrottle } from '@millrace/chaos'
import { expect, it } from 'vitest'
import { slowDisk } from '../../src/faults/slow-disk/scenario.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

const missing = whyNoNamespaces() ?? whyNoThrottle()
const why = missing === null ? '' : ` (skipped: ${missing})`

it.skipIf(missing !== null)(
  `without automatic demotion, a leader with a slow disk responds and stays, and a hung disk loses nothing${why}`,
  { timeout: 600_000 },
  async () => {
    const outcome = await runScenario(
      slowDisk({ writesPerSecond: () => 2, seconds: 10 }, { writesPerSecond: () => 0, seconds: 12 }),
    )
    expect(outcome).toMatchObject(PASSED)
    const [slow] = outcome.tables['faults'] ?? []
    expect(slow?.['leaders']).toBe('1')
    expect(slow?.['acknowledged']).toBeGreaterThan(0)
    expect(slow?.['responses']).toBeGreaterThan(1)
  },
)
