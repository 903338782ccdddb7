import { pluralize, countText, html, type Markup, momentText, parseDateTime } from '@millrace/base'
import { searchField, selectOptions } from '../forms.ts'
import { parseChoice, renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { linkSubject } from '../overview/finding-line.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, dataTable } from '../tables.ts'
import { type ChangeRow, readChanges, type ReadChanges } from './change-reading.ts'
import { changeText, subjectOf, whoText } from './change-text.ts'

/** How many of the newest changes are searched at once. */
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
    const before = parseDateTime(request.query['before'] ?? '')
    const beforeMs = Number.isNaN(before) ? null : before
    const { ends: given = '' } = request.query
    const ends = /^\d+(?:,\d+)*$/.test(given) ? given.split(',').map(Number) : undefined
    const read = await readChanges(request.visitor.client, { max: MAX_CHANGES, beforeMs, ends, signal: request.signal })
    return buildView(read, request)
  },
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
  const found = read.changes.filter(buildFilter(query))
  const shown = found.slice(0, parseRowLimit(query))
  return {
    title: 'Audit log',
    main: html`<h1>${renderHeading(read, found, request)}</h1>
      ${filterForm(query)}
      ${found.length === 0 ? html`<p class="none">No change matches.</p>` : changesTable(shown, request)}
      ${shown.length < found.length && renderFooter('changes', query, { found: found.length, shown: shown.length })}
      ${earlierPart(read, found, query)}`,
    data: { ...read, changes: found },
  }
}

function renderHeading({ changes }: ReadChanges, found: readonly ChangeRow[], { nowMs }: PageRequest): string {
  const [newest] = found
  if (changes.length === 0 || newest === undefined) return 'No changes are recorded.'
  return `The latest change was made ${newest.atMs > nowMs - 86_400_000 ? 'at' : 'on'} ${momentText(newest.atMs, nowMs)} by ${whoText(newest)}.`
}

function buildFilter(query: PageRequest['query']): (record: ChangeRow) => boolean {
  const kind = parseChoice(KINDS, query['kind'])
  const [isNamed, isWho] = [nameFilter(query['q'] ?? ''), nameFilter(query['user'] ?? '')]
  return (record) => {
    const { name, type, partitions = [] } = record.change
    const names = [name, ...partitions.flatMap(({ topic }) => topic ?? [])]
    return (
      (kind === '' || type === kind) &&
      names.some((candidate) => isNamed({ name: candidate })) &&
      isWho({ name: whoText(record) })
    )
  }
}

function filterForm(query: PageRequest['query']): Markup {
  const { q = '', user = '', before = '' } = query
  const kind = parseChoice(KINDS, query['kind'])
  return html`<form class="bar gap" action="/changes" data-live-form>
    ${searchField('Filter by name', 'Name of a topic, group, …', q)}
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
  found: readonly ChangeRow[],
  query: PageRequest['query'],
): Markup {
  const last = changes.at(-1)
  // The offsets in `ends` determine where the next page starts. `before` only prefills the form's time field. Add 1 ms,
  // because changes on the next page may have the same timestamp as `last`.
  const before = last === undefined ? '' : new Date(last.atMs + 1).toISOString().replace('T', ' ').replace('Z', '')
  return html`<p class="foot">
    ${countText(found.length)} of ${pluralize(changes.length, 'change')}
    ${hasEarlier && html`<a href="${buildUrl(['changes'], { ...query, before, ends: earlierEnds?.join(), rows: null })}">Older changes</a>`}
    ${unreadable > 0 && ` ${pluralize(unreadable, 'record')} could not be read.`}
  </p>`
}
