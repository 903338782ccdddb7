import {
  countText,
  durationText,
  isRetryTopic,
  listText,
  MillraceError,
  namedCommand,
  parseDuration,
  pluralize,
} from '@millrace/base'
import { type Client, type ConsumedRecord, findAuthorizationError } from '@millrace/client'
import {
  isOverdue,
  release,
  releaseAll,
  scheduledTargets,
  type ScheduleEntry,
  ScheduleReader,
  type ScheduleSummary,
  type UnreadPart,
} from '@millrace/scheduler'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { displayName, note, print, printJson, printResult, writeOut } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { contentRows, type Decoded, detailLines, openDecoder, partText, timeText } from '../../record-details.ts'
import { jsonLine } from '../../record-text.ts'
import type { DecodeOptions } from '../../schemas/consumed-records.ts'

interface ReadOptions extends ClusterOptions {
  readonly timeout: string
}

interface ListOptions extends ReadOptions, DecodeOptions {
  readonly limit: number
}

interface ReleaseOptions extends ReadOptions, ConfirmOptions {
  readonly all?: boolean
}

const PROGRESS_MS = 5_000
const MAX_CELL_CHARACTERS = 60
/** Limits the size of a table, because `printTable` holds all rows in memory. */
const TABLE_ROWS = 10_000

/** Prints a summary of each topic's scheduled records. */
export async function listSchedules(options: ReadOptions): Promise<void> {
  const summaries: ScheduleSummary[] = []
  await withClient(options, async (client) => {
    for (const topic of scheduledTargets(await client.admin.listTopics())) {
      using reader = await unlessDenied(read(client, topic, options))
      if (reader === null) note(`Topic ${topic} is omitted, because this user may not read its scheduled records.`)
      else summaries.push(reader.summary(Date.now()))
    }
  })
  if (options.json === true) return summaries.forEach(printJson)
  if (summaries.length === 0) return note('No scheduled records were found.')
  printTable(
    ['TOPIC', 'WAITING', 'OVERDUE', 'FIRST-DUE', 'LAST-DUE'],
    summaries.map((summary) => [
      summary.topic,
      summary.waiting,
      summary.overdue,
      timeText(summary.firstDueMs ?? -1),
      timeText(summary.lastDueMs ?? -1),
    ]),
  )
}

/** Prints the first pending scheduled records of a topic. */
export async function listScheduled(topic: string, options: ListOptions): Promise<void> {
  const decode = await openDecoder(options)
  const limit = options.limit === 0 ? Infinity : options.limit
  await withClient(options, async (client) => {
    using reader = (await hasSchedule(client, topic)) ? await read(client, topic, options) : null
    const { waiting = 0, overdue = 0 } = reader?.summary(Date.now()) ?? {}
    const rows: string[][] = []
    const flush = (): void => printTable(['ID', 'DUE', 'WHEN', 'KEY', 'VALUE'], rows.splice(0))
    for await (const entry of reader?.entries(limit) ?? []) {
      const decoded = await decode(toRecord(entry))
      if (options.json === true) await writeOut(entryJson(entry, decoded))
      else if (rows.push(entryRow(entry, decoded)) === TABLE_ROWS) flush()
    }
    if (rows.length > 0) flush()
    if (options.json !== true)
      note(`${pluralize(waiting, 'record is', 'records are')} waiting${overdue > 0 ? `, ${overdue} overdue` : ''}.`)
    if (waiting > limit) note('There are more records. --limit 0 lists all.')
  })
}

export async function showScheduled(topic: string, id: string, options: ReadOptions & DecodeOptions): Promise<void> {
  const decode = await openDecoder(options)
  await withClient(options, async (client) => {
    using reader = await readWith(client, { topic, ids: [id] }, options)
    const entry = await reader.entry(id)
    if (entry === null) throw notWaitingError(topic, [id])
    const decoded = await decode(toRecord(entry))
    await writeOut(options.json === true ? entryJson(entry, decoded) : entryText(entry, decoded))
  })
}

/**
 * Cancels scheduled records. First checks that every ID belongs to a pending record, and cancels nothing if that check
 * fails. The check is skipped if the user is not allowed to read the schedule topic.
 */
