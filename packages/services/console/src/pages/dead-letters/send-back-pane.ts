import {
  countText,
  html,
  isoTime,
  listText,
  type Markup,
  type MarkupPart,
  namedCommand,
  optionText,
  pluralize,
  timeText,
} from '@millrace/base'
import type { DeadLetter, DeadLetterCause, SendBackResult } from '@millrace/client'
import { changePanel } from '../change-panel.ts'
import { toProblem } from '../failures.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import { beginning } from '../topic/messages/json-text.ts'
import type { DeadLetterJob } from './job.ts'
import { positionText } from './positions.ts'
import type { Source } from './scans.ts'
import type { Selection, SendBackJob } from './send-back.ts'

const MAX_GROUPS = 20
/** The maximum length of a topic name. Longer origins are truncated. */
export const MAX_NAME = 249
const MAX_PROBLEM = 1_000

interface Choice {
  readonly cause: DeadLetterCause
  readonly opened: DeadLetter | null
  /** Whether the scan that counted this cause covered the whole topic. */
  readonly isComplete: boolean
}

/** The buttons that start a dry run, either for all dead letters with this cause or for only the opened one. */
export function choices({ name: topic, topicId }: Source, { cause, opened, isComplete }: Choice): Markup {
  const { origin, id, waiting, noPayload, lastTimestamp } = cause
  if (origin === null)
    return html`<p>
      These records cannot be sent back, because their headers name no origin topic. For a connector, set
      <code>errors.deadletterqueue.context.headers.enable=true</code>.
    </p>`
  // End the selection at the newest scanned timestamp, to exclude records that fail after the user has seen the page.
  // An incomplete scan gives no such limit, because the records that it did not read can have any timestamp.
  const until = !isComplete || lastTimestamp < 0 || isoTime(lastTimestamp + 1) === null ? undefined : lastTimestamp + 1
  const form = (selection: Partial<Selection>, text: string): Markup =>
    dryRunForm({ topic, topicId }, { origin, cause: id, ...selection }, text)
  return html`<p>
      ${pluralize(waiting, 'record')} of this cause can be sent back to ${beginning(origin, MAX_NAME)}.
      ${noPayload > 0 && `${countText(noPayload)} cannot, because their writer did not copy the key and the value.`}
    </p>
    <div class="bar below">
      ${form({ until }, 'Dry run for this cause')}
      ${opened?.state === 'waiting' && opened.cause === id && form({ at: opened }, 'Dry run for this record')}
    </div>`
}

function dryRunForm(
  { topic, topicId }: Pick<SendBackJob, 'topic' | 'topicId'>,
  { origin, cause, until, at, except = [], overwrite = false }: Selection,
  text: string,
): Markup {
  const fields = {
    id: topicId,
    origin,
    cause,
    until,
    at: at && positionText(at),
    except: except.map(positionText).join(','),
    ...(overwrite && { overwrite: 'on' }),
  }
  return html`<form method="post" action="${buildUrl(['dead-letters', topic, 'dry-run'])}" data-changes-nothing>
    ${Object.entries(fields).map(([name, value = '']) => html`<input type="hidden" name="${name}" value="${value}" />`)}
    <button>${text}</button>
  </form>`
}

/** The progress of a dry run, or its result with the button that sends the records. */
export function dryRunPart(job: SendBackJob | null, { visitor }: PageRequest): Markup {
  if (job?.isRunning === true) return html`<p class="below" role="status">Dry run: ${renderProgress(job)}</p>`
  if (job !== null && job.error !== null)
    return html`<p class="note err below" role="alert">${problemText(job.error)}</p>`
  if (job === null || job.result === null)
    return html`<p class="note below">The dry run has expired. Start a new one.</p>`
  const { topic, topicId, selection, result } = job
  const panel = {
    title: `Send ${selection.at === undefined ? 'this cause' : 'this record'} back to ${result.origin}`,
    effect: describeEffect(result, selection),
    command: formatCommand(job),
    refusal: result.sent === 0 ? 'There is nothing to send back.' : null,
    action: {
      address: buildUrl(['dead-letters', topic, 'send-back']),
      text: `Send ${pluralize(result.sent, 'record')} back`,
      fields: { id: topicId, run: job.id },
      asks: html`<p class="bar">
          <label for="rate">Records per second</label>
          <input id="rate" name="rate" type="number" min="1" max="999999999" placeholder="No limit" />
        </p>
        ${
          result.needsAllGroups &&
          html`<p>
            <label><input type="checkbox" name="all-groups" required /> All groups may receive the records again</label>
          </p>`
        }`,
    },
    cancel: buildUrl(['dead-letters', topic], { cause: selection.cause }),
  }
  const overwriting =
    result.skipped.superseded > 0 &&
    dryRunForm(job, { ...selection, overwrite: true }, 'Dry run that overwrites newer values')
  return html`${dryRunTable(job, result)} ${overwriting} ${rejection(job)} ${changePanel(panel, visitor)}`
}

