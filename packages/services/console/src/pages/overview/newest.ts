import { setTimeout as sleep } from 'node:timers/promises'
import { durationText, html, type Markup } from '@millrace/base'
import type { BrokerState, ClusterSnapshot } from '@millrace/diagnostics'
import type { Mark } from '../../charts/line-chart.ts'
import { readChanges, type ReadChanges } from '../changes/change-reading.ts'
import { changesTable } from '../changes/changes-page.ts'
import { clientName, renderThrottled, trafficColumns } from '../clients/clients-page.ts'
import { type ClientTraffic, cachedTraffic, type Traffic, readTraffic } from '../clients/traffic.ts'
import { type DeadLetterSummary, summarize } from '../dead-letters/summaries.ts'
import type { PageRequest } from '../page.ts'
import { column, dataTable, emptySection, rowHeader } from '../tables.ts'

const ROWS = 5
const MAX_CHANGES = 50
/** How long the overview waits for data that is not in the snapshot. */
const MAX_WAIT_MS = 400

/**
 * The data that the overview reads in addition to the snapshot. A field is null if its read did not finish in time. The
 * value then appears with the next page refresh.
 */
export interface Newest {
  readonly changes: ReadChanges | { readonly why: string } | null
  /** The client traffic, or `unknown` if the nodes do not report it. */
  readonly traffic: Traffic | 'unknown' | null
  readonly deadLetters?: readonly DeadLetterSummary[] | null
}

export async function readNewest(request: PageRequest): Promise<Newest> {
  const { visitor, cluster, snapshot, signal } = request
  const running = snapshot.brokers.filter(({ isRunning }) => isRunning).map(({ id }) => id)
  const [changes, traffic, deadLetters] = await Promise.all([
    withDeadline(readChanges(visitor.client, { max: MAX_CHANGES, beforeMs: null, signal })),
    running.length === 0
      ? ('unknown' as const)
      : withDeadline(readTraffic(cluster, running).then((traffic) => traffic ?? ('unknown' as const))),
    withDeadline(summarize(request)),
  ])
  return { changes, traffic: traffic ?? cachedTraffic(cluster), deadLetters }
}

/** Whether some of the overview's data is still loading. */
export function isIncomplete({ changes, traffic, deadLetters }: Newest, { brokers }: ClusterSnapshot): boolean {
  if (changes === null || traffic === null || deadLetters === null) return true
  if (traffic === 'unknown') return false
  const answers = ({ id, isRunning }: BrokerState): boolean =>
    isRunning && !traffic.silent.some(({ node }) => node === id)
  return traffic.spanMs === 0 || brokers.some((broker) => answers(broker) && broker.writtenPerSecond === null)
}

/** Returns null if the read is too slow or fails. The page dedicated to that data shows the error. */
function withDeadline<T>(reading: Promise<T>): Promise<T | null> {
  return Promise.race([reading.catch(() => null), sleep(MAX_WAIT_MS, null, { ref: false })])
}

export function changesPart({ changes }: Newest, request: PageRequest): Markup {
  const title = 'Recent changes'
  if (changes === null) return emptySection(title, 'Loading the audit log.')
  if ('why' in changes) return emptySection(title, changes.why)
  if (changes.changes.length === 0) return emptySection(title, 'Nothing yet.')
  return html`${changesTable(changes.changes.slice(0, ROWS), request, title)}
    <p class="foot"><a href="/changes">All changes</a></p>`
}

export function clientsPart({ traffic }: Newest): Markup {
  const title = 'Busiest clients'
  if (traffic === 'unknown')
    return emptySection(title, html`This cluster does not report client metrics. <a href="/clients">Why?</a>`)
  if (traffic === null || traffic.spanMs === 0) return emptySection(title, 'Collecting client metrics.')
  const { spanMs, clients } = traffic
  const bytesOf = ({ written, read }: ClientTraffic): number => written + read
  const busiest = clients
    .filter((client) => bytesOf(client) > 0 || client.throttledSeconds >= 1)
    .toSorted((a, b) => bytesOf(b) - bytesOf(a))
    .slice(0, ROWS)
  if (busiest.length === 0 && traffic.silent.length > 0)
    return emptySection(title, html`Some nodes do not report client metrics. <a href="/clients">Why?</a>`)
  if (busiest.length === 0)
    return emptySection(title, `No client has produced or consumed for ${durationText(spanMs)}.`)

  const table = dataTable({ caption: title, note: `last ${durationText(spanMs)}` }, busiest, [
    rowHeader('Client', clientName),
    ...trafficColumns(spanMs),
    column('Throttled', renderThrottled, 'r'),
  ])
  return html`${table}
    <p class="foot"><a href="/clients">All clients</a></p>`
}

/** The text of a chart cannot wrap. */
const MAX_MARK_NAME = 24
const MARKED: ReadonlySet<string> = new Set(['create', 'delete', 'alter'])

/** Returns a chart mark for the latest topic change, whose effect may be visible in the throughput. */
export function changeMarks({ changes }: Newest): readonly Mark[] {
  if (changes === null || 'why' in changes) return []
  const found = changes.changes.find(({ change }) => change.type === 'topic' && MARKED.has(change.action))
  if (found === undefined) return []
  const { name, action, settings: [first] = [] } = found.change
  const what = action === 'alter' ? `${first?.name ?? ''} changed` : `${action}d`
  const short = name.length > MAX_MARK_NAME ? `${name.slice(0, MAX_MARK_NAME)}…` : name
  return [{ atMs: found.atMs, text: `${short} ${what}` }]
}