export async function cancelScheduled(
  topic: string,
  given: readonly string[],
  options: ReadOptions & ConfirmOptions,
): Promise<void> {
  const ids = [...new Set(given)]
  await withClient(options, async (client) => {
    const reader = await unlessDenied(readWith(client, { topic, ids }, options))
    reader?.close()
    const effects = () =>
      ids.map((id) => {
        const dueMs = reader?.dueMs(id) ?? null
        return `Record ${id}${dueMs === null ? '' : ` (due ${timeText(dueMs)})`} will not be delivered to ${topic}.`
      })
    if (!(await confirm(options, { question: `Cancel ${pluralize(ids.length, 'record')}?`, effects }))) return
    const producer = client.producer()
    await Promise.all(ids.map((scheduleId) => producer.cancel({ topic, scheduleId })))
    if (reader === null) note(`The IDs were not checked, because this user may not read the schedule of ${topic}.`)
    for (const scheduleId of ids) {
      const dueMs = reader?.dueMs(scheduleId) ?? null
      const outcome = dueMs === null ? 'unchecked' : dueMs > Date.now() ? 'cancelled' : 'already-due'
      const remark = outcome === 'already-due' ? ' It was already due, and may have been delivered.' : ''
      printResult(options, { topic, scheduleId, outcome }, `Cancelled ${displayName(scheduleId)}.${remark}`)
    }
  })
}

/** Releases scheduled records for immediate delivery. If any ID is not pending, nothing is released. */
export async function releaseScheduled(
  topic: string,
  given: readonly string[],
  options: ReleaseOptions,
): Promise<void> {
  const ids = [...new Set(given)]
  if ((options.all === true) !== (ids.length === 0))
    throw new UsageError(
      'Specify either the IDs of records or --all.',
      `List the IDs: ${namedCommand('scheduled list', topic)}`,
    )
  if (options.all === true) return withClient(options, (client) => releaseSchedule(client, topic, options))
  await withClient(options, async (client) => {
    using reader = await readWith(client, { topic, ids }, options)
    if (!(await confirmRelease(topic, ids.length, { ...options, yes: true }))) return
    const gone: string[] = []
    for await (const { scheduleId, outcome } of release(client, reader, ids)) {
      const name = displayName(scheduleId)
      if (outcome === 'not-waiting') gone.push(scheduleId)
      if (options.json === true) printJson({ topic, scheduleId, outcome })
      else if (outcome !== 'not-waiting')
        print(outcome === 'released' ? `Released ${name}.\n` : `${name} is already due.\n`)
    }
    if (gone.length > 0) throw notWaitingError(topic, gone)
  })
}

async function releaseSchedule(client: Client, topic: string, options: ReleaseOptions): Promise<void> {
  using reader = (await hasSchedule(client, topic)) ? await readWith(client, { topic, ids: [] }, options) : null
  const waiting = reader?.log.index.size ?? 0
  if (!(await confirmRelease(topic, waiting, options))) return
  let [released, shownAt] = [0, performance.now()]
  for await (released of reader === null ? [] : releaseAll(client, reader)) {
    if (performance.now() - shownAt < PROGRESS_MS) continue
    shownAt = performance.now()
    note(`Released ${countText(released)} of ${pluralize(waiting, 'record')}.`)
  }
  printResult(options, { topic, released }, `Released ${pluralize(released, 'record')}.`)
}

function confirmRelease(topic: string, count: number, options: ConfirmOptions): Promise<boolean> {
  const records = pluralize(count, 'record')
  const cost = isRetryTopic(topic) ? ' Each uses up one attempt, so fix the cause of the failures first.' : ''
  const effects = count === 0 ? [] : [`${records} will be delivered to ${topic} now.${cost}`]
  return confirm(options, { question: `Release ${records}?`, effects: () => effects })
}

/**
 * Whether the topic has a schedule topic. Rejects if the topic itself is unknown. We list all topics to find out,
 * because requesting the schedule topic by name would auto-create it.
 */
async function hasSchedule({ admin }: Client, topic: string): Promise<boolean> {
  const topics = await admin.listTopics()
  if (scheduledTargets(topics).includes(topic)) return true
  if (topics.some(({ name }) => name === topic)) return false
  throw new MillraceError('REQUEST_REFUSED', `There is no topic ${displayName(topic)}, or this user may not see it.`, {
    fix: 'List the topics with scheduled records: millrace scheduled list',
  })
}

