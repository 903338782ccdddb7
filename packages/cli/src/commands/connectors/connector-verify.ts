import { createInterface } from 'node:readline'
import type { Readable } from 'node:stream'
import { MillraceError, namedCommand, pluralize } from '@millrace/base'
import type { Differences, TableReport, VerifyLine, VerifyProgress, VerifyReport } from '@millrace/connect'
import { streamFromWorker } from '@millrace/operations'
import { commandProcess } from '../../command-process.ts'
import { report as reportError, UsageError } from '../../failure.ts'
import { print, printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { workerAccess, type WorkerOptions } from './connector.ts'

export interface VerifyOptions extends WorkerOptions {
  readonly repair?: boolean
  readonly timeout?: string
}

/** Exit code 1 always means that keys differ, so a comparison that could not finish exits with 3. */
const EXIT_CODES = { equal: 0, different: 1, incomplete: 3 } as const
/** How long the worker may stay silent. It normally sends a line every second. */
const IDLE_TIMEOUT_MS = 90_000
const PROGRESS_MS = 5_000
const NAMED_UNVERIFIED = 5

/** Compares a connector's topics with its tables, and prints the keys that differ. */
export async function verifyConnector(name: string, options: VerifyOptions): Promise<void> {
  const { timeout } = options
  if (timeout !== undefined && !(Number(timeout) > 0))
    throw new UsageError(`--timeout: "${timeout}" is not a number of seconds`, 'Use, for example, --timeout 300.')
  try {
    const report = await runVerification(name, options)
    if (options.json === true) printJson(report)
    else printReport(report, options)
    commandProcess().exitCode = EXIT_CODES[report.result]
  } catch (error) {
    if (error instanceof UsageError) throw error
    reportError(error)
    commandProcess().exitCode = EXIT_CODES.incomplete
  }
}

async function runVerification(name: string, options: VerifyOptions): Promise<VerifyReport> {
  const { repair = false, timeout } = options
  const query = new URLSearchParams({ repair: String(repair), ...(timeout !== undefined && { timeout }) })
  const idleTimeout = new AbortController()
  const timer = setTimeout(() => idleTimeout.abort(), IDLE_TIMEOUT_MS)
  const printProgress = progressPrinter()
  try {
    const path = `/connectors/${encodeURIComponent(name)}/verify?${query.toString()}`
    const { body } = await streamFromWorker(workerAccess(options), { method: 'POST', path }, idleTimeout.signal)
    for await (const line of readLines(body)) {
      timer.refresh()
      if ('report' in line) return line.report
      if ('error' in line) throw new MillraceError('REQUEST_REFUSED', `Verification failed: ${displayName(line.error)}`)
      printProgress(line.progress)
    }
  } finally {
    clearTimeout(timer)
  }
  throw new MillraceError('UNREACHABLE', 'The worker stopped responding before the verification was complete.', {
    fix: 'Check the worker log, and run the command again.',
  })
}

/** Yields the lines of the response until the connection closes. */
async function* readLines(body: Readable): AsyncGenerator<VerifyLine> {
  try {
    for await (const text of createInterface({ input: body })) yield JSON.parse(text) as VerifyLine
  } catch {
    // Ignore the error. The caller will notice that the final report is missing.
  }
}

function progressPrinter(): (progress: VerifyProgress) => void {
  let lastMs = Number.NEGATIVE_INFINITY
  return ({ step, records, rows }) => {
    if (performance.now() < lastMs + PROGRESS_MS) return
    lastMs = performance.now()
    printError(`${displayName(step)} (${pluralize(records, 'record')} and ${pluralize(rows, 'row')} read)\n`)
  }
}

function printReport(report: VerifyReport, { repair }: VerifyOptions): void {
  const { connector, kind, result, tables, advice } = report
  const rows = tables.map(({ table, rows: count, differences: { missing, surplus, changed }, unverified }) => {
    const isWhole = unverified.some((entry) => entry.count === undefined)
    const open = unverified.reduce((sum, entry) => sum + (entry.count ?? 0), 0)
    return [table, ...[count, missing, surplus, changed].map(String), isWhole ? 'all' : String(open)]
  })
  if (rows.length > 0) printTable(['TABLE', 'ROWS', 'MISSING', 'SURPLUS', 'CHANGED', 'NOT VERIFIED'], rows)
  for (const table of tables) {
    const lines = formatDetails(table, kind === 'source' ? 'topic' : 'table')
    if (lines.length > 0)
      print(`\n${displayName(table.table)}\n${lines.map((line) => `  ${displayName(line)}\n`).join('')}`)
  }
  print(`\n${SUMMARIES[result]}\n`)
  for (const line of advice) print(`${displayName(line)}\n`)
  if (result === 'different' && kind === 'source' && repair !== true)
    print(`To repair the topics: ${namedCommand('connector verify', connector, '--repair')}\n`)
}

const SUMMARIES = {
  equal: 'Topics and tables are equal.',
  different: 'Topics and tables differ.',
  incomplete: 'No difference was found, but not everything could be verified.',
} as const

function formatDetails(
  { differences, beforeRepair, unverified, newColumns }: TableReport,
  copy: string,
): readonly string[] {
  const open = unverified.map(({ reason, count, keys = [] }) => {
    if (count === undefined) return `not verified: ${reason}`
    const some = `${keys.slice(0, NAMED_UNVERIFIED).join(' ')}${count > NAMED_UNVERIFIED ? ' …' : ''}`
    return `${pluralize(count, 'key')} not verified: ${reason}: ${some}`
  })
  const left = Object.entries(newColumns).map(
    ([name, count]) => `${name} was skipped in ${pluralize(count, 'row')} whose last record does not have the column`,
  )
  const before =
    beforeRepair === undefined ? [] : keyLines(beforeRepair, copy).map((line) => `before the repair: ${line}`)
  return [...before, ...keyLines(differences, copy), ...open, ...left]
}

function keyLines({ missing, surplus, changed, keys }: Differences, copy: string): readonly string[] {
  const words = { missing: `missing in the ${copy}`, surplus: `surplus in the ${copy}`, changed: 'changed' }
  const lines = keys
    .map(
      ({ kind, key, columns }) => `${words[kind]}: ${key}${columns === undefined ? '' : ` in ${columns.join(', ')}`}`,
    )
    .toSorted(new Intl.Collator('en', { numeric: true }).compare)
  const more = missing + surplus + changed - keys.length
  return more > 0 ? [...lines, `and ${pluralize(more, 'further key')}`] : lines
}
