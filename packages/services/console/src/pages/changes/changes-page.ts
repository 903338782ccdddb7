import { pluralize, html, type Markup, momentText, parseTimeInput } from '@millrace/base'
import { namesIn } from '@millrace/operations'
import { searchField, selectOptions } from '../forms.ts'
import { parseChoice, renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { linkSubject } from '../overview/finding-line.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, dataTable } from '../tables.ts'
import { type ChangeRow, readChanges, type ReadChanges } from './change-reading.ts'
import { changeText, subjectOf, whoText } from './change-text.ts'

/** How many changes a page has before it links to older ones. */
const MAX_CHANGES = 1_000

const KINDS = {
  '': 'everything',
  topic: 'topics',
  group: 'groups',
  acl: 'ACLs',
  user: 'users',
  quota: 'quotas',
  broker: 'brokers',
  schema: 'schemas',
} as const

/** The audit log of the cluster. */
export const changesPage: Page = {
  path: '/changes',
  menuItem: 'changes',
  show: async (request) => {
    const { query, visitor, nowMs, signal } = request
    const { ends: given = '', before = '' } = query
    const beforeMs = before.trim() === '' ? null : parseTimeInput(before, nowMs)
    if (Number.isNaN(beforeMs)) return invalidTime(before, query)
    const ends = /^\d+(?:,\d+)*$/.test(given) ? given.split(',').map(Number) : undefined
    const filter = isFiltered(query) && { matches: buildFilter(query) }
    return buildView(
      await readChanges(visitor.client, { max: MAX_CHANGES, beforeMs, ends, signal, ...filter }),
      request,
    )
  },
}

function invalidTime(typed: string, query: PageRequest['query']): PageView {
  const error = `“${typed}” is not a valid time. Enter 2026-12-23 14:00, 14:00 or 2 days ago; times are UTC.`
  return {
    title: 'Audit log',
    status: 400,
    main: html`<h1>Audit log</h1>
      ${filterForm(query)}
      <p class="note err below" role="alert">${error}</p>`,
    data: { error },
  }
}

function isFiltered({ q = '', user = '', kind = '' }: PageRequest['query']): boolean {
  return `${q}${user}${kind}` !== ''
}

export function buildView(read: ReadChanges | { readonly why: string }, request: PageRequest): PageView {
  if ('why' in read)
    return {
      title: 'Audit log',
      main: html`<h1>The audit log is not available.</h1>
        <p class="gap">${read.why}</p>`,
      data: read,
    }
  const { query } = request
  const found = read.changes
  const shown = found.slice(0, parseRowLimit(query))
  return {
    title: 'Audit log',
    main: html`<h1>${renderHeading(found, request)}</h1>
      ${filterForm(query)} ${found.length > 0 && changesTable(shown, request)}
      ${shown.length < found.length && renderFooter('changes', query, { found: found.length, shown: shown.length })}
      ${earlierPart(read, query)}`,
    data: read,
    // A search may read the whole log.
    ...(isFiltered(query) && { refreshMs: 60_000 }),
  }
}

function renderHeading([newest]: readonly ChangeRow[], { query, nowMs }: PageRequest): string {
  const isPart = isFiltered(query) || (query['before'] ?? '') !== ''
  if (newest === undefined) return isPart ? 'No change matches.' : 'No changes are recorded.'
  return `The latest ${isPart ? 'of these changes' : 'change'} was made ${newest.atMs > nowMs - 86_400_000 ? 'at' : 'on'} ${momentText(newest.atMs, nowMs)} by ${whoText(newest)}.`
}

export function buildFilter(query: PageRequest['query']): (record: ChangeRow) => boolean {
  const kind = parseChoice(KINDS, query['kind'])
  const [isNamed, isWho] = [nameFilter(query['q'] ?? ''), nameFilter(query['user'] ?? '')]
  return (record) => {
    return (
      (kind === '' || record.change.type === kind) &&
      namesIn(record.change).some((candidate) => isNamed({ name: candidate })) &&
      isWho({ name: whoText(record) })
    )
  }
}

function filterForm(query: PageRequest['query']): Markup {
  const { q = '', user = '', before = '' } = query
  const kind = parseChoice(KINDS, query['kind'])
  return html`<form class="bar gap" action="/changes" data-live-form>
    ${searchField('Filter by name', 'Name of a topic, group, user, …', q)}
    <label for="user">by</label>
    <input id="user" name="user" type="search" value="${user}" placeholder="Any user" />
    <label for="kind">of</label>
    <select id="kind" name="kind">
      ${selectOptions(Object.entries(KINDS), kind)}
    </select>
    <label for="before">before</label>
    <input id="before" name="before" size="16" value="${before}" placeholder="now" />
    <noscript><button>Show</button></noscript>
  </form>`
}

/** Renders a table of changes. The overview also uses it for the newest changes. */
export function changesTable(
  changes: readonly ChangeRow[],
  { nowMs }: Pick<PageRequest, 'nowMs'>,
  caption: string | null = null,
): Markup {
  return dataTable(caption === null ? { style: 'gap' } : { caption }, changes, [
    column('Time', ({ atMs }) => momentText(atMs, nowMs), 'nb'),
    column('User', whoText),
    column('Change', ({ change }) => linkSubject(changeText(change), subjectOf(change)), 'words'),
  ])
}

function earlierPart(
  { changes, hasEarlier, earlierEnds, unreadable }: ReadChanges,
  query: PageRequest['query'],
): Markup {
  const last = changes.at(-1)
  // The offsets in `ends` determine where the next page starts. `before` only prefills the form's time field. Add 1 ms,
  // because changes on the next page may have the same timestamp as `last`.
  const before = last === undefined ? '' : new Date(last.atMs + 1).toISOString().replace('T', ' ').replace('Z', '')
  return html`<p class="foot">
    ${pluralize(changes.length, 'change')}
    ${hasEarlier && html`<a href="${buildUrl(['changes'], { ...query, before, ends: earlierEnds?.join(), rows: null })}">Older changes</a>`}
    ${unreadable > 0 && ` ${pluralize(unreadable, 'record')} could not be read.`}
  </p>`
}
