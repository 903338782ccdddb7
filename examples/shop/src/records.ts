// The records that the services exchange.
import type { AvroValue } from '@millrace/registry'

export const ORDER_V1 = {
  type: 'record',
  name: 'Order',
  fields: [
    { name: 'id', type: 'string' },
    { name: 'customerId', type: 'string' },
    { name: 'cents', type: 'int' },
    { name: 'placedAt', type: { type: 'long', logicalType: 'timestamp-millis' } },
  ],
} as const

/**
 * Version 2 of the order schema. Its new field has a default, so the two versions can read each other's records and
 * checkout can switch at any time.
 */
export const ORDER_V2 = {
  ...ORDER_V1,
  fields: [...ORDER_V1.fields, { name: 'giftWrap', type: 'boolean', default: false }],
} as const

export type Order = AvroValue<typeof ORDER_V1>

export interface Customer {
  readonly id: string
  readonly email: string
  readonly country: string
}

export interface Invoice {
  readonly orderId: string
  readonly cents: number
}

export interface Email {
  readonly orderId: string
  readonly customerId: string
  readonly subject: string
  /** The time of the invoice, in milliseconds since the Unix epoch. */
  readonly invoicedAt: number
}

/** How long a customer has to pay an invoice. A real shop would wait for weeks. */
export const PAYMENT_TERM_MS = 3_000

export type PaymentReminder = Pick<Email, 'orderId' | 'invoicedAt'>

/** Asks the customer to review an order. */
export interface Reminder {
  readonly orderId: string
}

/** The start of the hour that contains `time`, as in `2026-01-31T12:00:00Z`. */
export function startOfHour(time: Date): string {
  return `${time.toISOString().slice(0, 13)}:00:00Z`
}
