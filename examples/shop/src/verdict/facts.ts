// Gathers the evidence for a verdict from the ledger, the topics and PostgreSQL.
import { type Client, json, type RecordHeader } from '@millrace/client'
import type { Email, Invoice, PaymentReminder, Reminder } from '../records.ts'
import { query } from '../run/database.ts'
import type { Facts, RevenueRow } from './judge.ts'
import type { Ledger } from './ledger.ts'

const REVENUE = `SELECT to_char(hour AT TIME ZONE 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS"Z"') AS hour, country, orders, cents::float8 FROM revenue`

interface Entry<Value> {
  readonly value: Value
  readonly timestamp: number
  readonly headers: readonly RecordHeader[]
}

export async function gatherFacts(client: Client, ledger: Ledger, databaseUrl: string): Promise<Facts> {
  // Read the effects (such as invoices) before their causes (orders). Otherwise, if an order were placed between the
  // reads, we could see its invoice but not the order.
  const lag = { billing: await ordersLag(client, 'billing'), revenue: await ordersLag(client, 'revenue') }
  const emailsSent = ledger.emails()
  const revenue = await readRevenue(databaseUrl)
  const reminders = await readTopic<Reminder>(client, 'reminders')
  const paymentReminders = await readTopic<PaymentReminder>(client, 'payment-reminders')
  const emails = await readTopic<Email>(client, 'emails')
  const deadLetters = await readTopic<Email>(client, 'emails.dead')
  const invoices = await readTopic<Invoice>(client, 'invoices')
  const sentBack = emails.filter(({ headers }) => headers.some(({ key }) => key === 'millrace-sent-back'))
  return {
    orders: ledger.orders(),
    invoices: invoices.map(({ value }) => value),
    revenue,
    reminders: reminders.map(({ value }) => value.orderId),
    payments: ledger.payments(),
    paymentReminders: paymentReminders.map(({ value, timestamp }) => ({ ...value, deliveredAt: timestamp })),
    emailsSent,
    deadLetters: deadLetters.map(({ value }) => value.orderId),
    sentBack: sentBack.map(({ value }) => value.orderId),
    lag,
  }
}

export function readRevenue(databaseUrl: string): Promise<readonly RevenueRow[]> {
  return query<RevenueRow>(databaseUrl, REVENUE)
}

async function ordersLag(client: Client, group: string): Promise<number> {
  const { partitions } = await client.admin.groups.lag(group)
  return partitions.reduce((sum, { topic, lag }) => sum + (topic === 'orders' ? (lag ?? 0) : 0), 0)
}

/** All committed records of a topic. */
async function readTopic<Value>(client: Client, topic: string): Promise<Entry<Value>[]> {
  const records: Entry<Value>[] = []
  const consumer = client.consumer({ assign: [{ topic }], until: 'end', value: json<Value>() })
  for await (const { value, timestamp, headers } of consumer)
    if (value !== null) records.push({ value, timestamp, headers })
  return records
}
