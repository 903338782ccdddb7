import { pluralize, countText, durationText, html, type Markup, sizeText, formatTimeInput } from '@millrace/base'
import {
  csvRows,
  isNumber,
  jsonRows,
  spreadsheet,
  type QueryResult,
  type QueryRow,
  sqlText,
  type SqlValue,
  type ScanStats,
} from '@millrace/query'
import { renderFooter, parseRowLimit } from '../lists.ts'
import { buildUrl, type PageRequest, type PageView } from '../page.ts'
import { renderNotes } from '../result-notes.ts'
import { dataTable } from '../tables.ts'
import type { QueryJob } from './query-job.ts'

/** Renders a query's rows and scan statistics, or its progress while it runs. */
export function renderResult(job: QueryJob, query: PageRequest['query']): Markup {
  const { result, problem, isRunning } = job
  if (isRunning)
    return html`<p class="gap" role="status">
      ${progressText(job)}
      <a class="link" href="${buildUrl(['query'], { ...query, run: null })}">Leave it</a>
    </p>`
  if (problem !== null || result === null)
    return html`<p class="note err gap" role="alert">${problem?.message ?? null} ${problem?.fix ?? null}</p>`
  const shown = result.rows.slice(0, parseRowLimit(query))
  return html`${renderNotes(result.notes)}
    <div class="gap pic" tabindex="0" role="region" aria-label="Result">${renderTable(result, shown, job)}</div>
    ${result.rows.length > shown.length && renderFooter('query', query, { found: result.rows.length, shown: shown.length })}
    ${result.rows.length > 0 && downloads(job, query)}`
}

function progressText({ isWaiting, startedMs, readBytes }: QueryJob): string {
  const time = durationText(Date.now() - startedMs)
  return isWaiting
    ? `Waiting for ${time}, because other queries use the memory of this console.`
    : `Running for ${time}, ${sizeText(readBytes)} read.`
}

function renderTable(
  { columns, formats, rows, isCut, seen }: QueryResult,
  shown: readonly QueryRow[],
  job: QueryJob,
): Markup {
  const isNumeric = columns.map((_, at) =>
    rows.every((row) => row[at] === null || isNumber(row[at] ?? null, formats[at])),
  )
  const count = isCut ? `The first ${pluralize(rows.length, 'row')}` : pluralize(rows.length, 'row')
  const note = `${seenText(seen)}, in ${durationText(job.tookMs ?? 0)}`
  return dataTable(
    { caption: count, note },
    shown,
    columns.map((name, at) => ({
      header: html`<th class="${isNumeric[at] === true ? 'r' : ''}">${name}</th>`,
      cell: (row) => renderCell(row[at] ?? null, isNumeric[at] === true),
    })),
  )
}

/** Describes which records a query scanned, because its result covers only those records. */
function seenText(seen: readonly ScanStats[]): string {
  if (seen.length === 0) return 'without a topic'
  return seen
    .map(({ topic, records, ofRecords, bytes, firstMs, lastMs }) => {
      const times =
        firstMs === null || lastMs === null ? '' : `, from ${formatTimeInput(firstMs)} to ${formatTimeInput(lastMs)}`
      return `from ${countText(records)} of ${pluralize(ofRecords, 'record')} of ${topic}, ${sizeText(bytes)}${times}`
    })
    .join('; ')
}

/** Cells are truncated to this length, so that each row fits on one line. */
const MAX_CHARACTERS = 100
const MAX_HINT = 1_000

function renderCell(value: SqlValue, isNumeric: boolean): Markup {
  const kind = isNumeric ? 'r' : 'nb'
  if (value === null) return html`<td class="${kind} soft">null</td>`
  const text = sqlText(value)
  if (text.length <= MAX_CHARACTERS) return html`<td class="${kind}">${text}</td>`
  return html`<td class="${kind}" title="${text.slice(0, MAX_HINT)}">${text.slice(0, MAX_CHARACTERS)}…</td>`
}

function downloads({ sql, settings }: QueryJob, { run }: PageRequest['query']): Markup {
  return html`<p class="bar foot">
    <a class="b" download href="${buildUrl(['query', 'rows'], { run, as: 'xlsx' })}">Download spreadsheet</a>
    <a class="b" download href="${buildUrl(['query', 'rows'], { run, as: 'csv' })}">Download CSV</a>
    <a class="b" download href="${buildUrl(['query', 'rows'], { run, as: 'json' })}">Download JSON</a>
    <button type="button" data-copy-address="${buildUrl(['query'], { sql, ...settings })}">Copy URL</button>
    <span>Users who open the URL see the query, and run it with their own permissions.</span>
  </p>`
}

const XLSX = 'application/vnd.openxmlformats-officedocument.spreadsheetml.sheet'

/** All rows of a result as a file. If the result was cut, the file's name says so. */
export async function fileOf(
  sql: string,
  result: QueryResult,
  as: string | undefined,
): Promise<NonNullable<PageView['file']>> {
  const { columns, rows, seen, isCut } = result
  const name = isCut ? `only-first-${rows.length}-rows` : 'rows'
  if (as === 'xlsx')
    return {
      type: XLSX,
      name: `${name}.xlsx`,
      content: await spreadsheet(result, [sql, `Computed ${seenText(seen)}.`]),
    }
  if (as === 'json') {
    const objects = jsonRows(result, rows).trimEnd().replaceAll('\n', ',\n')
    return { type: 'application/json; charset=utf-8', name: `${name}.json`, content: `[\n${objects}\n]\n` }
  }
  return { type: 'text/csv; charset=utf-8', name: `${name}.csv`, content: csvRows(columns, rows) }
}
