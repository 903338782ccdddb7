import { countText, durationText, html, type Markup, type MarkupPart, NODE_USER, speedText } from '@millrace/base'
import type { ClientQuotas } from '@millrace/client'
import { needsCluster } from '../brokers/brokers-page.ts'
import { searchField, sortOptions } from '../forms.ts'
import { isKnown, type ReadResult, tryRead } from '../read-result.ts'
import { parseChoice, renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
import { column, type Column, dataTable, emptySection, rowHeader } from '../tables.ts'
import { quotaPanel, typedEntity } from './quota-panel.ts'
import { entityText, quotaText } from './quotas.ts'
import { type ClientTraffic, type Traffic, readTraffic } from './traffic.ts'

const FIRST_RATES_MS = 2_500
const NO_TRAFFIC = 'The Kafka protocol does not report it. Millrace nodes do, at their HTTP endpoint (http.listener).'

const SORTED = {
  '': { name: 'bytes', of: ({ written, read }: ClientTraffic) => written + read },
  requests: { name: 'requests', of: ({ requests }: ClientTraffic) => requests },
  latency: { name: 'latency', of: (client: ClientTraffic) => latencyMs(client) },
  slowed: { name: 'throttle time', of: ({ throttledSeconds }: ClientTraffic) => throttledSeconds },
} as const

/** The traffic of clients and users, and their quotas. */
export const clientsPage: Page = {
  path: '/clients',
  menuItem: 'clients',
  show: async (request) => {
    await needsCluster(request)
    const { cluster, snapshot, visitor } = request
    const running = snapshot.brokers.filter(({ isRunning }) => isRunning).map(({ id }) => id)
    const [traffic, quotas] = await Promise.all([
      readTraffic(cluster, running),
      tryRead(visitor.client.admin.quotas.list()),
    ])
    return buildView({ traffic, quotas }, request)
  },
}

export interface ClientsState {
  /** The client traffic, or null if the nodes do not report it. */
  readonly traffic: Traffic | null
  /** The quotas, which require one more permission than the rest of the page. */
  readonly quotas: ReadResult<ClientQuotas>
}

export function buildView({ traffic, quotas }: ClientsState, request: PageRequest): PageView {
  const { query } = request
  const sort = parseChoice(SORTED, query['sort'])
  const fits = nameFilter(query['q'] ?? '')
  const found = (traffic?.clients ?? [])
    .filter(({ clientId, user }) => fits({ name: clientId }) || fits({ name: user }))
    .toSorted((a, b) => SORTED[sort].of(b) - SORTED[sort].of(a) || (a.clientId < b.clientId ? -1 : 1))
  const isChanging = query['change'] === 'quota' && isKnown(quotas)
  return {
    title: 'Clients',
    main: html`<h1>${renderHeading(traffic)}</h1>
      ${isChanging && html`<div class="gap">${quotaPanel(quotas, request)}</div>`}
      ${!isChanging && traffic !== null && filterForm(query['q'] ?? '', sort)}
      ${traffic === null ? html`<p>${NO_TRAFFIC}</p>` : clientsTable(traffic, found, request)}
      ${quotasTable(quotas, request)}`,
    data: { traffic: traffic === null ? null : { ...traffic, clients: found.slice(0, parseRowLimit(query)) }, quotas },
    ...(traffic?.spanMs === 0 ? { refreshMs: FIRST_RATES_MS } : {}),
  }
}

function renderHeading(traffic: Traffic | null): string {
  if (traffic === null) return 'This cluster does not report client metrics.'
  if (traffic.silent.length > 0 && traffic.clients.every((client) => SORTED[''].of(client) === 0))
    return 'Some nodes do not report client metrics.'
  if (traffic.spanMs === 0 && traffic.clients.length === 0) return 'Collecting client metrics.'
  const [first] = traffic.clients.toSorted((a, b) => b.throttledSeconds - a.throttledSeconds)
  if (traffic.spanMs > 0 && first !== undefined && first.throttledSeconds >= 1)
    return `${clientName(first)} was throttled for ${durationText(1_000 * first.throttledSeconds)}.`
  const [busiest] = traffic.clients.toSorted((a, b) => SORTED[''].of(b) - SORTED[''].of(a))
  if (busiest === undefined || SORTED[''].of(busiest) === 0) return 'No client is producing or consuming.'
  return `${clientName(busiest)} has the highest throughput.`
}

/** Returns a client's display name. Nodes aggregate low-traffic clients into an entry without a name. */
export function clientName({ clientId, user }: ClientTraffic): string {
  return clientId !== '' ? clientId : user !== '' ? `A client of ${user}` : 'Other clients'
}

function filterForm(q: string, sort: keyof typeof SORTED): Markup {
  return html`<form class="bar gap" action="/clients" data-live-form>
    ${searchField('Filter by client or user', 'Client or user', q)}
    <label for="sort">Sort by</label>
    <select id="sort" name="sort">
      ${sortOptions(SORTED, sort)}
    </select>
  </form>`
}

function clientsTable({ spanMs, silent }: Traffic, found: readonly ClientTraffic[], { query }: PageRequest): Markup {
  const shown = found.slice(0, parseRowLimit(query))
  const span = spanMs === 0 ? 'since the nodes started; rates follow in a few seconds' : `last ${durationText(spanMs)}`
  const table = dataTable({ style: 'list gap', caption: 'Clients', note: span }, shown, [
    rowHeader('Client', quotaLink),
    ...trafficColumns(spanMs),
    column('Requests', ({ requests }) => spanMs > 0 && requestRate((1_000 * requests) / spanMs), 'r wide'),
    column('Latency', (client) => client.timed > 0 && `${Number(latencyMs(client).toPrecision(2))} ms`, 'r wide'),
    column('Throttled', renderThrottled, 'r'),
  ])
  return html`${table} ${renderFooter('clients', query, { found: found.length, shown: shown.length })}
  ${silent.map(({ node, why }) => html`<p class="foot warn">Node ${node} is missing: ${why}</p>`)}`
}

/** Returns the columns with a client's user and throughput. */
export function trafficColumns(spanMs: number): readonly Column<ClientTraffic>[] {
  const rate = (bytes: number): MarkupPart => spanMs > 0 && speedText((1_000 * bytes) / spanMs)
  return [
    column('User', ({ user }) => user, 'wide'),
    column('Produced', ({ written }) => rate(written), 'r'),
    column('Consumed', ({ read }) => rate(read), 'r'),
  ]
}

export function renderThrottled({ throttledSeconds }: ClientTraffic): MarkupPart {
  return throttledSeconds >= 1 ? html`<span class="warn is">${durationText(1_000 * throttledSeconds)}</span>` : '0 s'
}

function requestRate(perSecond: number): string {
  return `${perSecond < 10 ? perSecond.toFixed(1) : countText(Math.round(perSecond))}/s`
}

function quotaLink(client: ClientTraffic): MarkupPart {
  const { user, clientId } = client
  const quota = buildUrl(['clients'], { change: 'quota', ...typedEntity({ user, clientId }) })
  const canHaveQuota = user !== NODE_USER && (user !== '' || clientId !== '')
  return canHaveQuota ? html`<a href="${quota}">${clientName(client)}</a>` : clientName(client)
}

function latencyMs({ busySeconds, timed }: ClientTraffic): number {
  return timed === 0 ? 0 : (1_000 * busySeconds) / timed
}

function quotasTable(quotas: ReadResult<ClientQuotas>, { query }: PageRequest): Markup {
  if (!isKnown(quotas)) return html`<section class="gap">${emptySection('Quotas', quotas.why)}</section>`
  const add = html`<p class="bar foot"><a class="b" href="/clients?change=quota">Set a quota…</a></p>`
  const shown = quotas.slice(0, parseRowLimit(query))
  if (shown.length === 0)
    return html`<section class="gap">${emptySection('Quotas', 'No quotas are set.')} ${add}</section>`
  return html`<section class="gap">
    <table>
      <caption>
        Quotas
        <small
          >${shown.length < quotas.length ? `${countText(shown.length)} of ${countText(quotas.length)}` : ''}</small
        >
      </caption>
      <tbody>
        ${shown.map(({ entity, quotas: limits }) => {
          const address = buildUrl(['clients'], { change: 'quota', ...typedEntity(entity) })
          return html`<tr>
            <th scope="row">${entityText(entity)}</th>
            <td>${quotaText(limits)}</td>
            <td class="r">${entity.ip === undefined && html`<a class="do" href="${address}">Edit…</a>`}</td>
          </tr>`
        })}
      </tbody>
    </table>
    ${add}
  </section>`
}
