import type { Client, Producer, ProducerOptions, SentRecord, Transaction } from '@millrace/client'

type Send = () => Promise<readonly SentRecord[]>

/** Wraps a client to intercept its first transactional send. `between` must call `send` itself. */
export function interrupted(client: Client, between: (send: Send) => ReturnType<Send>): Client {
  let isDone = false
  const transactionOf = (transaction: Transaction): Pick<Transaction, 'sendAll'> => ({
    sendAll: (records) => {
      const send: Send = () => transaction.sendAll(records)
      if (isDone) return send()
      isDone = true
      return between(send)
    },
  })
  const producerOf = (options: ProducerOptions): Pick<Producer, 'transaction' | 'close'> => {
    const producer = client.producer(options)
    return {
      transaction: (work, limits) =>
        producer.transaction((transaction) => work(transactionOf(transaction) as Transaction), limits),
      close: (limits) => producer.close(limits),
    }
  }
  return Object.assign(Object.create(client) as Client, { producer: producerOf })
}
