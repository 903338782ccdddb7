import { pluralize, countText, durationText, html, type Markup } from '@millrace/base'
import { type GroupState, UNKNOWN_GROUPS } from '@millrace/diagnostics'
import { spark } from '../../charts/spark.ts'
import { searchField, selectOptions, showChoices, sortOptions } from '../forms.ts'
import { noneText } from '../grants.ts'
import { byName, byNumber, nameFilter, parseChoice, parseRowLimit, renderFooter } from '../lists.ts'
import { nameLink, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { knowsAllGroups } from './unknown-groups.ts'

/**
 * The time lag at which a group counts as behind. Consumers commit only every few seconds, so a small lag is normal.
 */
const BEHIND_MS = 10_000

const SHOWN = {
  '': { name: 'All', has: () => true },
  behind: { name: 'Lagging', has: ({ behindMs }: GroupState) => (behindMs ?? 0) >= BEHIND_MS },
  empty: { name: 'Empty', has: ({ state }: GroupState) => state === 'Empty' || state === 'Dead' },
} as const

const KINDS = {
  '': 'all types',
  consumer: 'consumer',
  classic: 'classic',
  share: 'share',
  streams: 'streams',
  connect: 'connect',
  work: 'other protocols',
} as const

const SORTED = {
  '': { name: 'time lag', compare: byNumber<GroupState>(({ behindMs }) => behindMs) },
  unread: { name: 'offset lag', compare: byNumber<GroupState>(({ unread }) => unread) },
  name: { name: 'name', compare: byName },
} as const

/** Lists the groups of all types, highest lag first. */
export const groupsPage: Page = { path: '/groups', menuItem: 'groups', show: async (request) => view(request) }

function view(request: PageRequest): PageView {
  const { snapshot, query } = request
  const all = [...snapshot.groups.values()]
  const given: Given = {
    q: query['q'] ?? '',
    show: parseChoice(SHOWN, query['show']),
    kind: parseChoice(KINDS, query['type']),
    sort: parseChoice(SORTED, query['sort']),
  }
  const found = all
    .filter(SHOWN[given.show].has)
    .filter((group) => given.kind === '' || kindOf(group) === given.kind)
    .filter(nameFilter(given.q))
    .toSorted(SORTED[given.sort].compare)
  const rows = found.slice(0, parseRowLimit(query))
  return {
    title: 'Consumer groups',
    main: html`<h1>${renderHeading(all, request)}</h1>
      ${filterForm(all, given)} ${renderTable(rows, request)}
      ${renderFooter('groups', query, { found: found.length, shown: rows.length })}`,
    data: { total: all.length, found: found.length, groups: rows },
  }
}

/**
 * Returns the group type to display: the application type (Connect or Streams) if known, otherwise the group protocol.
 */
export function kindOf({ type, protocolType }: Pick<GroupState, 'type' | 'protocolType'>): keyof typeof KINDS {
  if (protocolType === 'connect' || protocolType === 'streams') return protocolType
  return protocolType === 'consumer' || protocolType === '' || type !== 'classic' ? type : 'work'
}

function renderHeading(all: readonly GroupState[], request: PageRequest): string {
  const behind = all.filter(SHOWN.behind.has).length
  if (behind === 0 && !knowsAllGroups(request.snapshot)) return UNKNOWN_GROUPS
  if (all.length === 0) return noneText(request, 'consumer groups')
  if (behind > 0)
    return `${countText(behind)} of ${pluralize(all.length, 'group')} ${behind === 1 ? 'is' : 'are'} behind.`
  const failing = all.filter(({ retries }) => retries?.isOutage === true).length
  if (failing > 0) return `${pluralize(failing, 'group has', 'groups have')} failed records waiting for a retry.`
  return all.length === 1 ? 'The only group is not behind.' : `None of ${countText(all.length)} groups is behind.`
}

interface Given {
  readonly q: string
  readonly show: keyof typeof SHOWN
  readonly kind: keyof typeof KINDS
  readonly sort: keyof typeof SORTED
}

function filterForm(all: readonly GroupState[], { q, show, kind, sort }: Given): Markup {
  const present = new Set<string>(all.map(kindOf))
  const kinds = Object.entries(KINDS).filter(([value]) => value === '' || value === kind || present.has(value))

  return html`<form class="bar gap" action="/groups" data-live-form>
    ${searchField('Filter groups by name', 'Name, such as billing or shop-*', q)} ${showChoices(SHOWN, all, show)}
    <label for="type" class="sr">Type</label
    ><select id="type" name="type" class="wide">
      ${selectOptions(kinds, kind)}
    </select>
    <label for="sort" class="wide">Sort by</label
    ><select id="sort" name="sort" class="wide">
      ${sortOptions(SORTED, sort)}
    </select>
  </form>`
}

function renderTable(groups: readonly GroupState[], { history, snapshot }: PageRequest): Markup {
  if (snapshot.groups.size === 0)
    return html`<p class="none">
      A group appears here when its first consumer joins, or when its offsets are set, for example: millrace group
      reset-offsets billing --topic orders --to-earliest
    </p>`
  if (groups.length === 0)
    return html`<p class="none">No group matches. The filter matches any part of the name; * is a wildcard.</p>`
  const hasRetries = groups.some(({ retries }) => retries !== undefined)
  const isBad = ({ risk }: GroupState): boolean => risk?.severity === 'problem'
  return dataTable({ style: 'list long gap' }, groups, [
    rowHeader('Group', ({ name }) => nameLink('groups', name)),
    column(
      'Time lag',
      ({ behindMs }) => behindMs !== null && durationText(behindMs),
      'r',
      (group) => isBad(group) && 'err',
    ),
    column('Offset lag', ({ unread }) => unread !== null && countText(unread), 'r wide'),
    hasRetries &&
      column(
        'Waiting retries',
        ({ retries }) => retries !== undefined && countText(retries.waiting),
        'r',
        ({ retries }) => retries?.isOutage === true && 'warn',
      ),
    column('1 hour', (group) => spark(history.timeLag(group.name), isBad(group) ? 'e' : ''), 'wide'),
    column('Cause', ({ because }) => because),
    column('State', ({ state }) => stateText(state)),
    column('Members', ({ members }) => members, 'r wide'),
    column('Type', (group) => KINDS[kindOf(group)], 'wide soft'),
  ])
}

/** Kafka's name of a state as words: `PreparingRebalance` becomes `preparing rebalance`. */
export function stateText(state: string): string {
  return state.replaceAll(/(?<=[a-z])(?=[A-Z])/g, ' ').toLowerCase()
}
