import { countText, durationText, html, type Markup, NODE_USER, speedText } from '@millrace/base'
import type { ClientQuotas } from '@millrace/client'
import { needsCluster } from '../brokers/brokers-page.ts'
import { isKnown, type ReadResult, tryRead } from '../read-result.ts'
import { parseChoice, renderFooter, nameFilter, parseRowLimit } from '../lists.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../page.ts'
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
    <label class="sr" for="q">Filter by client or user</label>
    <input class="grow" id="q" name="q" type="search" value="${q}" placeholder="Client or user" />
    <label for="sort">Sort by</label>
    <select id="sort" name="sort">
      ${Object.entries(SORTED).map(
        ([value, { name }]) => html`<option value="${value}" ${value === sort && html`selected`}>${name}</option>`,
      )}
    </select>
  </form>`
}

function clientsTable({ spanMs, silent }: Traffic, found: readonly ClientTraffic[], { query }: PageRequest): Markup {
  const shown = found.slice(0, parseRowLimit(query))
  const span = spanMs === 0 ? 'since the nodes started; rates follow in a few seconds' : `last ${durationText(spanMs)}`
  return html`<table class="list gap">
      <caption>
        Clients
        <small>${span}</small>
      </caption>
      <thead>
        <tr>
          <th>Client</th>
          <th class="wide">User</th>
          <th class="r">Produced</th>
          <th class="r">Consumed</th>
          <th class="r wide">Requests</th>
          <th class="r wide">Latency</th>
          <th class="r">Throttled</th>
        </tr>
      </thead>
      <tbody>
        ${shown.map((client) => clientRow(client, spanMs))}
      </tbody>
    </table>
    ${renderFooter('clients', query, { found: found.length, shown: shown.length })}
    ${silent.map(({ node, why }) => html`<p class="foot warn">Node ${node} is missing: ${why}</p>`)}`
}

function clientRow(client: ClientTraffic, spanMs: number): Markup {
  const { user, clientId, written, read, requests, throttledSeconds, timed } = client
  const rate = (count: number, text: (value: number) => string): string =>
    spanMs === 0 ? '' : text((1_000 * count) / spanMs)
  const quota = buildUrl(['clients'], { change: 'quota', ...typedEntity({ user, clientId }) })
  const canHaveQuota = user !== NODE_USER && (user !== '' || clientId !== '')
  return html`<tr>
    <th scope="row">${canHaveQuota ? html`<a href="${quota}">${clientName(client)}</a>` : clientName(client)}</th>
    <td class="wide">${user}</td>
    <td class="r">${rate(written, speedText)}</td>
    <td class="r">${rate(read, speedText)}</td>
    <td class="r wide">
      ${rate(requests, (value) => `${value < 10 ? value.toFixed(1) : countText(Math.round(value))}/s`)}
    </td>
    <td class="r wide">${timed > 0 && `${latencyMs(client).toPrecision(2)} ms`}</td>
    <td class="r">
      ${throttledSeconds >= 1 ? html`<span class="warn is">${durationText(1_000 * throttledSeconds)}</span>` : '0 s'}
    </td>
  </tr>`
}

function latencyMs({ busySeconds, timed }: ClientTraffic): number {
  return timed === 0 ? 0 : (1_000 * busySeconds) / timed
}

function quotasTable(quotas: ReadResult<ClientQuotas>, { query }: PageRequest): Markup {
  if (!isKnown(quotas))
    return html`<section class="gap">
      <h2>Quotas</h2>
      <p class="foot">${quotas.why}</p>
    </section>`
  const add = html`<p class="bar foot"><a class="b" href="/clients?change=quota">Set a quota…</a></p>`
  const shown = quotas.slice(0, parseRowLimit(query))
  if (shown.length === 0)
    return html`<section class="gap">
      <h2>Quotas</h2>
      <p class="foot">No quotas are set.</p>
      ${add}
    </section>`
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
