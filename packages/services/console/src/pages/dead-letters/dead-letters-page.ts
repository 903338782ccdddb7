import { countText, html, type Markup, momentText, namedCommand, pluralize, timeText } from '@millrace/base'
import type { DeadLetter, DeadLetterCause, DeadLetterList, DeadLetterPosition } from '@millrace/client'
import { toProblem } from '../failures.ts'
import { buildUrl, messagesPath, type Page, type PageRequest, type PageView } from '../page.ts'
import { recordData } from '../topic/messages/record-rows.ts'
import { problemNote } from '../topic/problem-note.ts'
import { resolveTopic } from '../topic/topic-frame.ts'
import { failureChart } from './failure-chart.ts'
import type { DeadLetterJob } from './job.ts'
import { letterPart, readLetter } from './opened-letter.ts'
import { parsePosition } from './positions.ts'
import { type Sample, scanCauses, scanRecords, type Source } from './scans.ts'
import { choices, dryRunPart, renderProgress, runNote } from './send-back-pane.ts'
import { findDryRun, findRun, type SendBackJob } from './send-back.ts'
import { causesTable, recordsTable } from './tables.ts'

const RUNNING_MS = 1_000
const REFRESH_MS = 10_000

/**
 * The page that groups a topic's dead letters by cause. It lists the records of the selected cause, and has a pane for
 * sending them back to their original topic.
 */
export const deadLettersPage: Page = { path: '/dead-letters/:topic', menuItem: 'dead-letters', show: view }

interface Chosen {
  readonly source: Source
  readonly cause: DeadLetterCause
  readonly records: DeadLetterJob<Sample>
  readonly open: DeadLetterPosition | null
  readonly opened: DeadLetter | null
  readonly dryRun: SendBackJob | null
}

async function view(request: PageRequest): Promise<PageView> {
  const { name } = await resolveTopic(request)
  // Describe the topic directly, because the snapshot may still have a deleted topic with the same name.
  const { topicId, partitions } = await request.visitor.client.admin.describeTopic(name)
  const run = findRun(request, topicId)
  const source = { name, topicId, partitions: partitions.length, sentMs: run?.endedMs ?? null }
  const { shown: causes } = await scanCauses(request, source)
  const list = causes.result
  const chosen = list === null ? null : await readChosen(request, source, list)
  const isRunning = [causes, run, chosen?.records, chosen?.dryRun].some((job) => job?.isRunning === true)
  return {
    title: `Dead letters · ${name}`,
    path: html`<a href="/dead-letters">Dead letters</a> / <a href="${buildUrl(messagesPath(name))}">${name}</a>`,
    facts: list === null ? '' : `As of ${timeText(causes.startedMs)} UTC`,
    main: html`${
      list === null
        ? html`<h1>${name}</h1>
            ${pending(causes, request)}`
        : summary(list, request)
    }
    ${run !== null && runNote(run)} ${list !== null && chosen !== null && details(list, chosen, request)}`,
    data: {
      topic: name,
      topicId,
      isRunning,
      ...list,
      problem: problemData(causes),
      run: runData(run),
      ...(chosen && chosenData(chosen)),
    },
    // Do not refresh a dry run's preview, which must stay as the user saw it.
    refreshMs: isRunning ? RUNNING_MS : chosen?.dryRun ? Infinity : REFRESH_MS,
  }
}

/** The cause in the URL, or else the most frequent one. Null if the topic has no dead letters. */
async function readChosen(request: PageRequest, source: Source, { causes }: DeadLetterList): Promise<Chosen | null> {
  const { cause: id, open: position = '', run = '' } = request.query
  const open = position === '' ? null : parsePosition(position)
  const cause = causes.find((candidate) => candidate.id === id) ?? causes[0]
  if (cause === undefined) return null
  const [{ shown: records }, opened] = await Promise.all([
    scanRecords(request, source, cause.id),
    open === null || open.partition >= source.partitions ? null : readLetter(request, source.name, open),
  ])
  const dryRun = findDryRun(request, source.topicId, run)
  return { source, cause, records, open, opened, dryRun: dryRun?.selection.cause === cause.id ? dryRun : null }
}

