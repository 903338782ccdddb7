import { appendTo, getOrInsert } from '@millrace/base'
import { isAcknowledged } from './history-index.ts'
import type { Ledger } from './ledger.ts'
import { logName, type Operation } from './operation.ts'
import { Violation } from './violation.ts'

/** What happened to the records that were sent with acks=all. Records are identified by value, never by offset. */
export interface Totals {
  readonly acknowledged: number
  /** The acknowledged records that are not in the final read. */
  readonly lost: number
  /** The records that are in the final read more than once. */
  readonly doubled: number
  /** The acknowledged records whose first copy follows a later acknowledged record of the same client. */
  readonly reordered: number
  /** Those of the `lost` records that may still exist, because their partition could not be read to its end. */
  readonly unread: number
}

/** Where the final read found a record. */
export interface Position {
  readonly log: string
  readonly offset: number
}

interface Sent {
  readonly value: string
  readonly send: Operation
}

const EXAMPLES = 5

/**
 * Compares the sends of a history with its final read. `unread` names the partitions that this read did not finish. The
 * examples are the latest records of each kind, because those are closest to the fault that hit them.
 */
export function countRecords(
  history: readonly Operation[],
  unread: ReadonlySet<string> = new Set(),
): { readonly totals: Totals; readonly examples: readonly Violation[] } {
  const found = finalPositions(history)
  const positionsOf = ({ value }: Sent): readonly Position[] => found.get(value) ?? []
  const sent = history
    .filter(({ kind, acks }) => kind === 'send' && acks === -1)
    .flatMap((send) => send.values.map(({ value }) => ({ value, send })))
  const acknowledged = sent.filter(({ send }) => isAcknowledged(send))
  const missing = acknowledged.filter(({ value }) => !found.has(value))
  // A send without a partition may have gone to any.
  const { gone = [], hidden = [] } = Object.groupBy(missing, ({ send }) =>
    (send.partition < 0 ? unread.size > 0 : unread.has(logName(send))) ? 'hidden' : 'gone',
  )
  const doubled = sent.filter((record) => positionsOf(record).length > 1)
  const reordered = findReordered(acknowledged, found)
  const where = (record: Sent): string =>
    positionsOf(record)
      .slice(0, EXAMPLES)
      .map(({ log, offset }) => `offset ${offset} of ${log}`)
      .join(' and ')
  return {
    totals: {
      acknowledged: acknowledged.length,
      lost: missing.length,
      doubled: doubled.length,
      reordered: reordered.length,
      unread: hidden.length,
    },
    examples: [
      ...toExamples('lost-write', gone, () => 'was acknowledged, but it is not in the final read'),
      ...toExamples('unreadable', hidden, () => 'was acknowledged, but its partition could not be read'),
      ...toExamples('duplicate', doubled, (record) => `was sent once, but it is at ${where(record)}`),
      ...toExamples(
        'reordered',
        reordered,
        (record) => `is at ${where(record)}, after ${valueText(record.later)}, which was sent later`,
      ),
    ],
  }
}

/** Counts the records of transactions, of which those of committed transactions are acknowledged. */
export function countTransactionalRecords({ transactions, finalLogs }: Ledger): Totals {
  const base = { invokedUs: 0, endedUs: 0, outcome: 'ok', acks: -1 } as const
  // A copy has the value of its original, and several transactions may write it. The first commit counts.
  const sends = new Map<string, Operation>()
  for (const { transactionalId: client, outcome, writes } of transactions)
    for (const { topic, partition, value, offset } of writes) {
      const key = `${topic} ${value}`
      if (sends.get(key)?.outcome === 'ok') continue
      // The map must keep the order of the commits.
      sends.delete(key)
      const send = { ...base, client, topic, partition, values: [{ value: key, offset }] }
      sends.set(key, { ...send, kind: 'send', outcome: outcome === 'committed' ? 'ok' : 'info' })
    }
  const polls = finalLogs.map(({ topic, partition, values }): Operation => {
    const keys = values.map(({ value, offset }) => ({ value: `${topic} ${value}`, offset }))
    return { ...base, client: 'final', kind: 'poll', final: true, topic, partition, values: keys }
  })
  return countRecords([...sends.values(), ...polls]).totals
}

/** Maps each value of the final read to its positions, in the order in which they were read. */
export function finalPositions(history: readonly Operation[]): ReadonlyMap<string, readonly Position[]> {
  const found = new Map<string, Position[]>()
  for (const poll of history) {
    if (poll.kind !== 'poll' || poll.final !== true) continue
    const log = logName(poll)
    for (const { value, offset } of poll.values) appendTo(found, value, { log, offset })
  }
  return found
}

/** Quotes a value if it would not be one word of a message. */
export function valueText(value: string): string {
  return /^[!-~]+$/.test(value) ? value : JSON.stringify(value)
}

function findReordered(
  acknowledged: readonly Sent[],
  found: ReadonlyMap<string, readonly Position[]>,
): readonly (Sent & { readonly later: string })[] {
  const reordered: (Sent & { readonly later: string })[] = []
  // For each client and partition, the record with the lowest offset among those that were sent later.
  const lowest = new Map<string, { value: string; offset: number }>()
  for (const { value, send } of acknowledged.toReversed()) {
    const [first] = found.get(value) ?? []
    if (first === undefined) continue
    const later = getOrInsert(lowest, `${first.log} ${send.client}`, () => ({ value, offset: first.offset }))
    if (later.offset < first.offset) reordered.push({ value, send, later: later.value })
    else Object.assign(later, { value, offset: first.offset })
  }
  return reordered.reverse()
}

function toExamples<T extends Sent>(
  invariant: string,
  records: readonly T[],
  describe: (record: T) => string,
): Violation[] {
  return records
    .slice(-EXAMPLES)
    .map((record) => new Violation(invariant, `${valueText(record.value)} ${describe(record)}`, [record.send]))
}
