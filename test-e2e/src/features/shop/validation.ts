// Another team writes one line of plain JSON to the Avro topic `orders`.
import { writeFileSync } from 'node:fs'
import { loadClusterFile } from '@millrace/cli'
import { aclsFor, type Client, connectionOptions, createClient } from '@millrace/client'
import { expect } from 'vitest'
import { CLUSTER_FILE } from '../../../../examples/shop/src/layout.ts'
import { clientProperties } from '../../../../examples/shop/src/run/access.ts'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { ADMIN_CONFIG, type Site } from '../manual/site.ts'
import { type Deployment, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'

const LINE = { topic: 'orders', partition: 0, value: '{"id":"17","cents":499}' }
const WRITER = 'from User:marketing (client coupon-import at 127.0.0.1)'
/** The services that read `orders`. Each has a group of its name. */
const READERS = ['billing', 'revenue'] as const
const DIAGNOSIS_MS = 60_000

/** Sets the validation settings of the shop's cluster file, which an upgraded or migrated cluster lacks. */
export async function enableValidation({ client }: Site): Promise<void> {
  for (const [topic, { configs = [] }] of (await loadClusterFile(CLUSTER_FILE)).topics.declared) {
    const own = [...configs].filter(([name]) => name.includes('schema.validation'))
    if (own.length > 0)
      await client.admin.alterTopicConfigs(topic, Object.fromEntries(own.map(([name, { value }]) => [name, value])))
  }
}

/** Makes `orders` validate in this mode, and returns a client of the other team. */
async function prepare({ site, registryUrl }: Deployment, mode: 'refuse' | 'report'): Promise<Client> {
  const { admin } = site.client
  // If an earlier event upgraded the cluster, the upgrade may not be finalized.
  await site.run('upgrade', 'millrace cluster finalize', { ' --dry-run': '' })
  await enableValidation(site)
  await admin.alterTopicConfigs('orders', { 'schema.validation.mode': mode })
  const login = { user: 'marketing', password: crypto.randomUUID() }
  await admin.scram.set([{ ...login, mechanism: 'SCRAM-SHA-512' }])
  await admin.acls.create(aclsFor({ user: login.user, kind: 'producer', topics: ['orders'] }))
  await site.more()
  const file = site.file('marketing.properties')
  writeFileSync(file, clientProperties(site.file(ADMIN_CONFIG), registryUrl, login))
  return createClient({ ...(await connectionOptions(file)), clientId: 'coupon-import' })
}

/** Runs `millrace doctor` until one run prints all these texts, and reports what it said about them. */
async function diagnose({ site, tell }: Deployment, texts: readonly string[]): Promise<void> {
  const startMs = performance.now()
  const printed = await waitFor('the diagnosis', DIAGNOSIS_MS, async () => {
    const { ended } = await site.begun('monitor', 'millrace doctor', { ' --bootstrap kafka-1.example:9092': '' })
    const { out } = await ended
    for (const text of texts) expect(out.replaceAll(/\s+/g, ' ')).toContain(text)
    return out
  })
  tell(`millrace doctor, after ${Math.round((performance.now() - startMs) / 1000)} s:`)
  for (const result of printed.match(/^\w+ +(?:validation|groups) .*(?:\n .*)*/gm) ?? []) tell(result)
}

export const INVALID_REFUSED: ShopEvent = {
  name: 'invalid-refused',
  exclusive: ['node', 'cutover'],
  run: async (deployment) => {
    await using otherTeam = await prepare(deployment, 'refuse')
    await expect(otherTeam.producer().send(LINE)).rejects.toThrow('the value has no schema ID')
    await diagnose(deployment, ['Topic orders has refused', WRITER])
  },
}

/** The record stays in the topic, where it would stop any later event that reads the orders again. */
export const INVALID_REPORTED: ShopEvent = {
  name: 'invalid-reported',
  exclusive: ['node', 'cutover'],
  isFinal: true,
  run: async (deployment, others) => {
    await others
    const { groups } = deployment.site.client.admin
    await using otherTeam = await prepare(deployment, 'report')
    // The readers first finish all earlier orders, so that skipping the record later skips nothing else.
    await deployment.stop('checkout')
    for (const group of READERS)
      await until(`${group} to catch up`, async () =>
        (await groups.lag(group)).partitions.every(({ topic, lag }) => topic !== 'orders' || lag === 0),
      )
    const { partition, offset } = await otherTeam.producer().send(LINE)
    deployment.start('checkout')
    const place = `at offset ${offset} of partition ${partition}`
    await diagnose(deployment, [
      `Topic orders has stored 1 invalid record ${WRITER}. It was written ${place}`,
      ...READERS.map((group) => `Group ${group} has stopped`),
      ...['DecodingError', 'StepError'].map((error) => `failed with ${error} ${place} of topic orders`),
    ])
    const skip = async (service: (typeof READERS)[number]): Promise<void> => {
      await deployment.stop(service)
      await until(`${service} to skip the record`, async () => {
        await groups.alterOffsets(service, [{ topic: 'orders', partition, offset: offset + 1 }])
        return true
      })
      deployment.start(service)
    }
    await Promise.all(READERS.map(skip))
  },
}
