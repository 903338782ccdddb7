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
  // The copies of an event have the same time. Its ID is kept for as long as its month can be open.
  .distinct('events', (event) => event.id, { within: '1s', late: '35d' })

const months = usage.window({ tumbling: '1mo', zone: 'Europe/Berlin', late: '3d' }).aggregate(
  'months',
  {
    events: count(),
    bytes: bigintSum((event) => event.bytes),
    cost: decimalSum((event) => decimal.multiply(event.bytes, event.price)),
  },
  { emit: 'onClose' },
)

const MONTH = new Intl.DateTimeFormat('sv', { timeZone: 'Europe/Berlin', year: 'numeric', month: '2-digit' })

months
  .map(({ key: tenant, start, events, bytes, cost }) => {
    return { tenant, month: MONTH.format(start), events, bytes, amount: decimal.round(cost, 2) }
  })
  // An invoice that is computed again has the key of the one that it replaces.
  .keyBy(({ tenant, month }) => `${tenant}/${month}`)
  .to('invoices')

months.late.merge(usage.late).to('unbilled')
