import { BUDGETS, countText, pluralize, html, type Markup, momentText, sizeText } from '@millrace/base'
import { estimateQuery, jsonValue, RecordDecoder } from '@millrace/query'
import { randomUUID } from 'node:crypto'
import { isFailure } from '../failures.ts'
import { VisitorJobs } from '../jobs/visitor-jobs.ts'
import {
  buildUrl,
  type Change,
  type ChangeResult,
  type ChangeRequest,
  type Page,
  type PageRequest,
  type PageView,
  PageError,
} from '../page.ts'
import { column, dataTable } from '../tables.ts'
import { fieldsPane } from './fields-pane.ts'
import { QueryJob } from './query-job.ts'
import { fileOf, renderResult } from './query-result.ts'
import { boundsOf, parseSettings, type QuerySettings, settingFields } from './query-settings.ts'
import { QuerySlots } from './query-slots.ts'
import { markingOptions } from '../schemas/user-schemas.ts'

const MAX_CHARACTERS = 5_000
/**
 * The maximum length of the encoded statement, which must fit in a URL. Percent-encoding can make a character nine
 * times as long.
 */
const MAX_URL_LENGTH = 10_000
const RUNNING_MS = 500

const queries = new VisitorJobs<QueryJob>({
  maxPerVisitor: 10,
  get maxKept() {
    return BUDGETS.keptResults
  },
  maxRunning: 4,
  stoppedAfterMs: 15_000,
  keptMs: 600_000,
})

/**
 * Limits how many query estimates run concurrently. An estimate's process is small and short-lived, so estimates use a
 * separate queue instead of waiting behind queries.
 */
const estimating = new QuerySlots()

/**
 * The page for SQL queries over topics. Opening a query's URL only shows the statement and its estimated cost. The
 * query does not run until the user submits the form.
 */
export const queryPage: Page = { path: '/query', menuItem: 'query', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const { query, visitor } = request
  const { sql = '', run = '' } = query
  const job = queries.touch(visitor, run)
  const [estimate, fields] = await Promise.all([
    job === null && sql !== '' ? estimateText(request, sql) : null,
    fieldsPane(request, findTopic(request, sql)),
  ])
  return {
    title: 'Query',
    facts: 'Read-only',
    main: html`<h1>Query topics with SQL</h1>
      <div class="with thin gap">
        <div>
          ${queryForm(sql, parseSettings(query))} ${estimate}
          ${job === null ? run !== '' && html`<p class="gap">This result has expired. Run the statement again.</p>` : renderResult(job, query)}
          ${earlierQueries(request, job)}
        </div>
        ${fields}
      </div>`,
    data: {
      sql,
      isRunning: job?.isRunning ?? false,
      problem: job?.problem ?? null,
      columns: job?.result?.columns ?? [],
      notes: job?.result?.notes ?? [],
    },
    refreshMs: job?.isRunning === true ? RUNNING_MS : Infinity,
  }
}

function queryForm(sql: string, settings: QuerySettings): Markup {
  return html`<form method="post" action="/query" data-changes-nothing>
    <label class="sr" for="sql">SQL statement</label>
    <textarea
      id="sql"
      name="sql"
      class="mono"
      rows="7"
      maxlength="${MAX_CHARACTERS}"
      spellcheck="false"
      required
      placeholder="select value->>'status' as status, count(*) from orders group by 1"
    >
${sql}</textarea>
    <div class="bar below">
      <button class="go">Run <kbd>Ctrl Enter</kbd></button>
      <button formmethod="get">Estimate</button>
      ${settingFields(settings)}
    </div>
  </form>`
}

/** Returns the topic whose fields are shown: the selected topic, or else the first one that the statement names. */
function findTopic({ query, snapshot }: PageRequest, sql: string): string | null {
  const named = /\b(?:from|join)\s+(?:"([^"]+)"|(\w+))/i.exec(sql)
  const topic = query['fields'] ?? named?.[1] ?? named?.[2]
  return topic !== undefined && snapshot.topics.has(topic) ? topic : null
}

