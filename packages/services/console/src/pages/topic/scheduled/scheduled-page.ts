import {
  countText,
  durationText,
  html,
  type Markup,
  momentText,
  namedCommand,
  pluralize,
  sizeText,
  timeText,
  undeliverableTopic,
} from '@millrace/base'
import { isOverdue } from '@millrace/scheduler'
import { lineChart } from '../../../charts/line-chart.ts'
import { renderProgress } from '../../dead-letters/send-back-pane.ts'
import { toProblem } from '../../failures.ts'
import { buildUrl, type Page, type PageRequest, type PageView } from '../../page.ts'
import { keyText, recordData, valueCell } from '../messages/record-rows.ts'
import { problemNote } from '../problem-note.ts'
import { resolveTopic, topicView } from '../topic-frame.ts'
import { type Row, scanSchedule, type Schedule } from './schedule-scan.ts'

const RUNNING_MS = 1_000

/** Shows a topic's scheduled records, and when they are due. */
export const scheduledPage: Page = { path: '/topics/:topic/scheduled', menuItem: 'topics', show: view }

async function view(request: PageRequest): Promise<PageView> {
  const topic = await resolveTopic(request)
  const { shown: job } = await scanSchedule(request, topic)
  const { result, error, isRunning } = job
  const schedule = result === 'no-schedule' ? null : result
  const content = (): Markup => {
    if (error !== null) return problemNote(error, 'read', request)
    if (result === null) return html`<p role="status">Reading the schedule. ${renderProgress(job)}</p>`
    return schedule === null ? html`<p class="none">No record is scheduled for ${topic.name}.</p>` : details(schedule)
  }
  const deadLetters = undeliverableTopic(topic.name)
  return topicView(topic, request, {
    tab: 'scheduled',
    ...(schedule !== null && { facts: `As of ${timeText(schedule.readMs)} UTC` }),
    main: html`${content()}
    ${
      request.snapshot.topics.has(deadLetters) &&
      html`<p class="foot">
        Scheduled records that ${topic.name} has rejected are dead letters in
        <a href="${buildUrl(['dead-letters', deadLetters])}">${deadLetters}</a>.
      </p>`
    }`,
    data: {
      topic: topic.name,
      isRunning,
      ...schedule,
      rows: schedule?.rows.map(rowData),
      problem: error === null ? null : toProblem(error),
    },
    ...(isRunning && { refreshMs: RUNNING_MS }),
  })
}

function details(schedule: Schedule): Markup {
  const { waiting, overdue, firstDueMs, lastDueMs, readMs } = schedule
  if (firstDueMs === null || lastDueMs === null)
    return html`<p class="none">No record is waiting.</p>
      ${unreadNote(schedule)}`
  return html`<p>
      ${pluralize(waiting, 'record is', 'records are')} waiting. The last is due at ${momentText(lastDueMs, readMs)}
      UTC.
    </p>
    ${unreadNote(schedule)}
    ${
      overdue > 0 &&
      isCurrent(schedule) &&
      html`<p class="note err below" role="alert">
        ${pluralize(overdue, 'record is', 'records are')} overdue, the first by ${durationText(readMs - firstDueMs)}.
        Check the topic's partitions, its setting <code>scheduler.enable</code> and open transactions. On Apache Kafka,
        check the log of <code>millrace scheduler</code>.
      </p>`
    }
    ${dueChart(schedule)} ${table(schedule)}`
}

/**
 * Whether the scan reached the end of the schedule topic, or was stopped only by an open transaction. Otherwise a
 * record that looks overdue may already have been delivered, with its delivery recorded in the unread part.
 */
function isCurrent({ unread }: Schedule): boolean {
  return unread === null || unread.reason === 'open-transaction'
}

function unreadNote(schedule: Schedule): Markup | null {
  const { topic, unread } = schedule
  if (unread === null) return null
  const why = isCurrent(schedule)
    ? html`A transaction is open there, and delays all deliveries: <code>millrace transaction list</code>`
    : html`To read all: <code>${namedCommand('scheduled list', topic)}</code>`
  return html`<p class="note below">
    This page omits the last ${pluralize(unread.offsets, 'offset')} of the schedule, so records may be missing or no
    longer waiting. ${why}
  </p>`
}

function dueChart({ histogram: { unit, startMs, stepMs, counts }, readMs }: Schedule): Markup | null {
  const top = Math.max(...counts)
  if (top === 0) return null
  const chart = lineChart({
    says: `Records that are due in the next ${counts.length} ${unit}s: at most ${countText(top)} per ${unit}`,
    fromMs: startMs,
    toMs: startMs + (counts.length - 1) * stepMs,
    nowMs: readMs,
    scale: { top, levels: [{ value: top, text: countText(top) }] },
    lines: [{ series: { startMs, stepMs, values: Float64Array.from(counts) }, text: 'due', tone: 'a' }],
  })
  return html`<section class="gap low">
    <h2>Due records <small>per ${unit}</small></h2>
    ${chart}
  </section>`
}

function table(schedule: Schedule): Markup {
  const { rows, waiting } = schedule
  return html`<table class="list fixed records gap">
    <caption>
      Next records
      <small>${countText(rows.length)} of ${countText(waiting)}</small>
    </caption>
    <thead>
      <tr>
        <th class="key">Due</th>
        <th class="key">Schedule ID</th>
        <th class="key wide">Key</th>
        <th>Value</th>
      </tr>
    </thead>
    <tbody>
      ${rows.map((row) => tableRow(row, schedule))}
    </tbody>
  </table>`
}

function tableRow({ scheduleId, dueMs, record, bytes }: Row, schedule: Schedule): Markup {
  const { readMs } = schedule
  const due =
    isOverdue(dueMs, readMs) && isCurrent(schedule)
      ? html`<span class="err">${durationText(readMs - dueMs)} overdue</span>`
      : momentText(dueMs, readMs)
  return html`<tr>
    <td class="cut">${due}</td>
    <td class="cut mono" title="${scheduleId}">${scheduleId}</td>
    <td class="cut mono wide">${record !== null && keyText(record.decoded.key)}</td>
    ${record === null ? html`<td class="cut soft">${sizeText(bytes)}, too large to preview</td>` : valueCell(record)}
  </tr>`
}

function rowData({ record, ...row }: Row): object {
  return { ...row, ...(record && recordData(record)), partition: undefined, offset: undefined, timeMs: undefined }
}
