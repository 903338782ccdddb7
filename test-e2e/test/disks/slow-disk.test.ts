// Tests a leader whose disk becomes slow, and later hangs.
import { whyNoNamespaces, whyNoThrottle } from '@millrace/chaos'
import { expect, it } from 'vitest'
import { hungNode } from '../../src/faults/hung-node/scenario.ts'
import { hasKcat } from '../../src/harness/cluster/clients/writers.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

const missing = whyNoNamespaces() ?? whyNoThrottle() ?? (hasKcat() ? null : 'kcat is not installed')
const why = missing === null ? '' : ` (skipped: ${missing})`

it.skipIf(missing !== null)(
  `without automatic demotion, a leader with a slow disk responds and stays, and a hung disk loses nothing${why}`,
  { timeout: 600_000 },
  async () => {
    const faults = ["the disk of kafkajs's leader is slow", "the disk of kafkajs's leader hangs"] as const
    const outcome = await runScenario(hungNode({ faults, forMs: 12_000, goalMs: Infinity, timeoutMs: 180_000 }))
    expect(outcome).toMatchObject(PASSED)
    const [slow] = outcome.tables['faults'] ?? []
    expect(slow?.['leaders']).toBe('1')
    expect(slow?.['acknowledged']).toBeGreaterThan(0)
    expect(slow?.['responses']).toBeGreaterThan(1)
  },
)
