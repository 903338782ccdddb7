import { pluralize, countText, html, type Markup, momentText, sizeText, timeText } from '@millrace/base'
import type {
  DeadLetterCause,
  DeadLetterFailure,
  DeadLetterList,
  DeadLetterPosition,
  DeadLetterState,
} from '@millrace/client'
import { buildUrl, type PageRequest } from '../page.ts'
import { beginning } from '../topic/messages/json-text.ts'
import { keyText, valueCell } from '../topic/messages/record-rows.ts'
import { positionText } from './positions.ts'
import type { Row } from './scans.ts'

const FEW_CAUSES = 10
const MAX_CAUSE = 200
const MAX_WRITER = 80
const DAY_MS = 86_400_000

export const STATES: Readonly<Record<DeadLetterState, string>> = {
  waiting: 'waiting',
  sent: 'sent back',
  'no-origin': 'no origin',
  'no-payload': 'no payload',
}

const WRITERS: Readonly<Record<NonNullable<DeadLetterFailure['writer']>, string>> = {
  consumer: 'consumer group',
  connector: 'connector',
  stream: 'stream',
  'share-group': 'share group',
  spring: 'Spring consumer',
}

/** Describes what wrote a dead letter, such as `consumer group billing`. */
export function writerText({ writer, failedIn }: Pick<DeadLetterFailure, 'writer' | 'failedIn'>): string {
  return writer === null ? 'unknown' : `${WRITERS[writer]} ${beginning(failedIn ?? '', MAX_WRITER)}`.trim()
}

/** Formats a dead letter's error, such as `TypeError: price is not a number`. */
export function errorText({ error, message }: Pick<DeadLetterFailure, 'error' | 'message'>, max = MAX_CAUSE): string {
  // A Java class is shown without its package.
  const name = error?.slice(error.lastIndexOf('.') + 1)
  return beginning([name, message].filter(Boolean).join(': '), max) || 'Unknown error'
}

/**
 * Renders a table of the most frequent causes plus the selected cause. If the URL has `causes=all`, every cause is
 * listed.
 */
export function causesTable(list: DeadLetterList, chosen: DeadLetterCause, { query, nowMs }: PageRequest): Markup {
  const { topic, causes, ungrouped } = list
  const shown = causes.filter((cause, at) => at < FEW_CAUSES || cause === chosen || query['causes'] === 'all')
  const link = (cause: string, all = query['causes']): string =>
    buildUrl(['dead-letters', topic], { cause, causes: all })
  const row = (cause: DeadLetterCause): Markup =>
    html`<tr id="cause-${cause.id}" class="${cause === chosen ? 'on' : ''}">
      <th scope="row">
        <a data-open href="${link(cause.id)}" ${cause === chosen && html`aria-current="true"`}>${errorText(cause)}</a>
      </th>
      <td class="wide">${writerText(cause)}</td>
      <td class="r">${countText(cause.total)}</td>
      <td class="r">${countText(cause.waiting)}</td>
      <td class="r wide">${momentText(cause.lastTimestamp, nowMs)}</td>
    </tr>`
  return html`<table class="causes">
      <caption>
        By cause
      </caption>
      <thead>
        <tr>
          <th>Cause</th>
          <th class="wide">Failed in</th>
          <th class="r">Records</th>
          <th class="r">Waiting</th>
          <th class="r wide">Last</th>
        </tr>
      </thead>
      <tbody>
        ${shown.map(row)}
      </tbody>
    </table>
    ${shown.length < causes.length && html`<p class="foot"><a href="${link(chosen.id, 'all')}">Show all ${countText(causes.length)} causes</a></p>`}
    ${ungrouped > 0 && html`<p class="foot">Not listed: ${pluralize(ungrouped, 'record')} with other causes.</p>`}`
}

interface RecordsOptions {
  readonly cause: DeadLetterCause
  readonly open: DeadLetterPosition | null
  readonly nowMs: number
}

/** The newest dead letters of a cause. Each row opens its record beside the list. */
export function recordsTable(rows: readonly Row[], options: RecordsOptions): Markup {
  const { cause } = options
  const origin = cause.origin !== null && ` from ${beginning(cause.origin, MAX_CAUSE)}`
  return html`<table class="list fixed records gap">
      <caption>
        ${errorText(cause)}
        <small>${pluralize(cause.total, 'record')}${origin}</small>
      </caption>
      <thead>
        <tr>
          <th class="time">Time</th>
          <th class="key">Key</th>
          <th>Value</th>
          <th class="offset">State</th>
        </tr>
      </thead>
      <tbody>
        ${rows.map((row) => recordRow(row, options))}
      </tbody>
    </table>
    <p class="foot">
      The newest ${countText(rows.length)} of ${countText(Math.max(rows.length, cause.total))}.
      <span class="wide"><kbd>J</kbd> <kbd>K</kbd> next and previous</span>
    </p>`
}

function recordRow(row: Row, { cause, open, nowMs }: RecordsOptions): Markup {
  const { topic, partition, offset, timestamp, state, omittedBytes } = row
  const isOpen = open?.partition === partition && open.offset === offset
  const to = buildUrl(['dead-letters', topic], { cause: cause.id, open: positionText(row) })
  const isToday = Math.floor(timestamp / DAY_MS) === Math.floor(nowMs / DAY_MS)
  const time = isToday ? timeText(timestamp) : momentText(timestamp, nowMs)
  const content =
    omittedBytes === null && state !== 'no-payload'
      ? html`<td class="cut mono">${keyText(row.decoded.key)}</td>
          ${valueCell(row)}`
      : html`<td></td>
          <td class="cut soft">
            ${omittedBytes === null ? 'not copied' : `${sizeText(omittedBytes)}, too large to preview`}
          </td>`
  return html`<tr id="record-${partition}-${offset}" class="${isOpen ? 'on' : ''}">
    <td class="nb"><a data-open href="${to}" ${isOpen && html`aria-current="true"`}>${time}</a></td>
    ${content}
    <td class="nb ${state === 'sent' ? 'soft' : state !== 'waiting' && 'warn'}">${STATES[state]}</td>
  </tr>`
}
