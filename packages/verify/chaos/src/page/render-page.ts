import { lengthMs, unexplainedPeriods } from '../run/availability.ts'
import type { ChaosReport, FaultRecord, Period } from '../types.ts'
import { commandText, countText, durationText, html, type Markup, pluralize, stopwatchText } from '@millrace/base'
import { describeSystem, describeTotals, describeVerdict } from './findings.ts'
import { renderDocument, renderTimeline, renderTitles, renderVerdict } from './layout.ts'
import { Operations } from './operations.ts'
import { type PageData, buildPageData } from './page-data.ts'

const S = 1_000_000
const CAPTION = `Above: the faults, red where no majority of the nodes was left. Middle: the slowest and, in blue, the
median acks=all write, shaded while writes missed the dashed goal. Below: operations, shaded where no write succeeded for
two seconds or more.`

/**
 * Renders a report as a self-contained HTML page. To stay small, the page includes only the operations around
 * violations and a sample of the rest. The caller should save the full history beside the page as `history.jsonl`.
 */
export function renderPage(report: ChaosReport): string {
  const data = buildPageData(report)
  const colors = data.succeeded.map(({ kind }, at): [string, string] => [kind, `kind-${at}`])
  colors.push(['failed', 'bad'], ['no response', 'unsure'])
  const timeline = renderTimeline('Latency and operations per second', colors, CAPTION)
  const findings = [renderHeader(report, data), renderViolations(report), renderSystem(report)]
  return renderDocument({
    title: `Chaos run ${report.seed}: ${describeVerdict(report)}`,
    body: [findings, timeline, renderOperations(report), renderFaults(report)],
    data,
    script: `new (${String(Operations)})(document, data, timeline)`,
  })
}

function renderHeader(report: ChaosReport, { gaps }: PageData): Markup {
  const { seed, environment, version, startedMs, readUs, verdict, reasons } = report
  const totals = describeTotals(report)
  const longest = gaps.reduce((max, { from, to }) => Math.max(max, to - from), 0)
  const started = new Date(startedMs).toISOString().slice(0, 16).replace('T', ' ')
  return html`<header>
    ${renderVerdict(verdict, `${describeVerdict(report)}.`)} ${reasons.map((reason) => html`<p>${reason}</p>`)}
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
            ${renderTitles(['Second', 'Took', 'Client', 'Kind', 'Partition', 'Outcome', 'Details'])}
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
            ${renderTitles(['Fault', 'Where', 'Observed effect'])} ${renderTitles(['From', 'Lasted'], 'number')}
            <th>Majority left</th>
            ${renderTitles(['Operations that succeeded', 'Time to recover'], 'number')}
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
  const { kind, detail, cause, observed, startedUs, endedUs, majority, succeeded, recoveryMs } = fault
  return html`<tr>
    <td>${kind}${cause === undefined ? '' : cause === 'user' ? ' that you announced' : ' of unknown cause'}</td>
    <td>${detail}</td>
    <td>${observed ?? 'none, so it does not count'}</td>
    <td class="number">${stopwatchText(startedUs / 1_000)}</td>
    <td class="number">${((endedUs - startedUs) / S).toFixed(1)} s</td>
    <td>${majority ? 'yes' : 'no'}</td>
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
