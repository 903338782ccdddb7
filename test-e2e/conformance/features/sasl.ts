import { expectRecords, expectTrue } from '../core/checks.ts'
import { type Mechanism, MECHANISMS } from '../core/secured-cluster.ts'
import { sampleRecords, type TestContext } from '../core/test-context.ts'
import type { Feature } from './feature.ts'

const EARLIEST = -2

/** A test for each mechanism of SASL, over TLS. */
export const saslFeatures: readonly Feature[] = MECHANISMS.map((mechanism: Mechanism) => ({
  name: `sasl-ssl-${mechanism.toLowerCase()}`,
  shows: `authenticates with ${mechanism} over TLS, writes, reads and joins a group`,
  login: mechanism,
  run: worksAsUsual,
}))

async function worksAsUsual(context: TestContext): Promise<void> {
  const topic = await context.topic()
  const records = sampleRecords(1, 50)
  await context.ask('produce', { topic, records })
  expectRecords('stored by Produce', (await context.reference.contents(topic, 0)).records, records)
  const read = await context.ask('fetch', { topic, from: { 0: EARLIEST }, count: records.length, timeoutMs: 20_000 })
  expectRecords('read by Fetch', read.records, records)
  await context.ask('join', { member: 'm', group: context.group, topic, protocol: 'classic' })
  const polled = []
  for (let tries = 0; tries < 20 && polled.length < records.length; tries++)
    polled.push(...(await context.ask('poll', { member: 'm', timeoutMs: 2_000 })).records)
  expectTrue(
    polled.length >= records.length,
    `the member of the group read ${polled.length} of ${records.length} records`,
  )
  await context.ask('leave', { member: 'm' })
}
