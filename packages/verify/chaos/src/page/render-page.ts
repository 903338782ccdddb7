import { lengthMs, unexplainedPeriods } from '../run/availability.ts'
import type { ChaosReport, FaultRecord, Period } from '../types.ts'
import {
  commandText,
  pluralize,
  countText,
  durationText,
  html,
  Markup,
  scriptData,
  stopwatchText,
} from '@millrace/base'
import { describeSystem, describeTotals, describeVerdict } from './findings.ts'
import { Operations } from './operations.ts'
import { type PageData, buildPageData } from './page-data.ts'
import { STYLE } from './style.ts'
import { Timeline } from './timeline.ts'

const S = 1_000_000

/**
 * Renders a report as a self-contained HTML page. To stay small, the page includes only the operations around
 * violations and a sample of the rest. The caller should save the full history beside the page as `history.jsonl`,
 * using {@link historyLines}.
 */
export function renderPage(report: ChaosReport): string {
  const data = buildPageData(report)
  return `<!doctype html>\n${
    html`<html lang="en">
      <head>
        <meta charset="utf-8" />
        <meta name="viewport" content="width=device-width" />
        <title>Chaos run ${report.seed}: ${describeVerdict(report)}</title>
        <style>
          ${new Markup(STYLE)}
        </style>
      </head>
      <body>
        ${renderHeader(report, data)} ${renderViolations(report)} ${renderSystem(report)} ${renderTimeline(data)}
        ${renderOperations(report)} ${renderFaults(report)}
        <script type="application/json" id="data">
          ${scriptData(data)}
        </script>
        <script>
          ${new Markup(SCRIPT)}
        </script>
      </body>
    </html> `.text
  }`
}

/** The page's script, which runs in the browser. */
const SCRIPT = `
const data = JSON.parse(document.getElementById('data').textContent)
const timeline = new (${String(Timeline)})(document, data)
new (${String(Operations)})(document, data, timeline)
addEventListener('resize', () => timeline.draw())
addEventListener('beforeprint', () => timeline.draw())
`

const COLORS = { passed: 'good', failed: 'bad', inconclusive: 'unsure' }

function renderHeader(report: ChaosReport, { gaps }: PageData): Markup {
  const { seed, environment, version, startedMs, readUs, verdict, reasons } = report
  const totals = describeTotals(report)
  const longest = gaps.reduce((max, { from, to }) => Math.max(max, to - from), 0)
  const started = new Date(startedMs).toISOString().slice(0, 16).replace('T', ' ')
  return html`<header>
    <h1 class="${COLORS[verdict]}">${describeVerdict(report)}.</h1>
    ${reasons.map((reason) => html`<p>${reason}</p>`)}
    ${totals === null || verdict === 'failed' ? '' : html`<p>${totals}.</p>`}
    <p class="soft">
      Run by Millrace ${version} ${environment === 'own' ? 'on an existing cluster' : `in ${environment}`}, ${started}
      UTC, for ${stopwatchText(readUs / 1_000)}.
      ${longest > 0 ? `The longest time without a successful write was ${longest.toFixed(1)} s.` : ''}
    </p>
    <p class="soft">Seed ${seed}. To replay the faults: <code>${replayCommand(report)}</code></p>
  </header>`
}

/**
 * Returns the command that repeats a run with the same faults. The result can still differ, because the effect of a
 * fault depends on timing.
 */
function replayCommand({ seed, environment, schedule, options = [] }: ChaosReport): string {
  const { minutes, nodes, kinds } = schedule
  const own = `--bootstrap HOST:PORT${nodes === 0 ? '' : ' --containers NAMES'}`
  const where = environment === 'own' ? own : `--in ${environment} --nodes ${nodes}`
  // Omit --faults for a user's cluster without containers, where the user injected the faults.
  const which = kinds.length === 0 || nodes === 0 ? '' : ` --faults ${kinds.join()}`
  return `millrace chaos --seed ${seed} --minutes ${minutes} ${where}${which}${options.map((word) => ` ${commandText(word)}`).join('')}`
}

function renderViolations({ violations }: ChaosReport): Markup {
  if (violations.length === 0) return html``
  return html`<section>
    <h2>Violations</h2>
    <div class="violations">
      ${violations.map(({ invariant, message, fault }, at) => {
        const [first = '', ...operations] = message.replace(`${invariant}: `, '').split('\n')
        return html`<div class="violation">
          <p>
            <strong>${invariant}</strong>
            ${first}${fault === undefined ? '' : html`<br /><span class="soft">Preceded by ${fault}</span>`}
          </p>
          <button data-violation="${at}" aria-pressed="false">Show what happened</button>
          <pre>${operations.map((line) => line.trim()).join('\n')}</pre>
        </div>`
      })}
    </div>
  </section>`
}

