import { countText, html, type Markup, pluralize, progressSource } from '@millrace/base'
import { renderFooter, parseRowLimit } from '../lists.ts'
import { buildUrl, nameLink, type Page, type PageRequest, type PageView } from '../page.ts'
import { connectorsFor } from '../pipeline/connectors.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { countRecords } from '../topic/record-count.ts'

/**
 * Matches typical names of dead letter topics: `orders.dead`, `dlq.billing`, `orders-dlt`, `ordersDLQ`,
 * `deadletter-queue` and `__undeliverable.orders`, but not `deadlines`.
 */
const USUAL_NAME = /(?:^|[._-])(?:dead|dlt)(?:$|[._-])|dlq|dead-?letter|^__undeliverable\./i

interface Row {
  readonly name: string
  readonly connectors: readonly string[]
  /** The record count, estimated from offsets, or null if unknown. */
  readonly records: number | null
}

/**
 * The page that lists dead letter topics. A topic is recognized by its name, or because a connector writes dead letters
 * to it. No records are read.
 */
export const deadLetterTopicsPage: Page = { path: '/dead-letters', menuItem: 'dead-letters', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const { query } = request
  const wanted = query['topic']?.trim() ?? ''
  const rows = await findTopics(request)
  const shown = rows.slice(0, parseRowLimit(query))
  return {
    title: 'Dead letters',
    main: html`<section class="say">
        <h1>${rows.length === 0 ? 'No dead letter topics found' : pluralize(rows.length, 'dead letter topic')}</h1>
        <p>
          Listed are the dead letter queues of connectors and the scheduler, and topics with dead, dlq or dlt in their
          names.
        </p>
        <form class="bar" action="/dead-letters">
          <label for="topic">Open another topic</label>
          <input id="topic" name="topic" required />
          <button>Open</button>
        </form>
      </section>
      ${rows.length > 0 && [table(shown), renderFooter('dead-letters', query, { found: rows.length, shown: shown.length })]}`,
    data: { found: rows.length, topics: shown },
    ...(wanted !== '' && { to: buildUrl(['dead-letters', wanted]) }),
  }
}

/** Returns the dead letter topics, largest first. */
export async function findTopics(request: PageRequest): Promise<readonly Row[]> {
  const writers = Map.groupBy(await connectorsFor(request), ({ connector }) => connector.deadLetters)
  return [...request.snapshot.topics.values()]
    .filter(({ name }) => writers.has(name) || (USUAL_NAME.test(name) && progressSource(name) === null))
    .map((topic) => ({
      name: topic.name,
      connectors: writers.get(topic.name)?.map(({ connector }) => connector.name) ?? [],
      records: countRecords(topic),
    }))
    .toSorted((a, b) => (b.records ?? 0) - (a.records ?? 0) || a.name.localeCompare(b.name))
}

function table(rows: readonly Row[]): Markup {
  const title = html`<abbr title="Includes records that were sent back, and transaction markers">Records</abbr>`
  return dataTable({ style: 'list gap' }, rows, [
    rowHeader('Topic', ({ name }) => nameLink('dead-letters', name)),
    column('Connectors', ({ connectors }) => connectors.join(', '), 'wide'),
    column(title, ({ records }) => (records === null ? 'unknown' : countText(records)), 'r'),
  ])
}
