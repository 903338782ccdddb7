import { type Client, json, type Producer } from '@millrace/client'
import { percentile } from '../../harness/report/statistics.ts'
import { Arrivals, Load } from '../../harness/trial/load.ts'
import type { Stage } from '../../harness/trial/stage.ts'

export const SERVICE_TOPICS = ['orders', 'invoices'].map((name) => ({ name, partitions: 3 }))
const RATE = 20
const CATCH_UP_MS = 90_000
const value = json<number>()

/** A well-behaved application: it writes orders, and turns each into one invoice in a transaction. */
export class Service {
  private readonly stage: Stage
  private readonly invoices = new Arrivals()
  private instance: { readonly client: Client; readonly producer: Producer<string, number> } | null = null
  /** Each operation lasts from an order to its committed invoice. */
  private load: Load | null = null
  orders = 0

  constructor(stage: Stage) {
    this.stage = stage
    const auditor = stage.connect({ clientId: 'auditor' }).consumer({ assign: [{ topic: 'invoices' }], value })
    stage.follow(auditor, (invoice) => this.invoices.arrive(invoice.value ?? -1))
  }

  /** Replaces the running instance, if there is one, with another that has new producers and a new group member. */
  async restart(transactionalId: string): Promise<void> {
    const { stage, instance: old } = this
    const client = stage.connect({ clientId: 'billing' })
    this.instance = { client, producer: client.producer({ value }) }
    if (old !== null) await stage.attempt('service-failed', old.client.close())
    const billing = client
      .consumer({ group: 'billing', topics: ['orders'], value })
      .runInTransactions(client.producer({ transactionalId, value }), (orders, transaction) =>
        transaction.sendAll(orders.map((order) => ({ topic: 'invoices', value: order.value }))),
      )
    void stage.attempt('service-failed', billing)
    this.load ??= new Load(stage, { rate: RATE }, () => {
      const number = this.orders++
      const sending = this.instance?.producer.send({ topic: 'orders', key: String(number), value: number })
      return Promise.all([this.invoices.expect(number), sending])
    })
  }

  /** Waits until all orders so far have their invoices. */
  async catchUp(): Promise<void> {
    this.stage.expect((await this.load?.settle(CATCH_UP_MS)) === true, 'service-failed', 'the invoices are late')
  }

  p99Ms(fromUs: number, toUs = Infinity): number {
    return percentile(this.load?.latenciesMs(fromUs, toUs) ?? [], 99) || 0
  }

  async stop(): Promise<void> {
    const { stage, load, instance } = this
    await load?.stop()
    stage.report({ 'service-failed': load?.failures ?? [] })
    if (instance !== null) await stage.attempt('service-failed', instance.client.close())
    this.load = this.instance = null
  }

  /** Stops the service, and compares the stored invoices with the orders. */
  async check(): Promise<void> {
    await this.stop()
    const invoices = (await this.stage.read('invoices')).map((invoice) => invoice.value)
    const distinct = new Set(invoices).size
    this.stage.expect(distinct === this.orders, 'lost', `${this.orders - distinct} orders have no invoice`)
    this.stage.expect(distinct === invoices.length, 'doubled', `${invoices.length - distinct} invoices are duplicates`)
  }
}
