import { appendTo, firstIndex } from '@millrace/base'
import { Findings } from './findings.ts'
import { COPIES_TOPIC, type CommittedValue, type FinalLog, type Ledger, TRANSFERS_TOPIC } from './ledger.ts'
import { type LedgerTransaction, type TransactionalWrite, logName, type Operation } from './operation.ts'
import type { Violation } from './violation.ts'

/** Like {@link checkLedger}, but throws the first violation. */
export function checkTransactions(ledger: Ledger): void {
  const [first] = checkLedger(ledger)
  if (first !== undefined) throw first
}

/**
 * Compares what `read_committed` consumers saw with the transaction outcomes reported to producers. Call it after the
 * final read.
 */
export function checkLedger(ledger: Ledger): readonly Violation[] {
  const findings = new Findings()
  const logs = new Map(ledger.finalLogs.map((log) => [logName(log), new CommittedLog(log)]))
  for (const log of logs.values()) checkStableEnd(log.final, findings)
  const known = new Set<string>()
  for (const transaction of ledger.transactions) checkOutcome(transaction, { logs, known, findings })
  for (const log of logs.values()) checkOrigins(log, known, findings)
  checkReads(ledger, logs, findings)
  checkSums(ledger, findings)
  checkCopies(ledger, findings)
  return findings.violations
}

/**
 * Maps each committed value in one partition to its offsets. A value alone does not identify a write, because each
 * transfer is copied to a second topic, and is copied again if the copying transaction aborts.
 */
class CommittedLog {
  readonly final: FinalLog
  private readonly offsets = new Map<string, number[]>()

  constructor(final: FinalLog) {
    this.final = final
    for (const { value, offset } of final.values) {
      appendTo(this.offsets, value, offset)
    }
  }

  offsetsOf(value: string): readonly number[] {
    return this.offsets.get(value) ?? []
  }

  /** Returns the values at offsets in [from, to). */
  between(from: number, to: number): FinalLog['values'] {
    const { values } = this.final
    return values.slice(firstFrom(values, from), firstFrom(values, to))
  }
}

/** Checks that no transaction is left open, so that the last stable offset equals the high watermark. */
function checkStableEnd({ lastStableOffset, highWatermark, ...topicPartition }: FinalLog, findings: Findings): void {
  if (lastStableOffset !== highWatermark)
    findings.add(
      'stable-offset',
      `the last stable offset of ${logName(topicPartition)} is ${lastStableOffset}, but the high watermark is ${highWatermark}`,
    )
}

interface Outcomes {
  readonly logs: ReadonlyMap<string, CommittedLog>
  /** Collects the values of all visible transactions. */
  readonly known: Set<string>
  readonly findings: Findings
}

/** Checks that a committed transaction is fully visible, and that an aborted or unfinished transaction is invisible. */
function checkOutcome(transaction: LedgerTransaction, { logs, known, findings }: Outcomes): void {
  const { name, outcome, writes } = transaction
  const operation = toOperation(transaction)
  const isVisible = (write: TransactionalWrite): boolean => {
    const offsets = logs.get(logName(write))?.offsetsOf(write.value) ?? []
    return write.offset < 0 ? offsets.length > 0 && write.topic === TRANSFERS_TOPIC : offsets.includes(write.offset)
  }
  const seen = writes.find(isVisible)
  const missing = writes.find((write) => !isVisible(write))
  if (outcome === 'committed' && missing !== undefined)
    findings.add(
      'committed-lost',
      `${describeWrite(missing)} is missing, but transaction ${name} was committed`,
      operation,
    )
  if ((outcome === 'open' || outcome === 'aborted') && seen !== undefined)
    findings.add(
      'aborted-read',
      `${describeWrite(seen)} was read, but transaction ${name} was ${outcome === 'open' ? 'never committed' : outcome}`,
      operation,
    )
  if (outcome === 'unknown' && seen !== undefined && missing !== undefined)
    findings.add(
      'torn-transaction',
      `${describeWrite(seen)} was read, but ${describeWrite(missing)} of the same transaction ${name} is missing`,
      operation,
    )
  if (seen !== undefined) for (const write of writes) known.add(`${logName(write)} ${write.value}`)
}

