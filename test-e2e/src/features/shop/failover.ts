// Simulates the loss of the first cluster and of the shop's services, and fails over to a second cluster as described
// in docs/operate/disaster-recovery.md.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { APPLICATIONS, TOPICS } from '../../../../examples/shop/src/layout.ts'
import { query } from '../../../../examples/shop/src/run/database.ts'
import type { Facts } from '../../../../examples/shop/src/verdict/judge.ts'
import type { Site } from '../manual/site.ts'
import { type Deployment, latePayment, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'
import {
  copyTopics,
  createUsers,
  grantReadingOrigins,
  openSecondSite,
  pointTo,
  prepareQueue,
  repeat,
  untilInStep,
} from './second-site.ts'
import { enableValidation } from './validation.ts'

const ORDER_ID = /[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}/

const REMINDERS = 'payment-reminders'

/** The first missing offset of each partition, by topic, as reported by the promotion. */
type Ends = ReadonlyMap<string, readonly number[]>

interface Stored {
  readonly partition: number
  readonly offset: number
  /** The key and value bytes, decoded as Latin-1. */
  readonly key: string
  readonly value: string
}

export const FAILOVER: ShopEvent = {
  name: 'failover',
  exclusive: ['cutover'],
  isFinal: true,
  run: async (deployment, others) => {
    const first = deployment.site
    const second = await openSecondSite(deployment)
    await others
    await deployment.ready()
    await copyTopics(second.site)
    await untilInStep(first, second.site)
    await createUsers(deployment, second.site)
    await grantReadingOrigins(second.site)

    const lostNodes = await loseFirstSite(deployment, second.site)
    const ends = await promote(second.site)
    await Promise.all(lostNodes.map((id) => first.start(id)))
    await checkEnds(first, second.site, ends)
    await Promise.all(first.running().map((node) => node.kill('SIGKILL')))

    deployment.switchTo(second)
    deployment.amend = await writeOff(deployment, ends)
    await prepareQueue(second.site, '--to-earliest')
    await enableValidation(second.site)
    await recomputeRevenue(deployment)
    for (const { user } of APPLICATIONS) pointTo(deployment, user, second)
    deployment.shop.start()
  },
}

/**
 * Kills the first cluster, and returns its node IDs. The second cluster is paused beforehand, so that the last records
 * are never mirrored.
 */
async function loseFirstSite({ shop, site: first }: Deployment, second: Site): Promise<number[]> {
  const nodes = first.running()
  await Promise.all(second.running().map((node) => node.kill('SIGSTOP')))
  await first.more()
  await Promise.all([...nodes.map((node) => node.kill('SIGKILL')), shop.stop(undefined, 'SIGKILL')])
  await Promise.all(second.running().map((node) => node.kill('SIGCONT')))
  return nodes.map(({ id }) => id)
}

async function promote(site: Site): Promise<Ends> {
  const words = 'millrace migrate promote --source-is-lost'
  await repeat(site, 'disaster-recovery', `${words} --dry-run`)
  const { code, out, err } = await (await site.begun('disaster-recovery', words, { '--dry-run': '--json' })).ended
  if (code !== 0) throw new Error(`"${words}" ended with ${code}: ${out}${err}`)
  const losses = out
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { topic: string; ends: number[] })
  return new Map(losses.map(({ topic, ends }) => [topic, ends]))
}

/**
 * Checks that the promotion reported the loss accurately. Each mirror topic must have exactly those records from the
 * lost cluster's disks that lie below the reported end offsets.
 */
async function checkEnds(first: Site, second: Site, ends: Ends): Promise<void> {
  // Skip compacted topics, because only the source has been compacted.
  const topics = TOPICS.filter(({ isCompacted }) => !isCompacted)
  await until('the lost site to serve its records', async () => {
    for (const { name } of topics) await first.whole(name)
    return true
  })
  for (const { name } of topics) {
    const written = await read(first, name, { committedOnly: false })
    const kept = below(written, ends.get(name))
    const copy = await read(second, name, { committedOnly: false })
    // Ignore the reminders that the scheduler has delivered since the promotion.
    expect(name === REMINDERS ? below(copy, ends.get(name)) : copy, `the copy of ${name}`).toEqual(kept)
    if (name === 'orders') expect(kept.length, 'the orders that were not lost').toBeLessThan(written.length)
  }
}

function below(records: readonly Stored[], ends: readonly number[] = []): Stored[] {
  return records.filter(({ partition, offset }) => offset < (ends[partition] ?? 0))
}

async function read({ client }: Site, topic: string, options = { committedOnly: true }): Promise<Stored[]> {
  const records: Stored[] = []
  const text = (bytes: Uint8Array | null): string => Buffer.from(bytes ?? []).toString('latin1')
  const consumer = client.consumer({ assign: [{ topic }], until: 'end', ...options })
  for await (const { partition, offset, key, value } of consumer)
    records.push({ partition, offset, key: text(key), value: text(value) })
  return records.toSorted((a, b) => a.partition - b.partition || a.offset - b.offset)
}