/** Reads a topic's schedule, printing its progress and anything that was skipped. */
async function read(client: Client, topic: string, { timeout }: ReadOptions): Promise<ScheduleReader> {
  const timeoutMs = parseDuration(timeout)
  if (!(timeoutMs > 0))
    throw new UsageError(`--timeout: "${timeout}" is not a duration.`, 'Use one such as 30s or 10m.')
  let shownAt = performance.now()
  const reader = await ScheduleReader.open(client, topic, {
    timeoutMs,
    onProgress: (progress) => {
      if (performance.now() - shownAt < PROGRESS_MS) return
      shownAt = performance.now()
      note(`Read ${Math.floor((100 * progress.read) / Math.max(1, progress.total))}% of the schedule of ${topic}.`)
    },
  })
  if (reader.unread !== null) note(unreadText(topic, reader.unread))
  return reader
}

function unreadText(topic: string, { offsets, reason }: UnreadPart): string {
  const why =
    reason === 'open-transaction' ? 'a transaction is open (millrace transaction list)' : '--timeout has expired'
  return `The schedule of ${topic} was read without its last ${pluralize(offsets, 'offset')}, because ${why}. Records may be missing, or no longer waiting.`
}

/** Reads a topic's schedule, and throws unless all of these IDs are pending. */
async function readWith(
  client: Client,
  { topic, ids }: { readonly topic: string; readonly ids: readonly string[] },
  options: ReadOptions,
): Promise<ScheduleReader> {
  if (!(await hasSchedule(client, topic))) throw notWaitingError(topic, ids)
  const reader = await read(client, topic, options)
  const missing = ids.filter((id) => reader.dueMs(id) === null)
  const isLate = reader.unread?.reason === 'timeout'
  if (missing.length === 0 && !isLate) return reader
  reader.close()
  if (!isLate) throw notWaitingError(topic, missing)
  throw new MillraceError('TIMED_OUT', `The schedule of ${topic} was not read in time.`, { fix: 'Raise --timeout.' })
}

function unlessDenied(reading: Promise<ScheduleReader>): Promise<ScheduleReader | null> {
  return reading.catch((error: unknown) => {
    if (findAuthorizationError(error) === null) throw error
    return null
  })
}

function notWaitingError(topic: string, ids: readonly string[]): MillraceError {
  const names = listText(ids.map((id) => `"${displayName(id)}"`))
  return new MillraceError('REQUEST_REFUSED', `No record is waiting for ${topic} with the ID ${names}.`, {
    fix: `It may have been delivered or cancelled. List the waiting records: ${namedCommand('scheduled list', topic)}`,
  })
}

/** Converts a schedule entry to a record for the decoder, which uses only the topic and the content. */
function toRecord({ topic, key, value, headers, scheduledMs }: ScheduleEntry): ConsumedRecord {
  return { topic, partition: 0, offset: 0, timestamp: scheduledMs, key, value, headers }
}

function entryJson(entry: ScheduleEntry, decoded: Decoded): string {
  const { key: _key, value: _value, headers: _headers, ...facts } = entry
  return jsonLine(facts, { ...toRecord(entry), decoded })
}

function entryRow({ scheduleId, dueMs, key, value }: ScheduleEntry, decoded: Decoded): string[] {
  const parts = [partText(key, decoded.key), partText(value, decoded.value)]
  const cells = parts.map((text) =>
    text.length > MAX_CELL_CHARACTERS ? `${text.slice(0, MAX_CELL_CHARACTERS)}…` : text,
  )
  return [scheduleId, timeText(dueMs), whenText(dueMs), ...cells]
}

function entryText(entry: ScheduleEntry, decoded: Decoded): string {
  const { scheduleId, topic, dueMs, scheduledMs, partition, timestamp, problem } = entry
  return detailLines([
    ['ID', scheduleId],
    ['Topic', topic],
    ['Due', `${timeText(dueMs)} (${whenText(dueMs)})`],
    ['Scheduled', timeText(scheduledMs)],
    ['Partition', partition],
    ['Timestamp', timestamp === null ? null : timeText(timestamp)],
    ['Invalid', problem],
    ...contentRows(entry, decoded),
  ])
}

function whenText(dueMs: number): string {
  const nowMs = Date.now()
  if (isOverdue(dueMs, nowMs)) return `overdue by ${durationText(nowMs - dueMs)}`
  return dueMs > nowMs ? `in ${durationText(dueMs - nowMs)}` : 'now'
}
