// Runs a few rounds of `npm run e2e -- connector-kills`. Kills of databases and the S3 server are covered by the
// connectors' own tests.
import { HAS_SERVERS } from '@millrace/test-servers'
import { afterAll, beforeAll, describe, expect, inject, it } from 'vitest'
import { seededRandom } from '../../src/harness/cluster/chance.ts'
import { KillSeries } from '../../src/faults/connector-kills/kill-series.ts'
import { Fixture } from '../../src/faults/connector-kills/scene.ts'

const SEED = Number(process.env['MILLRACE_SEED'] ?? 1)
const KILLED = Array.from({ length: inject('depth') }, () => ['broker', 'worker'] as const).flat()
/**
 * The pause between database transactions. It is long in order to save CPU, because every database transaction becomes
 * a Kafka transaction across three brokers.
 */
const PAUSE_MS = 200

let fixture: Fixture
let series: KillSeries
beforeAll(async () => {
  if (!HAS_SERVERS) return
  fixture = await Fixture.start(['postgres', 'mariadb'])
  await fixture.configureWorker(true)
  series = new KillSeries(fixture, { isExact: true, chance: seededRandom(SEED), pauseMs: PAUSE_MS })
})
afterAll(async () => {
  await series?.stop()
  await fixture?.stop(false)
})

describe.skipIf(!HAS_SERVERS)('connectors in the midst of a snapshot, a stream of changes and an upload', () => {
  it.each(KILLED)('write every change once and in order when the %s is killed', async (part) => {
    const { changes, faults } = await series.kill(part)
    expect(faults).toEqual([])
    expect(changes).toBeGreaterThan(0)
  })

  it('have everything in the end', async () => {
    expect(await series.end()).toMatchObject({ lost: 0, outOfOrder: 0, repeated: 0, faults: [] })
  })
})