function dryRunTable({ startedMs, selection }: SendBackJob, { sent, skipped }: SendBackResult): Markup {
  const skips = [
    ['already sent back', skipped.alreadySent],
    ['the key has a newer value', skipped.superseded],
    ['no payload', skipped.noPayload],
    ['no origin', skipped.noOrigin],
    ['other origin', skipped.otherOrigin],
    ['excluded', selection.except?.length ?? 0],
  ] as const
  const row = (name: string, count: Markup | string): Markup =>
    html`<tr>
      <th scope="row">${name}</th>
      <td class="r">${count}</td>
    </tr>`
  return html`<table class="below">
    <caption>
      Dry run
      <small>${timeText(startedMs)} UTC, nothing was changed</small>
    </caption>
    <tbody>
      ${row('To be sent back', html`<b>${countText(sent)}</b>`)}
      ${skips.map(([why, count]) => count > 0 && row(`Skipped: ${why}`, countText(count)))}
    </tbody>
  </table>`
}

function describeEffect(
  { origin, groups, uncheckedGroups, compacted }: SendBackResult,
  { overwrite = false }: Selection,
): MarkupPart {
  const more = groups.length - MAX_GROUPS
  const names = [
    ...groups.slice(0, MAX_GROUPS).map((name) => beginning(name, MAX_NAME)),
    ...(more > 0 ? [`${countText(more)} more`] : []),
  ]
  return html`Every consumer of ${origin} receives the records
  again${names.length > 0 && `, including ${listText(names)}`}.
  ${uncheckedGroups > 0 && `${pluralize(uncheckedGroups, 'group')} could not be checked.`}
  ${overwrite && compacted === true && html`<span class="warn is">The topic is compacted: each record replaces any newer value of its key.</span>`}
  ${compacted === null && 'If the topic is compacted, each record replaces any newer value of its key.'}`
}

function formatCommand({ topic, selection, result }: SendBackJob): string {
  const { origin, cause, until, at, except = [], overwrite = false } = selection
  const options = [
    optionText('origin', origin),
    optionText('cause', cause),
    ...(until === undefined ? [] : [`--until ${isoTime(until)}`]),
    ...(at === undefined ? [] : [`--at ${positionText(at)}`]),
    ...except.map((position) => `--except ${positionText(position)}`),
    ...(overwrite ? ['--overwrite'] : []),
    ...(result?.needsAllGroups === true ? ['--all-groups'] : []),
  ]
  return namedCommand('dead-letters send-back', topic, ...options)
}

/** The progress or the outcome of a real run. */
export function runNote(job: SendBackJob): Markup {
  const { topic, topicId, selection, progress, result, error } = job
  const sent = `${pluralize(result?.sent ?? progress.sent, 'record')} back to ${selection.origin}`
  if (job.isRunning)
    return html`<form class="note bar below" method="post" action="${buildUrl(['dead-letters', topic, 'stop'])}">
      <span role="status">Sent ${sent} so far. ${renderProgress(job)}</span>
      <input type="hidden" name="id" value="${topicId}" /><button>Stop</button>
    </form>`
  if (result !== null)
    return html`<p class="note below" role="status">Sent ${sent} at ${timeText(job.endedMs ?? 0)} UTC.</p>
      ${rejection(job)}`
  // Say "at least", because a transaction may have committed after the last progress report.
  return html`<p class="note below ${error !== null && 'err'}" role="alert">
    The run ${error === null ? 'was stopped' : 'failed'} after sending at least ${sent}.
    ${error !== null && problemText(error)} Another run sends only the remaining records.
  </p>`
}

function rejection(job: SendBackJob): Markup | null {
  const { topic, selection, result } = job
  if (!result?.rejected) return null
  const { rejected } = result
  const record = buildUrl(['dead-letters', topic], { cause: selection.cause, open: positionText(rejected) })
  const others = { ...selection, except: [...(selection.except ?? []), rejected] }
  return html`<div class="note err below" role="alert">
    <p>
      The run ${result.dryRun ? 'would stop' : 'stopped'} at
      <a href="${record}">partition ${rejected.partition}, offset ${countText(rejected.offset)}</a>: ${rejected.message}
      ${rejected.fix}
    </p>
    ${selection.at === undefined && dryRunForm(job, others, 'Dry run without this record')}
  </div>`
}

function problemText(error: unknown): string {
  const { message, fix } = toProblem(error)
  return beginning(`${message} ${fix ?? ''}`, MAX_PROBLEM)
}

/** A progress bar, with a link for browsers that do not refresh the page. */
export function renderProgress({ progress: { read, total } }: DeadLetterJob<unknown>): Markup {
  // Reading runs ahead of sending, so a job that has read everything has an unknown amount of work left.
  const isReading = read < total
  return html`<progress aria-label="Read" ${isReading && html`value="${read}" max="${total}"`}></progress>
    ${isReading && `${countText(read)} of ${pluralize(total, 'offset')} read.`}
    <noscript><a href="">Refresh</a></noscript>`
}
