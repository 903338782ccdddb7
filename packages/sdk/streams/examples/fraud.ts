import { createClient, json } from '@millrace/client'
import { streams } from '@millrace/streams'

interface Payment {
  readonly card: string
  readonly amount: number
}

export const app = streams('fraud')

/** Detects a typical fraud pattern: thieves test a stolen card with a small amount first. */
app
  .stream('payments', { value: json<Payment>() })
  .keyBy((payment) => payment.card)
  .process('small-then-large', {
    state: { trial: json<Payment>() },
    *onRecord(payment, { key, state, timers, timestamp }) {
      const trial = state.trial.get()
      if (trial !== undefined && payment.amount > 500) yield { card: key, trial: trial.amount, amount: payment.amount }
      if (payment.amount >= 1) return
      state.trial.set(payment)
      timers.set('forget', timestamp + 60_000)
    },
    onTimer: (_, { state }) => state.trial.delete(),
  })
  .to('alerts')

// `node fraud.ts` writes two payments with one card, and prints the alert.
if (process.argv[1] === import.meta.filename) {
  const bootstrap = [process.argv[2] ?? 'localhost:9092']
  const client = createClient({ bootstrap })
  // The topic may exist already.
  await client.admin.createTopic({ name: 'payments' }).catch(() => undefined)
  const payments = [0.5, 900].map((amount): Payment => ({ card: '4711', amount }))
  await client.producer({ value: json() }).sendAll(payments.map((value) => ({ topic: 'payments', value })))

  await app.run({ bootstrap, stateDir: 'state' })
  const alerts = client.consumer({ assign: [{ topic: 'alerts' }], value: json() })
  for await (const { value } of alerts) console.log(JSON.stringify(value))
}
