// The ledger records every order, e-mail and payment in files outside the cluster. Writes are synchronous, so they
// survive `kill -9`.
import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Customer, type Order, startOfHour } from '../records.ts'

export interface Acknowledgement {
  readonly orderId: string
  readonly partition: number
  readonly offset: number
}

export interface LedgerOrder {
  readonly id: string
  readonly hour: string
  readonly country: string
  readonly cents: number
  /**
   * The order's acknowledgement, or null if checkout received none. An unacknowledged order may still be in the topic.
   */
  readonly acknowledgement: Acknowledgement | null
}

export interface Payment {
  readonly orderId: string
  readonly invoicedAt: number
  /** The time of the payment, taken when the cluster acknowledged the cancellation of the payment reminder. */
  readonly paidAt: number
}

type Book = 'orders' | 'acknowledgements' | 'emails' | 'payments'

export class Ledger {
  readonly #directory: string

  constructor(directory: string) {
    this.#directory = directory
  }

  /** Records an order. Must be called before the order is sent. */
  recordOrder({ id, placedAt, cents }: Order, { country }: Customer): void {
    this.#append('orders', { id, hour: startOfHour(placedAt), country, cents })
  }

  recordAcknowledgement(acknowledgement: Acknowledgement): void {
    this.#append('acknowledgements', acknowledgement)
  }

  recordEmail(orderId: string): void {
    this.#append('emails', orderId)
  }

  recordPayment(payment: Payment): void {
    this.#append('payments', payment)
  }

  orders(): LedgerOrder[] {
    const acknowledgements = new Map(this.acknowledgements().map((ack) => [ack.orderId, ack]))
    const orders = this.#read<Omit<LedgerOrder, 'acknowledgement'>>('orders')
    return orders.map((order) => ({ ...order, acknowledgement: acknowledgements.get(order.id) ?? null }))
  }

  acknowledgements(): Acknowledgement[] {
    return this.#read('acknowledgements')
  }

  /** The order ID of each e-mail that was sent. */
  emails(): string[] {
    return this.#read('emails')
  }

  payments(): Payment[] {
    return this.#read('payments')
  }

  #append(book: Book, entry: unknown): void {
    appendFileSync(join(this.#directory, `${book}.jsonl`), `${JSON.stringify(entry)}\n`)
  }

  #read<Entry>(book: Book): Entry[] {
    const path = join(this.#directory, `${book}.jsonl`)
    if (!existsSync(path)) return []
    // Drop the text after the last newline, because that line is still being written.
    const lines = readFileSync(path, 'utf8').split('\n').slice(0, -1)
    return lines.map((line) => JSON.parse(line) as Entry)
  }
}
