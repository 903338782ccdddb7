// E-mails: a queue worker. It attempts each job three times, and then moves it to `emails.dead`.
import { json } from '@millrace/client'
import type { Email } from '../records.ts'
import { Ledger } from '../verdict/ledger.ts'
import { client, variable, watchHealth } from './environment.ts'

const ledger = new Ledger(variable('LEDGER_DIRECTORY'))
const queue = client.queue({ group: 'emails', topics: ['emails'], value: json<Email>() })
const producer = client.producer()
watchHealth(queue, producer)
process.once('SIGTERM', () => void client.close())

/** Pays an invoice, which cancels the reminder that billing has scheduled. Safe to call repeatedly. */
async function pay({ orderId, invoicedAt }: Email): Promise<void> {
  await producer.cancel({ topic: 'payment-reminders', scheduleId: orderId })
  ledger.recordPayment({ orderId, invoicedAt, paidAt: Date.now() })
}

const options = { concurrency: 10, retry: { attempts: 3, delayMs: 100 }, deadLetter: 'emails.dead' }
await queue.run(options, async ({ value: email, headers }, { attempt }) => {
  if (email === null) return
  // Simulates a mail server: 1 in 16 e-mails needs a retry, and another 1 in 16 fails until it is sent back from the
  // dead letter topic.
  const wasSentBack = headers.some(({ key }) => key === 'millrace-sent-back')
  if (email.orderId.endsWith('1') && attempt === 1) throw new Error('the mail server is busy')
  if (email.orderId.endsWith('0') && !wasSentBack) throw new Error('the mailbox is full')
  // Simulates the customers: half of them pay as soon as they receive the invoice.
  if (email.orderId < '8') await pay(email)
  ledger.recordEmail(email.orderId)
})
