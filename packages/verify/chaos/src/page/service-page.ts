import { html, type Markup } from '@millrace/base'
import type { ServiceEvent, ServiceReport, ServiceRunResult } from '@millrace/testing'
import { renderDocument, renderTimeline, renderTitles, renderVerdict } from './layout.ts'
import type { TimelineData } from './timeline.ts'

const KINDS = {
  output: 'writes',
  read: 'reads',
  'transaction-end': 'transactions',
  commit: 'commits',
  group: 'group changes',
}
const MAX_DIFFERENCES = 20
const MAX_EVENTS = 1_000
const OWN_STYLE = `
table { margin: 10px 0 14px }
.mono td:nth-child(n + 3), h2, pre { white-space: pre-wrap; overflow-wrap: anywhere }
summary { cursor: pointer; padding: 4px 0 }
`

/**
 * Renders the result of `checkService` as a self-contained HTML page. `repeat` returns the command that repeats a
 * scenario.
 */
export function renderServicePage(report: ServiceReport, repeat: (scenario: string) => string): string {
  const { verdict, summary, guarantee, notes, runs } = report
  const colors = Object.values(KINDS).map((name, at) => [name, `kind-${at}`] as const)
  const body = html`${renderVerdict(verdict, summary)}
    <p class="soft">The guarantee is ${guarantee}. ${notes.join(' ')}</p>
    ${runs.map((run) => renderFinding(run, verdict === 'unstable' ? null : repeat(run.name)))}
    ${renderTimeline('Requests per second', colors, 'Above: the runs, red where the service failed.')}
    <section>
      <h2>Runs</h2>
      ${runs.map(renderRun)}
    </section>`
  return renderDocument({ title: summary, body, data: timelineData(runs), style: OWN_STYLE })
}

function renderFinding({ name, description, finding }: ServiceRunResult, command: string | null): Markup {
  if (finding === null) return html``
  const rows = finding.differences
    .slice(0, MAX_DIFFERENCES)
    .map(({ kind, topic, record, expected, actual }) => renderRow([kind, topic ?? 'effect', record, expected, actual]))
  return html`<section>
    <h2><span class="none">${name}</span>: ${finding.summary}</h2>
    <p class="soft">${description}</p>
    ${renderTable(['Difference', 'Where', 'Record', 'Without faults', 'In this run'], rows)}
    ${renderEvents(finding.events)}
    <p><strong>Usual cause.</strong> ${finding.cause}</p>
    <p><strong>Fix.</strong> ${finding.fix}</p>
    ${command === null ? '' : html`<p><strong>Repeat.</strong> <code>${command}</code></p>`}
  </section>`
}

function renderRun({ name, description, outcome, reason, events, log }: ServiceRunResult): Markup {
  const omitted = events.length > MAX_EVENTS ? `These are the first ${MAX_EVENTS} events; report.json has all.` : ''
  return html`<details>
    <summary>${name}: <span class="${outcome === 'failed' ? 'none' : 'soft'}">${outcome}</span></summary>
    <p class="soft">${description} ${reason ?? ''} ${omitted}</p>
    ${renderEvents(events.slice(0, MAX_EVENTS))}
    <pre>${log}</pre>
  </details>`
}

function renderEvents(events: readonly ServiceEvent[]): Markup {
  const rows = events.map(({ atMs, instance, kind, text, problem }) =>
    renderRow(
      [(atMs / 1_000).toFixed(3), instance ?? '', text, problem ?? ''],
      kind === 'fault' || problem !== null ? 'own' : '',
    ),
  )
  return renderTable(['Second', 'Instance', 'Event', 'Problem'], rows)
}

function renderTable(titles: readonly string[], rows: readonly Markup[]): Markup {
  if (rows.length === 0) return html``
  return html`<table class="mono">
    <tr>
      ${renderTitles(titles)}
    </tr>
    ${rows}
  </table>`
}

function renderRow(cells: readonly (string | number)[], style = ''): Markup {
  return html`<tr class="${style}">
    ${cells.map((cell) => html`<td>${cell}</td>`)}
  </tr>`
}

/** Lays out the runs one after another on the timeline, each in its own row. */
function timelineData(runs: readonly ServiceRunResult[]): TimelineData {
  let end = 0
  const spans = runs
    .filter(({ durationMs }) => durationMs > 0)
    .map((run) => ({ run, from: end, to: (end += run.durationMs / 1_000) }))
  const seconds = Math.floor(end) + 1
  const events = spans.flatMap(({ run, from }) =>
    run.events.map((event) => ({ ...event, second: Math.floor(from + event.atMs / 1_000) })),
  )
  const bySecond = Map.groupBy(events, ({ second }) => second)
  const count = (matches: (event: ServiceEvent) => boolean): number[] =>
    Array.from({ length: seconds }, (_, second) => bySecond.get(second)?.filter(matches).length ?? 0)
  return {
    seconds,
    healed: 0,
    gaps: [],
    succeeded: Object.keys(KINDS).map((kind) => ({
      kind,
      counts: count((event) => event.kind === kind && event.problem === null),
    })),
    failed: count(({ problem }) => problem !== null),
    unknown: count(() => false),
    severeText: 'failed',
    bars: spans.map(({ run, from, to }, row) => ({
      row,
      from,
      to,
      kind: run.name,
      detail: run.finding?.summary ?? run.outcome,
      majority: run.outcome !== 'failed',
    })),
  }
}
