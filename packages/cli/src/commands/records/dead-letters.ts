import { MillraceError, namedCommand, optionText, pluralize } from '@millrace/base'
import type {
  Client,
  DeadLetter,
  DeadLetterCause,
  DeadLetterFilter,
  DeadLetterList,
  DeadLetterProgress,
  SendBackResult,
} from '@millrace/client'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { partlyDone, UsageError } from '../../failure.ts'
import { note, print, printJson, displayName, writeOut } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { boundaryOffsets, requireTopic } from '../../boundary-offsets.ts'
import { contentRows, type Decoded, detailLines, openDecoder, timeText } from '../../record-details.ts'
import { jsonLine } from '../../record-text.ts'
import type { DecodeOptions } from '../../schemas/consumed-records.ts'
import { onShutdownSignal } from '../../signals.ts'
import { parsePastTime } from '../../times.ts'

interface FilterOptions extends ClusterOptions, Omit<DeadLetterFilter, 'since' | 'until'> {
  readonly since?: string
  readonly until?: string
}

interface ShowOptions extends FilterOptions, DecodeOptions {
  readonly limit: number
}

interface SendOptions extends FilterOptions {
  readonly origin: string
  readonly dryRun?: boolean
  readonly allGroups?: boolean
  readonly overwrite?: boolean
  readonly rate?: number
}

export async function listDeadLetters(topic: string, options: FilterOptions): Promise<void> {
  const filter = { ...buildFilter(options), onProgress: progressLines() }
  await withClient(options, async (client) => {
    await checkExclusions(client, topic, options)
    const list = await client.deadLetters.list(topic, filter)
    if (options.json === true) printJson(list)
    else if (list.total > 0) printCauses(list)
    if (list.total === 0) await reportNoMatch(client, topic, options)
  })
}

/** Validates the `--except` positions. A typo would otherwise include the record that the user meant to exclude. */
async function checkExclusions({ admin }: Client, topic: string, { except = [] }: FilterOptions): Promise<void> {
  for (const { partition, offset } of except) {
    const [end] = await boundaryOffsets(admin, [{ topic, partition }], 'latest')
    if (offset >= (end?.offset ?? 0))
      throw new UsageError(
        `--except: ${topic} has no record ${partition}:${offset}.`,
        `Use a position that ${namedCommand('dead-letters show', topic)} prints.`,
      )
  }
}

/**
 * Reports that no dead letters matched. An empty topic or time range is not an error. An unknown value for `--cause`,
 * `--at` or `--origin` is an error.
 */
async function reportNoMatch(client: Client, topic: string, options: FilterOptions): Promise<void> {
  const { cause, at, origin, since, until } = options
  if (origin !== undefined) await requireTopic(client, origin)
  if (at !== undefined || (cause !== undefined && (since ?? until) === undefined)) {
    const wanted = at === undefined ? `with the cause "${displayName(cause ?? '')}"` : `at ${at.partition}:${at.offset}`
    throw new MillraceError('REQUEST_REFUSED', `No dead letters were found ${wanted}.`, {
      fix: `List them: ${namedCommand('dead-letters list', topic)}`,
    })
  }
  if (options.json !== true) note('No dead letters were found.')
}

function printCauses({ topic, causes, total, waiting, ...list }: DeadLetterList): void {
  printTable(
    ['CAUSE', 'RECORDS', 'WAITING', 'ORIGIN', 'FAILED-IN', 'LAST', 'ERROR'],
    causes.map((cause) => [
      cause.id,
      cause.total,
      cause.waiting,
      oneLine(cause.origin),
      oneLine(cause.failedIn),
      timeText(cause.lastTimestamp),
      oneLine(errorText(cause)),
    ]),
  )
  const others = formatCounts([
    [list.sent, 'sent back'],
    [list.noOrigin, 'without an origin'],
    [list.noPayload, 'without a payload'],
  ])
  note(`${pluralize(total, 'dead letter')}: ${[pluralize(waiting, 'waiting', 'waiting'), ...others].join(', ')}.`)
  if (list.ungrouped > 0)
    note(`The table omits further causes with ${pluralize(list.ungrouped, 'dead letter')}. Use a filter to see them.`)
  if (list.sentUnknown !== null)
    note(`Dead letters that were sent back count as waiting: ${displayName(list.sentUnknown)}`)
  const next = causes.find((cause) => cause.waiting > 0)
  if (next !== undefined)
    note(
      `Next: ${namedCommand('dead-letters send-back', topic, optionText('origin', oneLine(next.origin)), `--cause ${next.id} --dry-run`)}`,
    )
}

