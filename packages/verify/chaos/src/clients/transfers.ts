import type { Producer, Transaction } from '@millrace/client'
import { type TransactionalWrite, type TransactionOutcome, TRANSFERS_TOPIC } from '@millrace/history-checker'
import { pause, type ClientContext, untilStopped } from './client-context.ts'
import { allPartitions } from './topics.ts'
import { encodeValue } from './values.ts'

const PAUSE_MS = 200
const ABORT_PERCENT = 15
/** The transaction timeout, after which the cluster aborts the transaction of a dead producer. */
const TRANSACTION_MS = 10_000

/** Thrown inside a transaction to abort it. */
class Aborted extends Error {}

/** Writes transfers between accounts. Each transfer is one transaction whose amounts add up to 0. */
export async function transfer(context: ClientContext): Promise<void> {
  await using client = context.connect()
  const producer = client.producer(transactional(context))
  let count = 0
  await untilStopped(context, async () => {
    await transact(context, { producer, number: count++, topic: TRANSFERS_TOPIC }, (name) => draw(context, name))
    await pause(context, context.draw.around(PAUSE_MS))
  })
}

/**
 * Returns a transactional producer's options. The transactional ID comes from the client's name, so it survives
 * restarts.
 */
export function transactional({ names, name }: ClientContext) {
  return {
    transactionalId: names.real(name),
    transactionTimeoutMs: TRANSACTION_MS,
    requestTimeoutMs: 5_000,
    lingerMs: 0,
  }
}

interface Running {
  readonly producer: Producer
  /** The number of earlier transactions of this client. */
  readonly number: number
  /** The topic that the transaction writes to. */
  readonly topic: string
}

/**
 * Runs a transaction that sends what `prepare` returns, and records its offsets and outcome in the ledger. Some
 * transactions are aborted on purpose, which is not an error. Any other failure rejects.
 */
export async function transact(
  { recorder, names, draw, name: client }: ClientContext,
  { producer, number, topic }: Running,
  prepare: (name: string, open: Transaction) => readonly TransactionalWrite[],
): Promise<void> {
  const transaction = recorder.ledger.begin(client, `${client}:${number}`, recorder.nowUs())
  const operation = recorder.begin({ client, kind: 'transaction', topic, partition: -1, values: [] })
  try {
    await producer.transaction(async (open) => {
      const writes = prepare(transaction.name, open)
      transaction.writes.push(...writes)
      const sent = await open.sendAll(
        writes.map(({ partition, value }) => ({ topic: names.real(topic), partition, value: encodeValue(value) })),
      )
      writes.forEach((write, at) => (write.offset = sent[at]?.offset ?? -1))
      if (draw.chance(ABORT_PERCENT)) throw new Aborted()
    })
    transaction.outcome = 'committed'
    recorder.end(operation, 'ok')
  } catch (error) {
    transaction.outcome = toOutcome(error)
    recorder.end(operation, transaction.outcome === 'unknown' ? 'info' : 'fail')
    if (!(error instanceof Aborted)) throw error
  }
}

/** A failed transaction counts as aborted, unless the error says that it may have committed. */
function toOutcome(error: unknown): TransactionOutcome {
  return (error as { readonly maybeCommitted?: boolean }).maybeCommitted === true ? 'unknown' : 'aborted'
}

/** Generates a transfer from some random accounts to another account. */
function draw({ draw: random }: ClientContext, name: string): readonly TransactionalWrite[] {
  const accounts = allPartitions(TRANSFERS_TOPIC)
  const taken = Array.from({ length: random.between(1, 3) }, () => -random.between(1, 9))
  const amounts = [...taken, -taken.reduce((sum, amount) => sum + amount, 0)]
  return amounts.map((amount, at) => ({ ...random.pick(accounts), value: `${name}/${at}=${amount}`, offset: -1 }))
}
