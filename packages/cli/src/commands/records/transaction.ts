import { commandText, durationText, listText, MillraceError, parseDuration } from '@millrace/base'
import type { Admin, PartitionTransaction, TransactionDescription } from '@millrace/client'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { print, printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { withProgramName } from '../../program-name.ts'
import { secondsCell } from '../../times.ts'
import { topicScope } from '../groups/group-targets.ts'

const STATES = ['Empty', 'Ongoing', 'PrepareCommit', 'PrepareAbort', 'CompleteCommit', 'CompleteAbort']

/** The default of `transaction.max.timeout.ms`. */
const DEFAULT_TIMEOUT_MS = 900_000

interface ListOptions extends ClusterOptions {
  readonly state?: string
  readonly openFor?: string
}

/** The options that select transactions, either by transactional ID or by partition. */
interface ChoiceOptions extends ClusterOptions, ConfirmOptions {
  readonly topic?: readonly string[]
}

export async function listTransactions(options: ListOptions): Promise<void> {
  const states = options.state?.split(',').map(parseState) ?? []
  const openForMs = options.openFor === undefined ? null : parseDuration(options.openFor)
  if (Number.isNaN(openForMs))
    throw new UsageError(`--open-for: "${options.openFor}" is not a duration`, 'Use a form such as 30s, 5m or PT5M.')
  await withClient(options, async ({ admin }) => {
    const found = await admin.transactions.list({ states, ...(openForMs === null ? {} : { openForMs }) })
    if (options.json === true) for (const transaction of found) printJson(transaction)
    else if (found.length === 0) printError('No transactional ids were found.\n')
    else
      printTable(
        ['TRANSACTIONAL-ID', 'STATE', 'PRODUCER-ID'],
        found.map(({ transactionalId, state, producerId }) => [transactionalId, state, producerId]),
      )
  })
}

function parseState(text: string): string {
  const found = STATES.find((state) => state.toLowerCase() === text.trim().toLowerCase())
  if (found === undefined) throw new UsageError(`--state: "${text}" is unknown`, `Use ${STATES.join(', ')}.`)
  return found
}

/** Shows the state of transactional IDs, or the open transactions that block the consumers of the given partitions. */
export async function describeTransactions(ids: readonly string[], options: ChoiceOptions): Promise<void> {
  checkChoice(ids, options)
  await withClient(options, async ({ admin }) => {
    if (ids.length === 0) showOpen(await openTransactions(admin, options), options)
    else showIds(await admin.transactions.describe([...new Set(ids)]), options)
  })
}

function showIds(found: readonly TransactionDescription[], { json }: ClusterOptions): void {
  if (json === true) return found.forEach(printJson)
  printTable(
    ['TRANSACTIONAL-ID', 'STATE', 'PRODUCER-ID', 'EPOCH', 'OPEN-FOR', 'TIMEOUT', 'PARTITIONS'],
    found.map(({ transactionalId, state, producerId, producerEpoch, startedAt, timeoutMs, partitions }) => [
      transactionalId,
      state,
      producerId,
      producerEpoch,
      secondsCell(startedAt === null ? null : secondsSince(startedAt)),
      durationText(timeoutMs),
      partitions.map(({ topic, partition }) => `${topic}:${partition}`).join(',') || '-',
    ]),
  )
}

function showOpen(found: readonly PartitionTransaction[], { json }: ClusterOptions): void {
  if (json === true)
    return found.forEach((transaction) => printJson({ ...transaction, hangs: transaction.transactionalId === null }))
  if (found.length === 0) return printError('No open transactions were found.\n')
  printTable(
    ['TOPIC', 'PARTITION', 'FIRST-OFFSET', 'PRODUCER-ID', 'LAST-WRITE', 'TRANSACTIONAL-ID'],
    found.map(({ topic, partition, firstOffset, producerId, lastTimestamp, transactionalId }) => [
      topic,
      partition,
      firstOffset,
      producerId,
      lastTimestamp < 0 ? '-' : `${secondsCell(secondsSince(lastTimestamp))} ago`,
      transactionalId ?? '- (hangs)',
    ]),
  )
  if (found.some(({ transactionalId }) => transactionalId === null))
    printError(
      withProgramName(
        'A hanging transaction never completes, and it blocks read_committed consumers. Abort it: millrace transaction abort --topic NAME\n',
      ),
    )
}

/**
 * Aborts transactions. Given transactional IDs, it fences their producers. Given partitions, it aborts only the hanging
 * transactions in those partitions.
 */
export async function abortTransactions(ids: readonly string[], options: ChoiceOptions): Promise<void> {
  checkChoice(ids, options)
  await withClient(options, ({ admin }) =>
    ids.length > 0 ? abortByIds(admin, [...new Set(ids)], options) : abortHanging(admin, options),
  )
}

async function abortByIds(admin: Admin, ids: readonly string[], options: ChoiceOptions): Promise<void> {
  const found = await admin.transactions.describe(ids)
  const idle = found.filter(({ startedAt }) => startedAt === null)
  // Refuse IDs without an open transaction, because fencing would stop their producers for no benefit.
  if (idle.length > 0)
    throw new MillraceError(
      'REQUEST_REFUSED',
      `No transaction of ${idle.map(({ transactionalId }) => displayName(transactionalId)).join(', ')} is open.`,
      { fix: 'List open transactions: millrace transaction list --state ongoing' },
    )
  const effects = () =>
    found.map(({ transactionalId, partitions }) => {
      const topics = listText([...new Set(partitions.map(({ topic }) => topic))])
      return `The producer of ${transactionalId} will be fenced, and lose its uncommitted records in ${topics}.`
    })
  if (!(await confirm(options, { question: 'Abort these transactions?', effects }))) return
  await admin.transactions.fenceProducers(ids)
  for (const transactionalId of ids)
    if (options.json === true) printJson({ transactionalId, aborted: true })
    else print(`Aborted the transaction of ${displayName(transactionalId)}, and fenced its producer.\n`)
}

async function abortHanging(admin: Admin, options: ChoiceOptions): Promise<void> {
  const open = await openTransactions(admin, options)
  const unknown = open.filter(({ transactionalId }) => transactionalId === null)
  if (unknown.length === 0) throw nothingHangs(open)
  const maxTimeoutMs = await maxTransactionTimeoutMs(admin)
  const hanging = unknown.filter(({ lastTimestamp }) => Date.now() - lastTimestamp > maxTimeoutMs)
  if (hanging.length === 0)
    throw new MillraceError('REQUEST_REFUSED', 'The hanging transaction is too recent to abort.', {
      fix: `Wait until its last write is ${durationText(maxTimeoutMs)} old (transaction.max.timeout.ms). Until then its coordinator may still be starting.`,
    })
  const effects = () =>
    hanging.map(
      ({ topic, partition, producerId, firstOffset }) =>
        `Producer ${producerId} will lose its records in ${topic}-${partition}, from offset ${firstOffset} on.`,
    )
  if (!(await confirm(options, { question: 'Abort these transactions?', effects }))) return
  await admin.transactions.abort(hanging)
  for (const { topic, partition, producerId, firstOffset } of hanging)
    if (options.json === true) printJson({ topic, partition, producerId, firstOffset, aborted: true })
    else
      print(
        `Aborted the transaction of producer ${producerId} in topic ${topic} partition ${partition}, from offset ${firstOffset} on.\n`,
      )
}

/** Returns `transaction.max.timeout.ms`. A transaction older than this can no longer be committed. */
async function maxTransactionTimeoutMs(admin: Admin): Promise<number> {
  const { brokers } = await admin.describeCluster()
  const configs = await admin.brokerConfigs(brokers[0]?.id ?? 0)
  return Number(configs.find(({ name }) => name === 'transaction.max.timeout.ms')?.value ?? DEFAULT_TIMEOUT_MS)
}

function nothingHangs(open: readonly PartitionTransaction[]): MillraceError {
  const ids = [...new Set(open.flatMap(({ transactionalId }) => transactionalId ?? []))]
  return new MillraceError('REQUEST_REFUSED', 'No hanging transactions were found.', {
    fix:
      ids.length === 0
        ? 'Nothing blocks read_committed consumers there.'
        : `To abort one that its producer can still complete: millrace transaction abort ${idsInCommand(ids)}`,
  })
}

/** Formats IDs for a command line, adding `--` if an ID starts with a dash and would be parsed as an option. */
function idsInCommand(ids: readonly string[]): string {
  return [...(ids.some((id) => id.startsWith('-')) ? ['--'] : []), ...ids.map(commandText)].join(' ')
}

function checkChoice(ids: readonly string[], { topic = [] }: ChoiceOptions): void {
  if (ids.length === 0 && topic.length === 0)
    throw new UsageError(
      'No transaction was given.',
      'Give transactional ids (millrace transaction list shows them), or --topic NAME.',
    )
  if (ids.length > 0 && topic.length > 0)
    throw new UsageError('--topic cannot be combined with transactional ids.', 'Use one of them.')
}

async function openTransactions(
  admin: Admin,
  { topic: given = [] }: ChoiceOptions,
): Promise<readonly PartitionTransaction[]> {
  const scopes = given.map(topicScope)
  const topics = await admin.describeTopics([...new Set(scopes.map(({ topic }) => topic))])
  const all = new Map(topics.map(({ name, partitions }) => [name, partitions.map(({ partition }) => partition)]))
  return admin.transactions.openIn(
    scopes.flatMap(({ topic, partitions }) =>
      (partitions ?? all.get(topic) ?? []).map((partition) => ({ topic, partition })),
    ),
  )
}

function secondsSince(timestamp: number): number {
  return Math.max(0, Date.now() - timestamp) / 1000
}
