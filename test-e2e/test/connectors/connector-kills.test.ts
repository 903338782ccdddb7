// Runs a few rounds of `npm run e2e -- connector-kills`. Kills of databases and the S3 server are covered by the
// connectors' own tests.
import { HAS_SERVERS } from '@millrace/test-servers'
import { expect, inject, it } from 'vitest'
import { connectorKills } from '../../src/faults/connector-kills/scenario.ts'
import { PASSED, runScenario } from '../../src/harness/trial/scenario.ts'

/**
 * The pause between database transactions. It is long in order to save CPU, because every database transaction becomes
 * a Kafka transaction across three brokers.
 */
const PAUSE_MS = 200

it.skipIf(!HAS_SERVERS)(
  'connectors write every change once and in order when a broker or the worker is killed',
  { timeout: 1_200_000 * inject('depth') },
  async () => {
    const kills = { parts: ['broker', 'worker'], rounds: inject('depth'), phases: ['stream'] } as const
    const outcome = await runScenario(
      connectorKills({ ...kills, databases: ['postgres', 'mariadb'], isExact: true, pauseMs: PAUSE_MS }),
    )
    expect(outcome).toMatchObject({ ...PASSED, figures: { repeated: 0 } })
    expect(outcome.figures['changes']).toBeGreaterThan(0)
  },
)
