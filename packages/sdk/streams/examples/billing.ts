import { json } from '@millrace/client'
import { bigintSum, count, decimal, decimalSum, streams } from '@millrace/streams'

export interface Usage {
  /** A 64-bit ID, which stays the same when the event is sent again. */
  readonly id: number | bigint
  readonly tenant: string
  /** When the usage happened, in ISO 8601. */
  readonly at: string
  readonly bytes: number | bigint
  /** The price of a byte, such as '0.00000009'. */
  readonly price: string
}

export const app = streams('billing')

const usage = app
  .stream('usage', { value: json<Usage>(), at: (event) => new Date(event.at) })
  .keyBy((event) => event.tenant)
  // The copies of an event have the same time. Its ID is kept for as long as the event can be billed.
  .distinct('events', (event) => event.id, { within: '1s', late: '100d' })

const MONTH = { tumbling: '1mo', zone: 'Europe/Berlin' } as const
const MONTH_NAME = new Intl.DateTimeFormat('sv', { timeZone: MONTH.zone, year: 'numeric', month: '2-digit' })

const totals = {
  events: count<Usage>(),
  bytes: bigintSum((event: Usage) => event.bytes),
  cost: decimalSum((event: Usage) => decimal.multiply(event.bytes, event.price)),
}

const months = usage.window({ ...MONTH, late: '3d' }).aggregate('months', totals, { emit: 'onClose' })
const missed = months.late.window({ ...MONTH, late: '100d' }).aggregate('missed', totals, { emit: 'onChange' })

/** An invoice that is computed again has the key of the one that it replaces. */
function toInvoices(results: Omit<typeof months, 'late'>) {
  return results
    .map(({ key: tenant, start, events, bytes, cost }) => {
      return { tenant, month: MONTH_NAME.format(start), events, bytes, amount: decimal.round(cost, 2) }
    })
    .keyBy(({ tenant, month }) => `${tenant}/${month}`)
}

const invoices = toInvoices(months)
invoices.to('invoices')
toInvoices(missed).to('unbilled')
// An invoice that is computed again may include what was missing before.
invoices.map(() => null).to('unbilled')
