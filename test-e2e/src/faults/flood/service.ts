import { type Client, createClient, json } from '@millrace/client'
import { waitFor } from '../../harness/cluster/cluster-view.ts'
import { percentile } from '../../harness/report/statistics.ts'

export const SERVICE_TOPICS = ['orders', 'invoices'].map((name) => ({ name, partitions: 3 }))
const ORDER_INTERVAL_MS = 50
const CATCH_UP_MS = 90_000
const value = json<number>()
const INVOICES = [0, 1, 2].map((partition) => ({ topic: 'invoices', partition, from: 'earliest' as const }))

export interface Verdict {
  readonly orders: number
  readonly lost: number
  readonly duplicated: number
  /** The errors that reached the application. */
  readonly errors: readonly string[]
}

/** A well-behaved application: it writes orders, and turns each into one invoice in a transaction. */
export class Service {
  private readonly bootstrap: string[]
  /** The orders by number, with the time from each to its committed invoice. */
  private readonly orders: { readonly sentMs: number; latencyMs: number }[] = []
  private readonly errors = new Set<string>()
  private readonly auditor: Client
  private client: Client | null = null
  private timer: NodeJS.Timeout | undefined

  constructor(bootstrap: string[]) {
    this.bootstrap = bootstrap
    this.auditor = createClient({ bootstrap, clientId: 'auditor' })
  }

  /** Stops the running instance, if there is one, and starts another with new producers and a new group member. */
  async restart(transactionalId: string): Promise<void> {
    if (this.client === null) this.measure().catch(this.fail)
    await this.stop()
    const client = (this.client = createClient({ bootstrap: this.bootstrap, clientId: 'billing' }))
    client
      .consumer({ group: 'billing', topics: ['orders'], value })
      .runInTransactions(client.producer({ transactionalId, value }), (orders, transaction) =>
        transaction.sendAll(orders.map((order) => ({ topic: 'invoices', value: order.value }))),
      )
      .catch(this.fail)
    const producer = client.producer({ value })
    const order = (): void => {
      const number = this.orders.push({ sentMs: performance.now(), latencyMs: Infinity }) - 1
      producer.send({ topic: 'orders', key: String(number), value: number }).catch(this.fail)
    }
    order()
    this.timer = setInterval(order, ORDER_INTERVAL_MS)
  }

  /** Waits until all orders so far have their invoices. A timeout counts as an error of the service. */
  async catchUp(): Promise<void> {
    const sent = [...this.orders]
    const isDone = (): true | null => sent.every(({ latencyMs }) => latencyMs < Infinity) || null
    await waitFor('the invoices', CATCH_UP_MS, isDone).catch(this.fail)
  }

  /** The 99th percentile of the latency of the orders that were sent between two readings of `performance.now`. */
  p99Ms(fromMs: number, toMs: number): number {
    const sent = this.orders.filter(({ sentMs }) => sentMs >= fromMs && sentMs < toMs)
    return Math.round(
      percentile(
        sent.map(({ latencyMs }) => latencyMs),
        99,
      ) || 0,
    )
  }

  /** Stops the service, and compares the stored invoices with the orders. */
  async judge(): Promise<Verdict> {
    clearInterval(this.timer)
    await this.catchUp()
    await this.stop()
    const signal = AbortSignal.timeout(CATCH_UP_MS)
    const consumer = this.auditor.consumer({ assign: INVOICES, until: 'end', value, signal })
    const invoices: unknown[] = []
    for await (const invoice of consumer) invoices.push(invoice.value)
    const [orders, distinct] = [this.orders.length, new Set(invoices).size]
    return { orders, lost: orders - distinct, duplicated: invoices.length - distinct, errors: [...this.errors] }
  }

  async close(): Promise<void> {
    clearInterval(this.timer)
    await Promise.allSettled([this.client, this.auditor].map(async (client) => client?.close({ timeoutMs: 0 })))
  }

  async stop(): Promise<void> {
    clearInterval(this.timer)
    await this.client?.close().catch(this.fail)
  }

  private async measure(): Promise<void> {
    for await (const invoice of this.auditor.consumer({ assign: INVOICES, value })) {
      const order = this.orders[invoice.value ?? -1]
      if (order?.latencyMs === Infinity) order.latencyMs = performance.now() - order.sentMs
    }
  }

  private readonly fail = (error: unknown): void => void this.errors.add(String(error))
}
