import type { Producer, Transaction } from '@millrace/client'
import {
  type LedgerTransaction,
  type TransactionalWrite,
  type TransactionOutcome,
  TRANSFERS_TOPIC,
} from '@millrace/history-checker'
import { CLOSE, pause, type ClientContext, untilStopped } from './client-context.ts'
import { allPartitions } from './topics.ts'
import { encodeValue } from './values.ts'

const PAUSE_MS = 200
const ABORT_PERCENT = 15
/** The transaction timeout, after which the cluster aborts the transaction of a dead producer. */
export const TRANSACTION_MS = 10_000

/** Thrown inside a transaction to abort it. */
class Aborted extends Error {}

/** Writes transfers between accounts. Each transfer is one transaction whose amounts add up to 0. */
export async function transfer(context: ClientContext): Promise<void> {
  const client = context.connect()
  const producer = client.producer(transactional(context))
  let count = 0
  await untilStopped(context, async () => {
    const transaction = begin(context, count++)
    await runInLedger(context, { producer, transaction, topic: TRANSFERS_TOPIC }, (open) =>
      send(context, open, { transaction, writes: draw(context, transaction.name) }),
    )
    await pause(context, context.draw.around(PAUSE_MS))
  })
  await client.close(CLOSE)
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

/**
 * Records the start of the client's next transaction in the ledger, the run's list of transactions and their outcomes.
 */
export function begin({ recorder, name }: ClientContext, count: number): LedgerTransaction {
  return recorder.ledger.begin(name, `${name}:${count}`, recorder.nowUs())
}

interface Running {
  readonly producer: Producer
  readonly transaction: LedgerTransaction
  /** The topic that the transaction writes to. */
  readonly topic: string
}

/**
 * Runs a transaction and records its outcome in the ledger. Some transactions are aborted on purpose, which is not an
 * error. Any other failure rejects.
 */
export async function runInLedger(
  { recorder, draw, name: client }: ClientContext,
  { producer, transaction, topic }: Running,
  work: (open: Transaction) => Promise<void>,
): Promise<void> {
  const operation = recorder.begin({ client, kind: 'transaction', topic, partition: -1, values: [] })
  try {
    await producer.transaction(async (open) => {
      await work(open)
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

interface Written {
  readonly transaction: LedgerTransaction
  readonly writes: readonly TransactionalWrite[]
}

/** Sends values in a transaction, and records their offsets. */
export async function send(
  { names }: ClientContext,
  open: Transaction,
  { transaction, writes }: Written,
): Promise<void> {
  transaction.writes.push(...writes)
  const records = writes.map(({ topic, partition, value }) => ({
    topic: names.real(topic),
    partition,
    value: encodeValue(value),
  }))
  const sent = await open.sendAll(records)
  writes.forEach((write, at) => (write.offset = sent[at]?.offset ?? -1))
}

/** Generates a transfer from some random accounts to another account. */
function draw({ draw: random }: ClientContext, name: string): readonly TransactionalWrite[] {
  const accounts = allPartitions(TRANSFERS_TOPIC)
  const taken = Array.from({ length: random.between(1, 3) }, () => -random.between(1, 9))
  const amounts = [...taken, -taken.reduce((sum, amount) => sum + amount, 0)]
  return amounts.map((amount, at) => ({ ...random.pick(accounts), value: `${name}/${at}=${amount}`, offset: -1 }))
}
