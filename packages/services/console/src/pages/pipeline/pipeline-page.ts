import { countText, durationText, html, listText, type Markup, type MarkupPart, pluralize } from '@millrace/base'
import type { ClusterSnapshot, Gap } from '@millrace/diagnostics'
import { groupGrantText, noneText } from '../grants.ts'
import { renderFooter, parseRowLimit } from '../lists.ts'
import type { Page, PageRequest, PageView } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { actionPanel } from './connector-actions.ts'
import { connectorPane } from './connector-pane.ts'
import { type Chosen, findChosen, connectorsFor, knowsAllConnectors, UNKNOWN_CONNECTORS } from './connectors.ts'
import { MAX_BOXES, type Part, selectSubgraph, renderPicture } from './picture.ts'
import type { Program } from './program.ts'
import { programsFor } from './programs.ts'

const REFRESH_MS = 5_000

/** Shows which programs read and write which topics, from sources to sinks, and which of them have failed. */
export const pipelinePage: Page = { path: '/pipeline', menuItem: 'pipeline', show: (request) => view(request, null) }

/** The pipeline page, with a connector in the side pane. */
export const connectorPage: Page = {
  path: '/pipeline/:connector',
  menuItem: 'pipeline',
  show: async (request) => view(request, findChosen(request, await connectorsFor(request))),
}

/** The pipeline page, with a task and its full error in the side pane. */
export const taskPage: Page = { ...connectorPage, path: '/pipeline/:connector/:task' }

async function view(request: PageRequest, chosen: Chosen | null): Promise<PageView> {
  const { snapshot, query, programs: watches } = request
  const { programs, gaps: denied } = await programsFor(request)
  const main = programs.filter(({ kind }) => kind !== 'readers')
  const rows = main.slice(0, parseRowLimit(query))
  const part = selectSubgraph(programs)
  const seesAll = await request.visitor.seesCluster()
  const gaps = [...(seesAll ? watches.connect.gaps : [hiddenGroups(request)]), ...denied]
  const isWhole = knowsAllConnectors(request, seesAll)
  const isHidden = !seesAll && isWhole && main.length === 0
  const heading = isHidden ? noneText(request, 'connectors or streams applications') : headline(programs, isWhole)
  const content = html`${part.programs.length > 0 && renderPicture(part.programs, snapshot)} ${leftOut(part, programs)}
  ${renderTable(rows, { snapshot, chosen })}
  ${main.length > rows.length && renderFooter('pipeline', query, { found: main.length, shown: rows.length })}
  ${gaps.map(({ what, why }) => html`<p class="note foot">${what} are unknown. ${why}</p>`)}`
  const panel = chosen === null ? null : actionPanel(chosen, request)
  return {
    title: chosen === null ? 'Pipeline' : `${chosen.connector.name} · Pipeline`,
    ...(chosen !== null && { path: html`<a href="/pipeline">Pipeline</a> / ${chosen.connector.name}` }),
    refreshMs: REFRESH_MS,
    main: html`<section class="say"><h1>${heading}</h1></section>
      ${panel !== null && html`<div class="gap">${panel}</div>`}
      ${
        chosen === null
          ? html`<div class="gap">${content}</div>`
          : html`<div class="with thin gap">
              <div>${content}</div>
              ${connectorPane(chosen, request)}
            </div>`
      }`,
    data: { programs: rows, connector: chosen?.connector ?? null, gaps },
  }
}

/**
 * Returns a note that some groups may be hidden from the user. The note is shown even if no group is hidden, so that it
 * does not reveal whether hidden groups exist.
 */
function hiddenGroups(request: PageRequest): Gap {
  return {
    what: 'Connectors and applications in groups that you may not describe',
    why: groupGrantText(request),
  }
}

/**
 * Summarizes what has failed, and whether everything else works. `isWhole` is false if some workers could not be
 * reached.
 */
