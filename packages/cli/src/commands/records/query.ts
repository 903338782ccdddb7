import { pluralize, countText, parseDuration, MillraceError, sizeText } from '@millrace/base'
import type { Client, StartPosition } from '@millrace/client'
import {
  type DecoderName,
  followQuery,
  QueryLimitError,
  type QueryRow,
  RecordDecoder,
  SubjectCheck,
  namesErrorColumn,
  type ResultColumns,
  type ResultNote,
  UndecodableError,
  type ScanStats,
  withQuery,
  csvRows,
  jsonRows,
  sqlText,
} from '@millrace/query'
import { commandProcess } from '../../command-process.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { note, displayName, writeOut, exactText, terminalWidth } from '../../output.ts'
import { tableLines } from '../../tables.ts'
import { toCliError, namesRegistry, openRegistry, type RegistryOptions } from '../../schemas/registry-access.ts'
import { signalExitCode, onShutdownSignal } from '../../signals.ts'
import { startPosition } from '../../start-position.ts'
import { StatusLine } from '../../status-line.ts'

type RowFormat = 'table' | 'json' | 'csv'

/** Turns the rows of a result into text, batch by batch. */
type RowPrinter = (columns: ResultColumns, rows: readonly QueryRow[]) => string

interface QueryOptions extends ClusterOptions, RegistryOptions {
  readonly since?: string
  readonly from?: string
  readonly to?: string
  readonly partition?: readonly number[]
  readonly limit?: number
  readonly skipUndecodable?: boolean
  readonly maxBytes?: number
  readonly maxTime: string
  readonly follow?: boolean
  readonly csv?: boolean
  readonly keyFormat?: DecoderName
  readonly valueFormat?: DecoderName
  readonly bytesWithLength?: boolean
}

/** Runs a SQL statement and prints its rows. Scan statistics go to standard error. */
export async function query(sql: string, options: QueryOptions): Promise<void> {
  const bounds = {
    sinceMs: options.since === undefined ? undefined : duration('--since', options.since),
    from: options.from === undefined ? undefined : startPosition('--from', options.from),
    to: options.to === undefined ? undefined : startPosition('--to', options.to),
    partitions: options.partition,
    maxRecords: options.limit,
    skipUndecodable: options.skipUndecodable,
    maxBytes: options.maxBytes,
    maxMs: duration('--max-time', options.maxTime),
  }
  const registry = await openRegistry(options)
  // Most clusters have no registry at the default URL, so a query looks up subjects there only if it asks for errors.
  const checksSubjects = namesRegistry(options) || namesErrorColumn(sql)
  const stopController = new AbortController()
  onShutdownSignal((signal) => {
    // An interrupt is the normal way to end --follow. For any other query it is a failure.
    if (options.follow !== true) commandProcess().exitCode = signalExitCode(signal)
    stopController.abort()
  })
  const { signal } = stopController
  const format: RowFormat = options.csv === true ? 'csv' : options.json === true ? 'json' : 'table'
  const run = async (client: Client): Promise<void> => {
    const decode = new RecordDecoder({
      registry,
      subjects: checksSubjects ? new SubjectCheck(client.admin, registry) : null,
      key: options.keyFormat,
      value: options.valueFormat,
      bytesWithLength: options.bytesWithLength,
    })
    if (options.follow === true) return follow(client, sql, { ...bounds, decode, signal, format })
    const print = rowPrinter(format)
    const status = new StatusLine()
    const onProgress = ({ topic, records, bytes }: ScanStats): void =>
      status.show(() => `${displayName(topic)}: ${pluralize(records, 'record')}, ${sizeText(bytes)}`)
    await withQuery(
      client,
      sql,
      { ...bounds, decode, signal, onProgress },
      async ({ rows, seen, notes, ...columns }) => {
        status.clear()
        await writeOut(print(columns, []))
        for await (const some of rows) await writeOut(print(columns, some))
        for (const topic of seen) report(topic)
        for (const resultNote of await notes()) printNote(resultNote, format)
      },
    ).catch((error: unknown) => {
      status.clear()
      throw error
    })
  }
  await withClient(options, run).catch((error: unknown) => {
    if (!signal.aborted) throw withOptions(error)
  })
}

