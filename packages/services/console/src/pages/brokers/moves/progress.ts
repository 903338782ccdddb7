import { pluralize, countText, durationText, html, type Markup, momentText, sizeText } from '@millrace/base'
import type { Reassignment } from '@millrace/client'
import type { PageRequest } from '../../page.ts'
import { column, dataTable, rowHeader } from '../../tables.ts'
import type { MoveJob } from './move-job.ts'

const MAX_ROWS = 10
/** How long a completed job stays on the page. */
const NEWS_MS = 3_600_000

/** The reassignments in progress, started by this console or elsewhere. */
export function progressPart(
  job: MoveJob | null,
  moving: readonly Reassignment[],
  request: Pick<PageRequest, 'nowMs' | 'query' | 'visitor'>,
): Markup {
  const isNews = job !== null && (job.endedMs === null || request.nowMs - job.endedMs < NEWS_MS)
  const isOwn = job !== null && job.endedMs === null
  if (!isNews && moving.length === 0) return html``
  return html`<section class="gap" aria-live="polite">
    ${isNews && jobPart(job, request)} ${moving.length > 0 && !isOwn && othersPart(moving, request)}
  </section>`
}

function jobPart(job: MoveJob, { nowMs, visitor }: Pick<PageRequest, 'nowMs' | 'visitor'>): Markup {
  const { purpose, by, startedMs, endedMs, partitions, totalPartitions, bytes, totalBytes, problem, warnings } = job
  const what = purpose.kind === 'balance' ? 'The cluster' : `Broker ${purpose.broker}`
  const since = `since ${momentText(startedMs, nowMs)}${by === null ? '' : `, by ${by}`}`
  const done = `${pluralize(partitions, 'partition')} moved, ${sizeText(bytes)} copied`
  if (endedMs !== null) {
    // This stays on the page for an hour, so it says what happened, and not what is.
    const end = purpose.kind === 'balance' ? 'Finished balancing' : `Finished draining broker ${purpose.broker}`
    if (problem !== null)
      return html`<p class="note err">
        ${what} was not fully ${purpose.kind === 'balance' ? 'balanced' : 'drained'}: ${problem} ${done}.
      </p>`
    return html`<p class="note">
      ${momentText(endedMs, nowMs)}: ${job.isStopping ? 'Stopped on request' : end}: ${done}.
      ${!job.isStopping && job.afterwards.replace(/^Then b/, 'B')}
    </p>`
  }
  const leftMs = (job.secondsLeft ?? 0) * 1_000
  return html`<h2>${runningText(job)} <small>${since}</small></h2>
    <p class="bar">
      <progress aria-label="Copied" value="${bytes}" max="${Math.max(1, totalBytes)}"></progress>
      ${countText(partitions)} of ${pluralize(totalPartitions, 'partition')}, ${sizeText(bytes)} of
      ${sizeText(totalBytes)}${leftMs > 0 && `, about ${durationText(leftMs)} left`}
    </p>
    ${warnings.map((text) => html`<p class="note">${text}</p>`)}
    ${job.isStopping && html`<p class="foot">Stopping after the reassignments in progress.</p>`}
    ${
      visitor.mayChange &&
      html`<form method="post" action="/brokers/moves/stop" class="bar foot">
        ${!job.isStopping && html`<button>Stop</button>`}
        <button name="moves" value="cancel">Cancel moves</button>
        <span>Stop lets the moves in progress complete, and Cancel undoes them. Completed moves stay.</span>
      </form>`
    }`
}

function runningText({ purpose }: MoveJob): string {
  return purpose.kind === 'balance' ? 'The cluster is being balanced' : `Broker ${purpose.broker} is being drained`
}

/** A line for the overview while a job runs. */
export function runningNote(job: MoveJob | null): Markup | null {
  if (job === null || job.endedMs !== null) return null
  return html`<p class="note gap">
    <a href="/brokers">${runningText(job)}</a>: ${countText(job.partitions)} of
    ${pluralize(job.totalPartitions, 'partition')}.
  </p>`
}

/** Renders the reassignments that the CLI or another client started. */
function othersPart(
  moving: readonly Reassignment[],
  { query, visitor }: Pick<PageRequest, 'query' | 'visitor'>,
): Markup {
  const isAsked = query['change'] === 'cancel'
  const note = moving.length > MAX_ROWS ? `${MAX_ROWS} of ${countText(moving.length)}` : countText(moving.length)
  const table = dataTable({ caption: 'Reassignments in progress', note }, moving.slice(0, MAX_ROWS), [
    rowHeader('Partition', ({ topic, partition }) => `${topic} ${partition}`),
    column('Adding replicas', ({ adding }) => adding.join(', ')),
    column('Removing replicas', ({ removing }) => removing.join(', ')),
  ])
  return html`${table}
  ${
    !isAsked
      ? html`<p class="bar foot"><a class="b" href="/brokers?change=cancel">Cancel…</a></p>`
      : html`<p class="foot">
            ${pluralize(moving.length, 'partition')} ${moving.length === 1 ? 'stays' : 'stay'} on the brokers where
            ${moving.length === 1 ? 'it was' : 'they were'} before, and a throttle that Millrace has set for them is
            removed.
          </p>
          <pre class="box gap">millrace cluster balance --cancel</pre>
          <form method="post" action="/brokers/moves/cancel" class="bar foot">
            <input type="hidden" name="moves" value="${moving.length}" />
            <button class="go" ${!visitor.mayChange && html`disabled`}>Cancel reassignments</button>
            <a class="b" href="/brokers" data-close>Keep running</a>
          </form>`
  }`
}