export function headline(all: readonly Program[], isWhole = true): string {
  const programs = all.filter(({ kind }) => kind !== 'readers')
  const failed = programs.filter(({ tone }) => tone === 'err')
  const [first] = failed
  if (first === undefined && !isWhole) return UNKNOWN_CONNECTORS
  if (programs.length === 0) return 'There are no connectors or streams applications.'
  if (first === undefined) {
    const resting = programs.filter(({ tone }) => tone === 'warn').length
    const total = formatTotals(programs)
    return resting === 0
      ? `Healthy: ${total}.`
      : `Nothing has failed: ${total}. ${countText(resting)} ${resting === 1 ? 'is' : 'are'} not fully running.`
  }
  if (failed.length > 1)
    return `${countText(failed.length)} of ${countText(programs.length)} have failed: ${formatList(failed)}.`
  const late =
    first.behindMs !== null && first.behindMs >= 10_000 && !first.tasks.includes('behind')
      ? ` is ${durationText(first.behindMs)} behind`
      : ''
  return `${first.name}${late}: ${first.tasks}.${!isWhole || all.some((other) => other !== first && other.tone === 'err') ? '' : ' Nothing else has failed.'}`
}

/** Formats the totals, such as `5 connectors, 2 streams applications`. */
function formatTotals(programs: readonly Program[]): string {
  const applications = programs.filter(({ kind }) => kind === 'application').length
  const connectors = programs.length - applications
  return [
    ...(connectors > 0 ? [pluralize(connectors, 'connector')] : []),
    ...(applications > 0 ? [pluralize(applications, 'streams application')] : []),
  ].join(', ')
}

function formatList(programs: readonly Program[]): string {
  const names = programs.slice(0, 3).map(({ name }) => name)
  const rest = programs.length - names.length
  return listText(rest > 0 ? [...names, `${countText(rest)} more`] : names)
}

const LEFT = {
  readers: 'Plain consumer groups are omitted.',
  healthy: 'Only paths to failures are shown.',
  most: 'The most severe are shown.',
} as const

function leftOut({ left, programs }: Part, all: readonly Program[]): Markup {
  return html`<p class="foot">
    ${left !== null && `The graph has at most ${MAX_BOXES} boxes: ${countText(programs.length)} of ${countText(all.length)} applications and connectors. ${LEFT[left]}`}
    The cluster does not report producers. They and the outputs of consumer groups are shown where ACLs for single
    topics allow them, and you may view these ACLs.
  </p>`
}

function renderTable(
  programs: readonly Program[],
  { snapshot, chosen }: { readonly snapshot: ClusterSnapshot; readonly chosen: Chosen | null },
): Markup {
  if (programs.length === 0)
    return html`<p class="none">
      They appear here automatically: <code>millrace connect</code> starts a worker for connectors, and
      <code>@millrace/streams</code> runs applications. Kafka Connect workers are also discovered if the console can
      reach them.
    </p>`
  const caption = 'Connectors and streams applications'
  const rowStyle = ({ name, kind }: Program) => name === chosen?.connector.name && kind !== 'application' && 'on'
  return dataTable({ style: 'list gap', caption, note: 'worst first', rowStyle }, programs, [
    rowHeader('Name', ({ name, address }) => html`<a href="${address}">${name}</a>`),
    column('From', ({ kind, about, reads }) => (kind === 'source' ? about : topicsText(reads)), 'wide'),
    column('To', ({ kind, about, writes }) => (kind === 'sink' ? about : topicsText(writes)), 'wide'),
    column('Tasks', renderTasks, 'nb'),
    column('Records', ({ kind, reads, writes }) => formatRate(kind === 'source' ? writes : reads, snapshot), 'r'),
    column(
      'Time lag',
      ({ behindMs }) => behindMs !== null && durationText(behindMs),
      'r',
      ({ tone }) => tone === 'err' && 'err',
    ),
  ])
}

function renderTasks({ tone, tasks }: Program): MarkupPart {
  return tone === '' ? tasks : html`<span class="${tone} is">${tasks.replace(/ tasks? /, ' ')}</span>`
}

/** Abbreviates a list of topics, such as `orders and 2 more`. */
function topicsText([first, ...others]: readonly string[]): string {
  if (first === undefined) return ''
  return others.length === 0 ? first : `${first} and ${countText(others.length)} more`
}

/** Formats the combined rate at which records are written to these topics. */
function formatRate(names: readonly string[], { topics }: ClusterSnapshot): string {
  const known = names.flatMap((name) => topics.get(name)?.recordsPerSecond ?? [])
  if (known.length === 0) return ''
  const sum = known.reduce((all, rate) => all + rate, 0)
  return `${sum > 0 && sum < 1 ? sum.toFixed(1) : countText(Math.round(sum))}/s`
}