export async function showDeadLetters(topic: string, options: ShowOptions): Promise<void> {
  const filter = { ...buildFilter(options), onProgress: progressLines() }
  const decode = await openDecoder(options)
  await withClient(options, async (client) => {
    await checkExclusions(client, topic, options)
    let count = 0
    for await (const letter of client.deadLetters.read(topic, filter)) {
      if (count === options.limit && count > 0) return note('There are more dead letters. --limit 0 prints all.')
      // Decode as a record of the original topic, because the schemas are registered under that topic's subjects.
      const decoded = await decode({ ...letter, topic: letter.origin ?? letter.topic })
      if (options.json === true) await writeOut(letterJson(letter, decoded))
      else await writeOut(`${count === 0 ? '' : '\n'}${letterText(letter, decoded)}`)
      count++
    }
    if (count === 0) await reportNoMatch(client, topic, options)
  })
}

function letterJson({ key, value, headers, ...facts }: DeadLetter, decoded: Decoded): string {
  return jsonLine(facts, { ...facts, key, value, headers, decoded })
}

const STATES = {
  waiting: 'waiting',
  sent: 'sent back',
  'no-origin': 'cannot be sent back: its headers name no topic, or an internal one',
  'no-payload': 'cannot be sent back: its writer did not copy the record',
}

function letterText(letter: DeadLetter, decoded: Decoded): string {
  const { origin, originPartition, originOffset, writer, timesSentBack } = letter
  return detailLines([
    ['Dead letter', `${letter.partition}:${letter.offset} (${STATES[letter.state]})`],
    ['Time', timeText(letter.timestamp)],
    [
      'Origin',
      origin === null ? null : `${origin}, partition ${originPartition ?? '-'}, offset ${originOffset ?? '-'}`,
    ],
    ['Failed in', writer === null ? null : `${letter.failedIn ?? '-'} (${writer})`],
    ['Attempts', letter.attempts],
    ['Sent back', timesSentBack === 0 ? null : `${pluralize(timesSentBack, 'time')} before`],
    ['Cause', letter.cause],
    ['Error', errorText(letter)],
    ...contentRows(letter, decoded),
    ...((letter.stack || null)?.split('\n').map((line, at) => [at === 0 ? 'Stack' : '', line] as const) ?? []),
  ])
}

export async function sendDeadLettersBack(topic: string, options: SendOptions): Promise<void> {
  const { origin, dryRun, allGroups, overwrite, rate } = options
  const stopping = new AbortController()
  const report = progressLines()
  let sent = 0
  const onProgress = (progress: DeadLetterProgress): void => {
    sent = progress.sent
    report(progress)
  }
  const sendOptions = {
    ...buildFilter(options),
    origin,
    dryRun,
    allGroups,
    overwrite,
    rate,
    onProgress,
    signal: stopping.signal,
  }
  // On a signal, end the open transaction. Otherwise it would block the original topic's consumers until it times out.
  onShutdownSignal(() => stopping.abort())
  const result = await withClient(options, async (client) => {
    await checkExclusions(client, topic, options)
    const outcome = await client.deadLetters.sendBack(topic, sendOptions)
    const counts = [outcome.sent, ...Object.values(outcome.skipped)]
    if (outcome.rejected === null && counts.every((count) => count === 0)) await reportNoMatch(client, topic, options)
    return outcome
  }).catch((thrown: unknown) => {
    const error = stopping.signal.aborted ? interruptedError() : thrown
    throw sent === 0 || dryRun === true ? error : partlyDone(`Sent at least ${pluralize(sent, 'record')} back.`, error)
  })
  if (options.json === true) printJson(result)
  else printResult(result, options)
  if (result.rejected === null) return
  const { partition, offset, message, fix } = result.rejected
  const problem = `${dryRun === true ? 'Would stop' : 'Stopped'} at dead letter ${partition}:${offset}: ${displayName(message)}`
  throw new MillraceError('REQUEST_REFUSED', problem, {
    fix: `${fix} To exclude it, add --except ${partition}:${offset}.`,
  })
}