function duration(option: string, text: string): number {
  const ms = parseDuration(text)
  if (ms > 0) return ms
  throw new UsageError(`${option}: "${text}" is not a duration.`, 'Use, for example, 30s, 10m, 2h or 1d.')
}

interface FollowOptions {
  readonly sinceMs?: number | undefined
  readonly from?: StartPosition | undefined
  readonly partitions?: readonly number[] | undefined
  readonly decode: RecordDecoder
  readonly signal: AbortSignal
  readonly format: RowFormat
}

function follow(client: Client, sql: string, { format, ...options }: FollowOptions): Promise<void> {
  const print = rowPrinter(format)
  const onRows = (columns: ResultColumns, rows: readonly QueryRow[]): Promise<void> => writeOut(print(columns, rows))
  const onNote = (resultNote: ResultNote): void =>
    printNote(
      { ...resultNote, message: `${resultNote.message.replace(/\.?$/, '.')} Later ones are not reported.` },
      format,
    )
  return followQuery(client, sql, { ...options, onRows, onNote })
}

/** Prints how many records were scanned, so that the user knows what the result covers. */
function report({ topic, records, ofRecords, bytes, firstMs, lastMs }: ScanStats): void {
  const times = firstMs === null || lastMs === null ? '' : `, from ${utc(firstMs)} to ${utc(lastMs)}`
  note(`Read ${countText(records)} of ${pluralize(ofRecords, 'record')} of ${topic}, ${sizeText(bytes)}${times}.`)
}

/** Prints a note on standard error, so that standard output has only rows, even with --json. */
function printNote(resultNote: ResultNote, format: RowFormat): void {
  note(format === 'json' ? JSON.stringify({ note: resultNote }) : resultNote.message)
}

function utc(ms: number): string {
  return Number.isNaN(new Date(ms).getTime()) ? String(ms) : new Date(ms).toISOString().replace('.000Z', 'Z')
}

const LIMITS = {
  time: 'Read less with --since or --limit, or allow more time, as with --max-time 1h.',
  bytes: 'Read less with --since or --limit, or allow more with --max-bytes 10GB.',
  memory: 'Read less with --since or --limit, or select less in the statement.',
}

/** Rewrites the error's hint in terms of this command's options. */
function withOptions(error: unknown): unknown {
  if (error instanceof QueryLimitError)
    return new MillraceError(error.code, error.message, { cause: error, fix: LIMITS[error.limit] })
  if (error instanceof UndecodableError) {
    const fix = `${UndecodableError.HOW_TO_LIST} To treat them as null, pass --skip-undecodable.`
    return new MillraceError(error.code, error.message, { cause: error, fix })
  }
  return /schema registry/.test((error as Error).message) ? toCliError(error) : error
}

/**
 * Returns a function that formats result rows. For CSV and tables, it includes the column titles only once, before the
 * first rows. An empty result has titles only in CSV.
 */
function rowPrinter(format: RowFormat): RowPrinter {
  if (format === 'json') return jsonRows
  let isFirst = true
  return ({ columns }, rows) => {
    const titles = isFirst ? columns : null
    if (format === 'table' && rows.length === 0) return ''
    isFirst = false
    return format === 'csv' ? csv(titles, rows) : table(columns, rows, titles === null)
  }
}

function csv(titles: readonly string[] | null, rows: readonly QueryRow[]): string {
  const cells = rows.map((row) => row.map((value) => (typeof value === 'string' ? exactText(value) : value)))
  return csvRows(titles?.map((title) => exactText(title)) ?? null, cells)
}

function table(columns: readonly string[], rows: readonly QueryRow[], isContinued: boolean): string {
  const cells = rows.map((row) =>
    row.map((value) => (typeof value === 'number' ? value : displayName(sqlText(value).replaceAll(/[\r\n]+/g, ' ')))),
  )
  const titles = isContinued ? columns.map((name) => ' '.repeat(name.length)) : columns.map((name) => displayName(name))
  const lines = tableLines(titles, cells, terminalWidth())
  return `${(isContinued ? lines.slice(1) : lines).join('\n')}\n`
}
