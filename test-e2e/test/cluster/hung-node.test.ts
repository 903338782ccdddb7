// Keeps one of three real nodes faulty until kcat has written and read every partition. `npm run e2e -- hung-node`
// measures how long that takes.
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { whyNoNamespaces } from '@millrace/chaos'
import { hasKcat } from '../../src/harness/cluster/clients/writers.ts'
import { SickCluster } from '../../src/faults/hung-node/sick-cluster.ts'

const missing = whyNoNamespaces() ?? (hasKcat() ? null : 'kcat is not installed')
const why = missing === null ? '' : ` (skipped: ${missing}; npm run setup -- programs installs programs)`
const TIMEOUT_MS = 180_000
/** The time that a fault needs to take effect. The clients must deliver records that were written after this delay. */
const ONSET_MS = 2_000

describe.skipIf(missing !== null)(`running and new clients write and read all partitions${why}`, () => {
  let cluster: SickCluster

  beforeAll(async () => {
    cluster = await SickCluster.prepare(TIMEOUT_MS)
    await cluster.start()
  })

  afterAll(() => cluster?.[Symbol.asyncDispose]())

  it('while a broker is partitioned from its peers', async () => {
    const { says } = await cluster.suffer('a broker is partitioned from its peers', ONSET_MS)
    expect(says).toContain('isolated')
  })

  it('while the disk of the active controller hangs', async () => {
    const { says } = await cluster.suffer('the disk of the active controller hangs', ONSET_MS)
    expect(says.join()).toMatch(/disk-stalled|no answer/)
  })
})
