// Events that change topics and schemas.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { pathToFileURL } from 'node:url'
import { expect } from 'vitest'
import { TOPICS } from '../../../../examples/shop/src/layout.ts'
import type { Site } from '../manual/site.ts'
import { type AnyService, type Deployment, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'

const ADDED_PARTITIONS = 3
const ABSENT_MS = 5000
const WRITERS: Readonly<Record<string, AnyService>> = {
  customers: 'customers',
  orders: 'checkout',
  revenue: 'revenue',
  reminders: 'revenue',
  invoices: 'billing',
  'payment-reminders': 'billing',
  emails: 'billing',
  'emails.dead': 'emails',
  deposits: 'wallet',
}
/** A topic with so few keys that a newly added partition may receive no records. */
const FEW_KEYS = 'revenue'

export function partitionsAdded(topic: string): ShopEvent {
  return {
    name: `partitions-${topic}`,
    run: async (deployment) => {
      const { site } = deployment
      const { admin } = site.client
      const before = (await admin.describeTopic(topic)).partitions.length
      const total = before + ADDED_PARTITIONS
      await site.run('topics-and-groups', 'millrace topic alter orders --partitions', { 6: `${total}`, orders: topic })
      await until('the new partitions', async () => (await admin.describeTopic(topic)).partitions.length === total)
      // Restart the producer, which would otherwise see the new partitions only when its metadata expires. The
      // consumers must discover them without a restart.
      await deployment.restart(WRITERS[topic] ?? expect.unreachable(`WRITERS lacks the topic ${topic}`))
      if (topic === FEW_KEYS) return
      const added = Array.from({ length: ADDED_PARTITIONS }, (_, at) => ({ topic, partition: before + at }))
      await until('a record in a new partition', async () =>
        (await admin.partitionOffsets(added, 'latest')).some((end) => (end ?? 0) > 0),
      )
    },
  }
}

const settingsChanged: ShopEvent = {
  name: 'topic-settings',
  run: async ({ site }) => {
    const { admin } = site.client
    const valueOf = async (topic: string, key: string): Promise<unknown> =>
      (await admin.topicConfigs(topic)).find(({ name }) => name === key)?.value
    for (const topic of ['orders', 'customers', 'invoices', 'emails']) {
      const codec = (await valueOf(topic, 'compression.type')) === 'lz4' ? 'gzip' : 'lz4'
      const settings = [`compression.type=${codec}`, 'segment.ms=5000', 'max.message.bytes=500000']
      const changes = { 'retention.ms=7d': settings.join(' --config '), orders: topic }
      await site.run('topics-and-groups', 'millrace topic alter orders --config', changes)
      await until(`the new settings of ${topic}`, async () => (await valueOf(topic, 'compression.type')) === codec)
    }
  },
}

export const schemaEvolved: ShopEvent = {
  name: 'schema-evolved',
  run: async (deployment) => {
    const { site, registryUrl } = deployment
    const before = await schemaIdAt(site, await someOrder(deployment))
    const field = `{ name: 'note${before}', type: 'string', default: '' }`
    deployment.edit('src/records.ts', /fields: \[/, `$&${field}, `)
    const records = `${pathToFileURL(join(deployment.directory, 'src/records.ts')).href}?${before}`
    const { ORDER_V1 } = (await import(records)) as { ORDER_V1: unknown }
    writeFileSync(site.file('changed.avsc'), JSON.stringify(ORDER_V1))
    const file = `changed.avsc --registry ${registryUrl}`
    await site.run('../develop/schemas', 'millrace schema check orders-value', { 'changed.avsc': file })
    await site.run('../develop/schemas', 'millrace schema register orders-value', { 'order.avsc': file })
    // Do not restart `revenue`, so that it keeps the old schema and has to fetch the new schema while running.
    await deployment.restart('billing')
    await deployment.restart('checkout')
    expect(await schemaIdAt(site, await someOrder(deployment))).toBeGreaterThan(before)
  },
}

interface Position {
  readonly partition: number
  readonly offset: number
}

/** The position of an order that is placed after this call. */
async function someOrder({ shop }: Deployment): Promise<Position> {
  const placed = shop.placed()
  await until('a new order', () => shop.placed() > placed)
  return shop.ledger.acknowledgements()[placed] as Position
}

async function schemaIdAt({ client }: Site, { partition, offset }: Position): Promise<number> {
  for await (const record of client.consumer({ assign: [{ topic: 'orders', partition, from: { offset } }] }))
    return Buffer.from(record.value ?? []).readInt32BE(1)
  throw new Error(`orders-${partition} has no offset ${offset}`)
}

/**
 * Returns an event that deletes a topic, and undeletes it only after clients have timed out waiting for the topic. The
 * services must recover without help.
 */
function undeleted(topic: string): ShopEvent {
  return {
    name: `undelete-${topic}`,
    exclusive: ['node', 'drain', 'cutover'],
    run: async (deployment, others) => {
      const { site } = deployment
      await others
      // If an earlier event upgraded the cluster, backups may still be off and the upgrade may not be finalized.
      await site.client.admin.configs.alter([{ type: 'broker', changes: { 'log.backup.enable': 'true' } }])
      await site.run('upgrade', 'millrace cluster finalize', { ' --dry-run': '' })
      await site.run('restore', 'millrace topic delete orders', { orders: topic })
      await sleep(ABSENT_MS)
      expect(await deployment.topics()).not.toContain(topic)
      expect(await site.run('restore', 'millrace topic undelete orders', { orders: topic })).toContain(
        'No record is missing',
      )
    },
  }
}

export const TOPIC_EVENTS: readonly ShopEvent[] = [
  ...TOPICS.map(({ name }) => partitionsAdded(name)),
  settingsChanged,
  schemaEvolved,
  ...TOPICS.map(({ name }) => undeleted(name)),
]