async function estimateText(request: PageRequest, sql: string): Promise<Markup> {
  try {
    const { visitor, signal } = request
    const estimates = await estimating.run(signal, () =>
      estimateQuery(visitor.client, sql, {
        signal,
        ...boundsOf(parseSettings(request.query)),
        bytesOf: (topic) => bytesOf(request, topic),
        maxMemoryBytes: BUDGETS.queryMemoryBytes,
      }),
    )
    if (estimates.length === 0) return html`<p class="soft below">Reads no topic.</p>`
    const parts = estimates.map(({ topic, records, ofRecords, bytes }) => {
      const size = bytes === null ? '' : `, ${sizeText(bytes)}`
      return `${records === ofRecords ? 'all' : `${countText(records)} of the`} ${pluralize(ofRecords, 'record')} of ${topic}${size}`
    })
    return html`<p class="below">Will read ${parts.join(' and ')}.</p>`
  } catch (error) {
    if (!isFailure(error)) throw error
    return html`<p class="note err below" role="alert">${error.message} ${error.fix}</p>`
  }
}

/** Returns the size of a topic, counting one replica per partition. */
function bytesOf({ snapshot }: PageRequest, topic: string): number | null {
  const partitions = snapshot.topics.get(topic)?.partitions
  return partitions === undefined || partitions.some(({ bytes }) => bytes === null)
    ? null
    : partitions.reduce((sum, { bytes, remote }) => sum + (remote?.logBytes ?? bytes ?? 0), 0)
}

const MAX_EARLIER = 10

function earlierQueries({ visitor, nowMs }: PageRequest, shown: QueryJob | null): Markup | null {
  const earlier = queries.allOf(visitor).filter(([, job]) => job !== shown)
  if (earlier.length === 0) return null
  return dataTable({ style: 'gap', caption: 'Query history' }, earlier.slice(0, MAX_EARLIER), [
    column('Time', ([, { startedMs }]) => momentText(startedMs, nowMs), 'when'),
    column('Query', ([run, { sql, settings, problem }]) => [
      html`<a href="${buildUrl(['query'], { sql, ...settings, run })}"><code>${sql}</code></a>`,
      problem !== null && html` <br /><span class="err is">${problem.message}</span>`,
    ]),
    column('Read', ([, { readBytes }]) => sizeText(readBytes), 'r'),
  ])
}

/** Starts a query. Only the user who started it can see the result. */
export const startQuery: Change = { path: '/query', changesNothing: true, make: start }

async function start(request: ChangeRequest): Promise<ChangeResult> {
  const { form, visitor } = request
  const sql = (form['sql'] ?? '').replaceAll('\r\n', '\n').trim()
  const settings = parseSettings(form)
  if (sql === '')
    throw new PageError(400, 'There is no statement.', 'Write one, such as: select * from orders limit 10')
  if (sql.length > MAX_CHARACTERS)
    throw new PageError(400, `The statement has more than ${MAX_CHARACTERS} characters.`, 'Use millrace query for it.')
  const run = randomUUID()
  const to = buildUrl(['query'], { sql, ...settings, run })
  if (to.length > MAX_URL_LENGTH)
    throw new PageError(400, 'The statement is too long for the URL of its result.', 'Use millrace query for it.')
  if (!queries.canStart(visitor))
    throw new PageError(
      503,
      'Too many queries are running in this console.',
      'Go back, and try again when one of them has finished.',
    )
  const job = new QueryJob({
    client: visitor.client,
    sql,
    decode: new RecordDecoder(markingOptions(request)),
    settings,
    bytesOf: (topic) => bytesOf(request, topic),
  })
  queries.add(visitor, run, job)
  return { message: null, to }
}

/** Downloads all rows of a query result as a file. */
export const queryRowsPage: Page = { path: '/query/rows', menuItem: 'query', show: download }

async function download({ query, visitor }: PageRequest): Promise<PageView> {
  const { result = null, sql = '' } = queries.touch(visitor, query['run'] ?? '') ?? {}
  if (result === null) throw new PageError(404, 'This result has expired.', 'Run the statement again.')
  return {
    title: 'Rows',
    main: html``,
    data: result.rows.map((row) => row.map(jsonValue)),
    file: await fileOf(sql, result, query['as']),
  }
}