function interruptedError(): MillraceError {
  return new MillraceError('REQUEST_REFUSED', 'The command was interrupted.', {
    fix: 'Run it again to continue. It skips the records that were sent.',
  })
}

function printResult(result: SendBackResult, { allGroups = false, overwrite = false }: SendOptions): void {
  const { dryRun, sent, origin, skipped, groups, uncheckedGroups, compacted, needsAllGroups } = result
  print(`${dryRun ? 'Would send' : 'Sent'} ${pluralize(sent, 'record')} back to ${origin}.\n`)
  const left = formatCounts([
    [skipped.alreadySent, 'already sent back'],
    [skipped.superseded, 'with a newer value of their key (--overwrite sends them)'],
    [skipped.otherOrigin, 'from other topics'],
    [skipped.noOrigin, 'without an origin'],
    [skipped.noPayload, 'without a payload'],
  ])
  if (left.length > 0) print(`Skipped: ${left.join(', ')}.\n`)
  if (sent === 0) return
  const unchecked = uncheckedGroups === 0 ? '' : ` (${pluralize(uncheckedGroups, 'group')} could not be checked)`
  print(
    `Groups that receive the records: ${groups.map(displayName).join(', ') || 'none that you may describe'}${unchecked}.\n`,
  )
  if (needsAllGroups && !allGroups) print('To send the records to all of these groups, add --all-groups.\n')
  if (compacted === true && overwrite)
    print(`Topic ${origin} is compacted: each record replaces any newer value of its key.\n`)
}

function buildFilter({ cause, origin, at, except, since, until }: FilterOptions): DeadLetterFilter {
  // Reject empty filters, so that an unset shell variable does not select everything.
  for (const [name, text] of Object.entries({ cause, origin }))
    if (text === '') throw new UsageError(`--${name} is empty`, 'Use a value that millrace dead-letters list shows.')
  return {
    cause,
    origin,
    at,
    except,
    since: parseTimeOption('--since', since),
    until: parseTimeOption('--until', until),
  }
}

function parseTimeOption(option: string, text: string | undefined): number | undefined {
  if (text === undefined) return undefined
  const time = parsePastTime(text)
  if (Number.isNaN(time))
    throw new UsageError(
      `${option}: "${text}" is not a time`,
      'Use a time such as 2026-01-31T12:00:00Z, or a duration such as 2h.',
    )
  return Math.max(0, time)
}

const PROGRESS_MS = 5_000

/** Returns a callback that prints progress on standard error every few seconds. */
function progressLines(): (progress: DeadLetterProgress) => void {
  let shownAt = performance.now()
  return ({ read, total, sent }) => {
    if (performance.now() - shownAt < PROGRESS_MS) return
    shownAt = performance.now()
    note(
      `Read ${Math.floor((100 * read) / Math.max(1, total))}% of the topic${sent === 0 ? '' : `, ${pluralize(sent, 'record')} so far`}.`,
    )
  }
}

function formatCounts(counts: readonly (readonly [number, string])[]): string[] {
  return counts.filter(([count]) => count > 0).map(([count, what]) => pluralize(count, what, what))
}

function errorText({ error, message }: Pick<DeadLetterCause, 'error' | 'message'>): string | null {
  return [error, message].filter((part) => part !== null).join(': ') || null
}

function oneLine(text: string | null): string {
  return text?.replaceAll(/\s+/g, ' ') ?? '-'
}
