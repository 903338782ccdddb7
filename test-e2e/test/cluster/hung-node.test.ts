// Keeps one of three real nodes faulty until kcat has written and read every partition. `npm run e2e -- hung-node`
// measures how long that takes.
import { expect, it } from 'vitest'
import { whyNoNamespaces } from '@millrace/chaos'
import { hasKcat } from '../../src/harness/cluster/clients/writers.ts'
import { hungNode } from '../../src/faults/hung-node/scenario.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

const missing = whyNoNamespaces() ?? (hasKcat() ? null : 'kcat is not installed')
const why = missing === null ? '' : ` (skipped: ${missing}; npm run setup -- programs installs programs)`
const TIMEOUT_MS = 180_000
/** The time that a fault needs to take effect. The clients must deliver records that were written after this delay. */
const ONSET_MS = 2_000

it.skipIf(missing !== null)(
  `running and new clients write and read all partitions while a node is isolated, or its disk hangs${why}`,
  { timeout: 900_000 },
  async () => {
    const faults = ['a broker is partitioned from its peers', 'the disk of the active controller hangs'] as const
    const outcome = await runScenario(hungNode({ faults, forMs: ONSET_MS, goalMs: Infinity, timeoutMs: TIMEOUT_MS }))
    expect(outcome).toMatchObject(PASSED)
    expect(outcome.tables['faults']?.map((row) => row['/readyz'])).toEqual([
      expect.stringContaining('isolated'),
      expect.stringMatching(/disk-stalled|no answer/),
    ])
  },
)