function renderSystem({ system }: ChaosReport): Markup {
  if (system === undefined) return html``
  return html`<section>
    <h2>What was tested</h2>
    ${describeSystem(system).map(([label, text]) => html`<p><strong>${label}</strong> ${text}</p>`)}
  </section>`
}

function renderTimeline({ succeeded }: PageData): Markup {
  const key = (color: string, name: string): Markup =>
    html`<span class="key" style="--dot: var(--${color})">${name}</span>`
  return html`<section id="run">
    <div class="head">
      <h2>Latency and operations per second</h2>
      ${succeeded.map(({ kind }, at) => key(`kind-${at}`, kind))} ${key('bad', 'failed')}
      ${key('unsure', 'no response')}
      <button id="whole" hidden>Whole run</button>
    </div>
    <div id="timeline"><noscript>The timeline needs JavaScript.</noscript></div>
    <p class="soft">
      Above: the faults, red where no majority of the nodes was left. Middle: the slowest and, in blue, the median
      acks=all write, shaded while writes missed the dashed goal. Below: operations, shaded where no write succeeded for
      two seconds or more. Drag across a range to zoom in.
    </p>
  </section>`
}

function renderOperations({ history }: ChaosReport): Markup {
  const filter = (id: string, name: string): Markup =>
    html`<label class="soft"
      >${name}
      <select id="${id}"></select
    ></label>`
  return html`<section>
    <div class="head">
      <h2>Operations</h2>
      ${filter('client', 'Client')} ${filter('partition', 'Partition')} ${filter('kind', 'Kind')}
      ${filter('outcome', 'Outcome')}
      <button id="sample" hidden>Sample of the run</button>
    </div>
    <p class="soft"><span id="shown"></span>. All ${pluralize(history.length, 'operation')} are in history.jsonl.</p>
    <div class="scroll" id="list">
      <table class="mono">
        <thead>
          <tr>
            <th>Second</th>
            <th>Took</th>
            <th>Client</th>
            <th>Kind</th>
            <th>Partition</th>
            <th>Outcome</th>
            <th>Details</th>
          </tr>
        </thead>
        <tbody id="rows"></tbody>
      </table>
    </div>
  </section>`
}

function renderFaults({ faults, skipped, availability }: ChaosReport): Markup {
  return html`<section>
    <h2>Faults</h2>
    <div class="scroll">
      <table>
        <thead>
          <tr>
            <th>Fault</th>
            <th>Where</th>
            <th>Observed effect</th>
            <th class="number">From</th>
            <th class="number">Lasted</th>
            <th>Majority left</th>
            <th class="number">Operations that succeeded</th>
            <th class="number">Time to recover</th>
          </tr>
        </thead>
        <tbody>
          ${faults.map(faultRow)}
          ${availability === undefined ? [] : unexplainedPeriods(availability, faults).map(periodRow)}
        </tbody>
      </table>
    </div>
    ${skipped.map(({ kind, reason }) => html`<p class="soft">${kind} was skipped: ${reason}.</p>`)}
  </section>`
}

function faultRow(fault: FaultRecord): Markup {
  const { kind, detail, observed = 'not recorded', startedUs, endedUs, majority, succeeded, recoveryMs } = fault
  return html`<tr>
    <td>${kind}</td>
    <td>${detail}</td>
    <td>${observed ?? 'none, so it does not count'}</td>
    <td class="number">${stopwatchText(startedUs / 1_000)}</td>
    <td class="number">${((endedUs - startedUs) / S).toFixed(1)} s</td>
    <td>${kind === 'outage' ? 'unknown' : majority ? 'yes' : 'no'}</td>
    <td class="number ${majority && succeeded === 0 ? 'none' : ''}">${countText(succeeded)}</td>
    <td class="number">${recoveryMs === undefined ? '' : durationText(recoveryMs)}</td>
  </tr>`
}

function periodRow(period: Period): Markup {
  return html`<tr>
    <td colspan="3">slow writes, cause not injected by this run</td>
    <td class="number">${stopwatchText(period.startedUs / 1_000)}</td>
    <td colspan="4" class="number">${durationText(lengthMs(period))}</td>
  </tr>`
}
