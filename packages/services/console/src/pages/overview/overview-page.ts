import { pluralize, countText, html, type Markup } from '@millrace/base'
import {
  backupText,
  type BrokerState,
  type ClusterSnapshot,
  type Finding,
  type Overview,
  buildOverview,
} from '@millrace/diagnostics'
import { expiriesPart } from '../access/access-page.ts'
import { brokerTable } from '../brokers/broker-table.ts'
import { jobOf } from '../brokers/moves/move-changes.ts'
import { runningNote } from '../brokers/moves/progress.ts'
import { waitingNote } from '../dead-letters/summaries.ts'
import type { Page, PageRequest, PageView } from '../page.ts'
import { knowsAllConnectors, UNKNOWN_CONNECTORS } from '../pipeline/connectors.ts'
import { diskChart, throughput } from './charts.ts'
import { fixText, linkSubject, remedyLink, whenText } from './finding-line.ts'
import { groupsBehind, groupsPart } from './groups-behind.ts'
import { changesPart, clientsPart, isIncomplete, changeMarks, type Newest, readNewest } from './newest.ts'

const MAX_FINDINGS = 6
const MAX_BROKERS = 5
/** The page is refreshed more often than the snapshot, so that it adds little to the age of its headline. */
const REFRESH_MS = 3_000
const INCOMPLETE_MS = 2_000

/** The health of the cluster: the worst finding first, with a link to its fix. */
export const overviewPage: Page = {
  path: '/',
  menuItem: 'overview',
  show: async (request) => buildView(await readNewest(request), request),
}

export function buildView(newest: Newest, request: PageRequest): PageView {
  const { snapshot, nowMs } = request
  const overview = buildOverview(snapshot, request)
  const { finding, others } = overview
  const headline = overview.isHealthy ? allClear(overview, request) : firstSentence(overview.sentence)
  const ends = snapshot.findings.filter(({ kind }) => kind === 'expires')
  return {
    title: 'Overview',
    path: html`${dayText(nowMs)}`,
    main: html`<section class="say">
        <h1>${headline}</h1>
        ${finding !== null && renderExplanation(overview, finding)}
      </section>
      ${others.length > 0 && alsoPart(others, request)} ${waitingNote(newest.deadLetters ?? [])}
      ${snapshot.brokers.length > 0 && runningNote(jobOf(request.cluster))}
      ${snapshot.brokers.length > 0 && clusterPart(newest, request)}
      <div class="cols">
        <section>${groupsPart(request)}</section>
        <section>${changesPart(newest, request)}</section>
        ${snapshot.brokers.length > 0 && html`<section>${clientsPart(newest)}</section>`}
        ${ends.length > 0 && html`<section>${expiriesPart(ends, nowMs)}</section>`}
      </div>`,
    data: {
      headline,
      findings: snapshot.findings,
      brokers: snapshot.brokers,
      backup: snapshot.backup ?? null,
      ...newest,
      groupsBehind: groupsBehind(request).slice(0, 100),
    },
    refreshMs: isIncomplete(newest, snapshot) ? INCOMPLETE_MS : REFRESH_MS,
  }
}

/** Returns the headline for a healthy cluster, which claims nothing about connectors that cannot be seen. */
function allClear({ sentence }: Overview, request: PageRequest): string {
  return knowsAllConnectors(request, request.snapshot.brokers.length > 0) ? sentence : UNKNOWN_CONNECTORS
}

/** Renders what follows the headline: the rest of the finding's message, and its fix. */
function renderExplanation({ sentence, fix }: Overview, finding: Finding): Markup {
  const { subject } = finding
  const rest = sentence.slice(firstSentence(sentence).length).trim()
  const remedy = remedyLink(finding)
  // Suggest balancing for a disk that is filling up, since other brokers may have room.
  const canBalance = finding.kind === 'disk-fills' || finding.kind === 'disk-low'
  return html`${(rest !== '' || fix !== null) && html`<p>${linkSubject(rest, subject)} ${fix !== null && fixText(fix)}</p>`}
  ${remedy !== null && html`<p class="bar"><a class="b go" href="${remedy.address}">${remedy.text}</a>${canBalance && html`<a class="b" href="/brokers?change=balance">Balance…</a>`}</p>`}`
}

function alsoPart(findings: readonly Finding[], { query, nowMs }: PageRequest): Markup {
  const shown = query['findings'] === 'all' ? findings : findings.slice(0, MAX_FINDINGS)
  return html`<section class="gap">
    <table>
      <caption>
        Other findings
      </caption>
      <tbody>
        ${shown.map((finding) => {
          const remedy = remedyLink(finding)
          const tone = finding.severity === 'problem' ? 'err' : 'warn'
          return html`<tr>
            <td class="when"><span class="${tone} is">${whenText(finding, nowMs)}</span></td>
            <th scope="row">${linkSubject(finding.message, finding.subject)}</th>
            <td class="r wide">
              ${remedy !== null && html`<a class="do" href="${remedy.address}">${remedy.text}</a>`}
            </td>
          </tr>`
        })}
      </tbody>
    </table>
    ${findings.length > shown.length && html`<p class="foot"><a href="/?findings=all">And ${countText(findings.length - shown.length)} more</a></p>`}
  </section>`
}

function clusterPart(newest: Newest, request: PageRequest): Markup {
  const { snapshot } = request
  const { brokers } = snapshot
  const shown = brokers.length <= MAX_BROKERS ? brokers : brokers.toSorted(byNeed).slice(0, MAX_BROKERS)

  return html`<div class="cols">
      <section>${throughput(request, changeMarks(newest))}</section>
      <section>${diskChart(snapshot.brokers, request)}</section>
    </div>
    <section class="gap">
      ${brokerTable(shown, snapshot, { caption: 'Brokers', note: partitionsText(snapshot) })}
      ${shown.length < brokers.length && html`<p class="foot"><a href="/brokers">All ${countText(brokers.length)} brokers</a></p>`}
      ${snapshot.backup !== undefined && html`<p class="foot">${backupText(snapshot.backup)}</p>`}
    </section>`
}

function partitionsText({ topics, brokers }: ClusterSnapshot): string {
  const running = new Set(brokers.filter(({ isRunning }) => isRunning).map(({ id }) => id))
  const partitions = [...topics.values()].flatMap((topic) => topic.partitions)
  const without = partitions.filter(({ leader }) => leader === null || !running.has(leader)).length
  if (partitions.length === 0) return 'no partitions yet'
  const total = pluralize(partitions.length, 'partition')
  return without === 0 ? `${total}, each with a leader` : `${total}, ${countText(without)} without a leader`
}

/** Sorts brokers so that those that are down, filling up or out of sync come first. */
function byNeed(a: BrokerState, b: BrokerState): number {
  return (
    Number(a.isRunning) - Number(b.isRunning) ||
    (a.fullAtMs ?? Number.MAX_SAFE_INTEGER) - (b.fullAtMs ?? Number.MAX_SAFE_INTEGER) ||
    b.replicasBehind - a.replicasBehind ||
    a.id - b.id
  )
}

/** Returns the first sentence of a message. A period in the middle of a number or name does not end the sentence. */
function firstSentence(message: string): string {
  return /^.*?[.!?](?=\s|$)/s.exec(message)?.[0] ?? message
}

function dayText(ms: number): string {
  const parts = { weekday: 'long', day: 'numeric', month: 'long', year: 'numeric', timeZone: 'UTC' } as const
  return new Date(ms).toLocaleDateString('en-GB', parts).replace(',', '')
}