/**
 * Derives each order's expected outcome from the promoted mirror topics. Call it before any service uses those topics.
 *
 * An order that was not mirrored is lost. An invoice or e-mail job that was mirrored survives. It is also duplicated if
 * the billing service resumes at an earlier offset and processes the order again.
 */
async function writeOff(deployment: Deployment, ends: Ends): Promise<(facts: Facts) => Facts> {
  const { shop, site } = deployment
  const idOf = ({ value }: Stored): string => ORDER_ID.exec(value)?.[0] ?? ''
  const idsIn = async (topic: string): Promise<Set<string>> => new Set((await read(site, topic)).map(idOf))
  const [orders, invoiced, queued] = await Promise.all([read(site, 'orders'), idsIn('invoices'), idsIn('emails')])
  const offsets = await site.client.admin.groups.offsets('billing')
  expect(offsets, "billing's offsets on the second site").not.toEqual([])
  const resumesAt = (partition: number): number => offsets.find((entry) => entry.partition === partition)?.offset ?? 0
  const reread = new Set(orders.filter(({ partition, offset }) => offset >= resumesAt(partition)).map(idOf))
  const copied = new Set(orders.map(idOf))
  const before = shop.ledger.orders()
  const lost = new Set(before.map(({ id }) => id).filter((id) => !copied.has(id)))
  const billedOnce = before.filter(({ id }) => copied.has(id) && !reread.has(id))
  const lostInvoices = billedOnce.filter(({ id }) => !invoiced.has(id)).map(({ id, cents }) => ({ orderId: id, cents }))
  const lostJobs = billedOnce.map(({ id }) => id).filter((id) => !queued.has(id))
  const surplus = [...invoiced].filter((id) => lost.has(id) || reread.has(id))
  const amendReminders = await writeOffReminders(deployment, ends, { copied, reread, lost })
  return (facts) => {
    // Excuse only one surplus invoice per order: `pending.delete` returns true just once.
    const pending = new Set(surplus)
    return {
      ...amendReminders(facts),
      orders: facts.orders.filter(({ id }) => !lost.has(id)),
      invoices: [...facts.invoices.filter(({ orderId }) => !pending.delete(orderId)), ...lostInvoices],
      emailsSent: [...facts.emailsSent.filter((id) => !lost.has(id)), ...lostJobs],
    }
  }
}

/**
 * Adjusts the expected payment reminders after the failover. A reminder can come from three sources: the mirrored
 * reminder topic, the mirrored schedule topic, or billing the order again. A reminder with no source is lost, and a
 * reminder with several sources may be duplicated.
 *
 * If a reminder is still pending in the mirrored schedule, no cancellation was mirrored, so the reminder may be sent
 * even for a paid order.
 */
async function writeOffReminders(
  { shop, site }: Deployment,
  ends: Ends,
  { copied, reread, lost }: Record<'copied' | 'reread' | 'lost', ReadonlySet<string>>,
): Promise<(facts: Facts) => Facts> {
  const copyOf = async (topic: string): Promise<Stored[]> => below(await read(site, topic), ends.get(topic))
  const schedule = new Map((await copyOf(`__scheduled.${REMINDERS}`)).map(({ key, value }) => [key, value]))
  expect(schedule.size, 'the copied schedule').toBeGreaterThan(0)
  const waiting = new Set([...schedule].flatMap(([id, value]) => (value === '' ? [] : id)))
  const delivered = new Set((await copyOf(REMINDERS)).map(({ key }) => key))
  const chances = (id: string): number => [delivered, waiting, reread].filter((ids) => ids.has(id)).length
  const missing = [...copied].filter((id) => chances(id) === 0).map(latePayment)
  const paymentsBefore = shop.ledger.payments().length
  return (facts) => {
    const payments = facts.payments.map((payment, at) =>
      at < paymentsBefore && waiting.has(payment.orderId) ? latePayment(payment.orderId) : payment,
    )
    const byOrder = Map.groupBy(facts.paymentReminders, ({ orderId }) => orderId)
    const paymentReminders = [...byOrder].flatMap(([id, all]) =>
      lost.has(id) ? [] : all.filter((_, at) => at === 0 || at >= chances(id)),
    )
    return { ...facts, payments: [...payments, ...missing], paymentReminders }
  }
}

/**
 * Recomputes totals and reminders from the surviving orders. The streams application cannot simply resume, because its
 * state, offsets and results were each mirrored up to a different point.
 */
async function recomputeRevenue({ shop, site, directory }: Deployment): Promise<void> {
  const { admin } = site.client
  await admin.groups.delete('revenue')
  const topics = (await admin.listTopics()).map(({ name }) => name)
  await admin.deleteTopics(topics.filter((name) => name.startsWith('revenue-')))
  for (const { partition } of (await admin.describeTopic('reminders')).partitions)
    await admin.deleteRecords('reminders', partition, (await admin.offsets('reminders', partition)).latest)
  rmSync(join(directory, 'state'), { recursive: true })
  await admin.groups.resetOffsets('connect-reports', { to: 'latest' })
  await query(shop.databaseUrl, 'DELETE FROM revenue')
}