/** Renders the progress of a running scan, or the error of a failed one. */
function pending(job: DeadLetterJob<unknown>, request: PageRequest): Markup {
  if (job.error !== null) return html`<div class="gap">${problemNote(job.error, 'read', request)}</div>`
  return html`<p class="gap" role="status">Reading dead letters. ${renderProgress(job)}</p>`
}

function summary(list: DeadLetterList, { nowMs, query }: PageRequest): Markup {
  const { topic, total, waiting, sent, noOrigin, noPayload, unread, sentUnknown, causes } = list
  const lastMs = Math.max(...causes.map(({ lastTimestamp }) => lastTimestamp))
  const heading = `${pluralize(total, 'record')} failed. ${waiting === 0 ? 'None' : countText(waiting)} can be sent back.`
  const isUnknown = query['cause'] !== undefined && !causes.some(({ id }) => id === query['cause'])
  return html`<section class="say">
      <h1>${total === 0 ? `No dead letters found in ${topic}.` : heading}</h1>
      <p>
        ${total > 0 && `Last failure: ${momentText(lastMs, nowMs)} UTC.`}
        ${sent > 0 && `Already sent back: ${countText(sent)}.`}
        ${noOrigin > 0 && `Without an origin topic: ${countText(noOrigin)}.`}
        ${noPayload > 0 && `Without a payload: ${countText(noPayload)}.`}
      </p>
    </section>
    ${
      unread > 0 &&
      html`<p class="note below">
        The counts omit ${pluralize(unread, 'older offset')}; dry runs and sending back include them. To count all:
        <code>${namedCommand('dead-letters list', topic)}</code>
      </p>`
    }
    ${sentUnknown !== null && html`<p class="note below">Records that were already sent back are shown as waiting: ${sentUnknown}</p>`}
    ${isUnknown && total > 0 && html`<p class="note below">The cause in the URL was not found. Showing the most frequent one.</p>`}`
}

function details(list: DeadLetterList, chosen: Chosen, request: PageRequest): Markup {
  const { cause, records, open } = chosen
  const { nowMs } = request
  const sample = records.result
  return html`${sample !== null && failureChart(sample.perMinute, nowMs)}
    <div class="with split gap">
      <div>${causesTable(list, cause, request)}</div>
      ${pane(list, chosen, request)}
      <div>${sample === null ? pending(records, request) : recordsTable(sample.rows, { cause, open, nowMs })}</div>
    </div>`
}

function pane(
  { unread }: DeadLetterList,
  { source, cause, open, opened, dryRun }: Chosen,
  request: PageRequest,
): Markup {
  const close = buildUrl(['dead-letters', source.name], { cause: cause.id })
  return html`<aside class="pane ${open !== null && 'record'}" aria-label="Send back">
    <div class="bar">
      <h2>Send back</h2>
      ${open !== null && html`<a class="link end" data-close href="${close}" aria-keyshortcuts="Escape">Close</a>`}
    </div>
    ${choices(source, { cause, opened, isComplete: unread === 0 })}
    ${request.query['run'] !== undefined && dryRunPart(dryRun, request)}
    ${
      open !== null &&
      html`<h2 class="gap">Partition ${open.partition}, offset ${countText(open.offset)}</h2>
        ${letterPart(opened, request)}`
    }
  </aside>`
}

function chosenData({ cause, records, opened, dryRun }: Chosen): object {
  return {
    cause: cause.id,
    problem: problemData(records),
    records: records.result?.rows.map((row) => ({
      ...recordData(row),
      headers: undefined,
      state: row.state,
      omittedBytes: row.omittedBytes,
    })),
    open: opened && { ...opened, key: undefined, value: undefined, headers: undefined },
    dryRun: runData(dryRun),
  }
}

function runData(job: SendBackJob | null): object | null {
  return job && { isRunning: job.isRunning, progress: job.progress, result: job.result, problem: problemData(job) }
}

function problemData({ error }: DeadLetterJob<unknown>): object | null {
  return error === null ? null : toProblem(error)
}
