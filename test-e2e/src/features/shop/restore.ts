// All nodes and their disks are lost under load, and the cluster is restored from its bucket, as
// docs/operate/backups.md says.
import { rmSync } from 'node:fs'
import { pathToFileURL } from 'node:url'
import { isDeepStrictEqual } from 'node:util'
import type { RestoreReport } from '@millrace/client'
import { expect } from 'vitest'
import { readRevenue } from '../../../../examples/shop/src/verdict/facts.ts'
import type { Facts, RevenueRow } from '../../../../examples/shop/src/verdict/judge.ts'
import type { LedgerOrder } from '../../../../examples/shop/src/verdict/ledger.ts'
import type { Site } from '../manual/site.ts'
import { type Deployment, latePayment, until } from './deployment.ts'
import type { ShopEvent } from './event.ts'

const NODES = [1, 2, 3]

/** The state outside the cluster at the moment when the cluster was lost. */
interface Loss {
  readonly orders: readonly LedgerOrder[]
  readonly revenue: readonly RevenueRow[]
  /** The IDs of the orders that were acknowledged after the restore point. */
  readonly lost: ReadonlySet<string>
  /**
   * The index range of the payments made since the restore point was requested. A payment cancels its order's reminder,
   * and the restore may have lost these cancellations.
   */
  readonly payments: { readonly from: number; readonly to: number }
}

function clusterLost(name: string, services: 'running' | 'killed'): ShopEvent {
  return {
    name,
    exclusive: ['node', 'drain', 'cutover'],
    isFinal: true,
    run: async (deployment, others) => {
      const { shop, site } = deployment
      await others
      const { saved, savedPayments } = await takePoint(deployment)
      // Let the streams state, the replication slot and the reports table advance past the restore point.
      await deployment.ready()
      await shop.sendBack()
      await Promise.all(site.running().map((node) => node.kill('SIGKILL')))
      if (services === 'killed') await shop.stop(undefined, 'SIGKILL')
      await startEmptyNodes(site)
      const [orders, revenue] = [shop.ledger.orders(), await readRevenue(shop.databaseUrl)]

      const lost = lostOrders(orders, await restore(site))
      const loss = { orders, revenue, lost, payments: { from: savedPayments, to: shop.ledger.payments().length } }
      const lostTooEarly = [...saved].filter((id) => loss.lost.has(id))
      expect(lostTooEarly, 'lost orders from before the point').toEqual([])
      expect(loss.lost.size, 'the orders after the point').toBeGreaterThan(0)
      if (services === 'killed') shop.start()
      deployment.amend = (facts) => writeOff(facts, loss)
      await until('new orders to outnumber the lost ones', () => isOutnumbered(shop.ledger.orders(), loss))
      await shop.sendBack()
      await site.run('backups', 'millrace backup now')
    },
  }
}

export const RESTORE_EVENTS = [
  clusterLost('cluster-lost', 'running'),
  clusterLost('cluster-and-services-lost', 'killed'),
]

/**
 * Takes a restore point that includes redriven dead letters, timers and scheduled reminders. Returns the orders and
 * payments that must survive a restore.
 */
async function takePoint({ shop, site }: Deployment): Promise<{ saved: ReadonlySet<string>; savedPayments: number }> {
  // The long interval prevents further automatic restore points: the test needs some orders that are newer than the
  // last restore point.
  const changes = { 'backup.interval.ms': '3600000' }
  await site.client.admin.configs.alter([{ type: 'broker', changes }])
  await until('a dead letter to send back', async () => (await shop.sendBack()) > 0)
  const saved = new Set(shop.ledger.acknowledgements().map(({ orderId }) => orderId))
  const savedPayments = shop.ledger.payments().length
  await site.run('backups', 'millrace backup now')
  expect(await site.run('backups', 'millrace backup verify')).toContain('is intact')
  return { saved, savedPayments }
}

async function startEmptyNodes(site: Site): Promise<void> {
  for (const { data } of site.cluster.nodes) rmSync(data, { recursive: true, force: true })
  await Promise.all(NODES.map((id) => site.start(id)))
  await until(
    'the new brokers',
    async () => (await site.client.admin.describeCluster()).brokers.length === NODES.length,
  )
}

async function restore(site: Site): Promise<RestoreReport> {
  const changes = { 's3://BUCKET/PREFIX': pathToFileURL(site.file('bucket')).href, '--bootstrap HOST:9092': '--json' }
  const { ended } = await site.begun('backups', 'millrace restore s3://BUCKET/PREFIX --bootstrap', changes)
  const { code, out, err } = await ended
  if (code !== 0) throw new Error(`the restore ended with ${code}: ${out}${err}`)
  return JSON.parse(out) as RestoreReport
}

function lostOrders(orders: readonly LedgerOrder[], { topics }: RestoreReport): ReadonlySet<string> {
  const partitions = topics.find(({ name }) => name === 'orders')?.partitions ?? []
  const isLost = ({ acknowledgement: at }: LedgerOrder): boolean =>
    at !== null && at.offset >= (partitions[at.partition]?.endOffset ?? 0)
  return new Set(orders.filter(isLost).map(({ id }) => id))
}

function ordersIn(row: RevenueRow, orders: readonly LedgerOrder[]): LedgerOrder[] {
  return orders.filter(({ hour, country }) => hour === row.hour && country === row.country)
}

function hasEnded({ hour }: RevenueRow): boolean {
  return Date.now() >= Date.parse(hour) + 3_600_000
}

/**
 * Whether every revenue row of the current hour now has more orders than it had when the cluster was lost. Until then,
 * the row still includes lost orders, because PostgreSQL overwrites a row only if the new order count is higher.
 */
function isOutnumbered(orders: readonly LedgerOrder[], { revenue, lost }: Loss): boolean {
  const kept = orders.filter(({ id, acknowledgement }) => acknowledgement !== null && !lost.has(id))
  return revenue.every((row) => hasEnded(row) || ordersIn(row, kept).length > row.orders)
}

/**
 * Adjusts the expected data after a restore, by removing the lost orders and their effects outside the cluster. The
 * topics are still checked strictly, except that a reminder is tolerated if its cancellation was lost.
 */
function writeOff(facts: Facts, loss: Loss): Facts {
  const invoiced = new Set(facts.invoices.map(({ orderId }) => orderId))
  const unanswered = new Set(facts.orders.filter((order) => order.acknowledgement === null).map(({ id }) => id))
  // Also count an unacknowledged order as lost if it has no invoice now. The lost cluster may have processed that order
  // even though the producer got no acknowledgement.
  const gone = loss.orders.filter(({ id }) => loss.lost.has(id) || (unanswered.has(id) && !invoiced.has(id)))
  const goneIds = new Set(gone.map(({ id }) => id))
  const orders = facts.orders.filter(({ id }) => !goneIds.has(id))
  // Correct the totals of past hours, which still include lost orders because no new total will replace them.
  const revenue = facts.revenue.flatMap((row) => {
    const isUnchanged = loss.revenue.some((before) => isDeepStrictEqual(before, row))
    if (!isUnchanged || !hasEnded(row) || ordersIn(row, gone).length === 0) return [row]
    const billed = ordersIn(row, orders).filter(({ id }) => invoiced.has(id))
    return billed.map(({ cents }) => ({ ...row, orders: 1, cents }))
  })
  const { from, to } = loss.payments
  const payments = facts.payments.map((payment, at) => (at >= from && at < to ? latePayment(payment.orderId) : payment))
  return { ...facts, orders, revenue, payments, emailsSent: facts.emailsSent.filter((id) => !goneIds.has(id)) }
}