/** Checks that every record belongs to a known transaction, occurs once, and is in its producer's send order. */
function checkOrigins({ final }: CommittedLog, known: ReadonlySet<string>, findings: Findings): void {
  const last = new Map<string, number>()
  const seen = new Set<string>()
  for (const { value, offset } of final.values) {
    if (!known.has(`${logName(final)} ${value}`))
      findings.add('phantom', `${value} is in ${logName(final)}, but no committed transaction has it`)
    if (seen.has(value))
      findings.add('duplicate', `${value} is in ${logName(final)} more than once, last at offset ${offset}`)
    seen.add(value)
    if (final.topic === COPIES_TOPIC) continue
    const { producer, index } = parse(value)
    if (index <= (last.get(producer) ?? -1))
      findings.add('producer-order', `${value} is out of order in ${logName(final)}, at offset ${offset}`)
    last.set(producer, index)
  }
}

/** Checks that each read during the run matches the final log exactly. */
function checkReads({ reads }: Ledger, logs: ReadonlyMap<string, CommittedLog>, findings: Findings): void {
  for (const read of reads) {
    const { from, next, values, client } = read
    const now = logs.get(logName(read))?.between(from, next) ?? []
    const at = Array.from(values.length > now.length ? values : now).findIndex(
      (_, at) => describeValue(values[at]) !== describeValue(now[at]),
    )
    if (at >= 0)
      findings.add(
        'committed-changed',
        `${client} has read ${describeValue(values[at])} in ${logName(read)} between offset ${from} and ${next}, but at the end there is ${describeValue(now[at])}`,
      )
  }
}

function checkSums({ finalLogs }: Ledger, findings: Findings): void {
  let sum = 0
  for (const { topic, values } of finalLogs)
    if (topic === TRANSFERS_TOPIC) for (const { value } of values) sum += parse(value).amount
  if (sum !== 0) findings.add('account-sum', `the accounts add up to ${sum}, but transfers only move amounts`)
}

/** Checks that each partition's copy has the source's records up to the committed offset, in order. */
function checkCopies({ finalLogs, copiedUpTo }: Ledger, findings: Findings): void {
  for (const { topic, partition, values } of finalLogs) {
    if (topic !== TRANSFERS_TOPIC) continue
    const copied = finalLogs.find((log) => log.topic === COPIES_TOPIC && log.partition === partition)
    const copies = copied?.values.map(({ value }) => value) ?? []
    const end = copiedUpTo[partition] ?? -1
    const originals = values.filter(({ offset }) => offset < end).map(({ value }) => value)
    const at = originals.findIndex((value, index) => value !== copies[index])
    if (at >= 0 || copies.length !== originals.length)
      findings.add(
        'copy-differs',
        `partition ${partition} was copied up to offset ${end}: ${originals.length} records, and the copy has ${copies.length}; the first difference is ${originals[at] ?? 'at the end'} and ${copies[at] ?? 'nothing'}`,
      )
  }
}

/** Parses a value into its producer, its index among that producer's values, and its amount. */
function parse(value: string): { readonly producer: string; readonly index: number; readonly amount: number } {
  const [name = '', amount] = value.split('=')
  const [transaction = '', at] = name.split('/')
  const [producer = '', count] = transaction.split(':')
  return { producer, index: Number(count) * 1_000 + Number(at), amount: Number(amount) }
}

function describeWrite(write: TransactionalWrite): string {
  return `${write.value} at offset ${write.offset} of ${logName(write)}`
}

function describeValue(value: CommittedValue | undefined): string {
  return value === undefined ? 'nothing' : `${value.value} at ${value.offset}`
}

/** The index of the first value at this offset or above. */
function firstFrom(values: FinalLog['values'], offset: number): number {
  return firstIndex(values.length, (at) => (values[at] as CommittedValue).offset >= offset)
}

/** Converts a transaction to an operation, so that a violation can show its partition and time. */
function toOperation({ transactionalId, invokedUs, outcome, writes }: LedgerTransaction): Operation {
  const { topic = '', partition = -1 } = writes[0] ?? {}
  const result = outcome === 'committed' ? 'ok' : outcome === 'aborted' ? 'fail' : 'info'
  return {
    client: transactionalId,
    kind: 'transaction',
    invokedUs,
    endedUs: Number.POSITIVE_INFINITY,
    outcome: result,
    topic,
    partition,
    values: [...writes],
  }
}
