import {
  countText,
  dayText,
  html,
  isoTime,
  type Markup,
  type MarkupPart,
  preciseTimeText,
  sizeText,
} from '@millrace/base'
import { type DecodedPart, type DecodedRecord, hexText } from '@millrace/query'
import { hasFields } from '@millrace/registry/internal'
import { isUtf8 } from 'node:buffer'
import type { MessagesUrl } from './messages-url.ts'
import { beginning, compactJson, shownValue } from './json-text.ts'

const DAY_MS = 86_400_000
/** The most characters that fit in a row. */
const MAX_CHARACTERS = 300
const MAX_PART_CHARACTERS = 60
/** Longer values are previewed as raw text instead of being parsed, because lists refresh often. */
const MAX_PARSED = 100_000

interface RowsOptions {
  readonly address: MessagesUrl
  readonly nowMs: number
  readonly caption: MarkupPart
  /** Whether the list is static, so that new records cannot shift its rows. */
  readonly isStill?: boolean
}

/** Renders records as a table, with a heading for each day. Each row opens its record in the side pane. */
export function recordRows(
  records: readonly DecodedRecord[],
  { address, nowMs, caption, isStill = false }: RowsOptions,
): Markup {
  let day = Math.floor(nowMs / DAY_MS)
  // Opening a record freezes the list, so that new records do not shift it while the user browses.
  const newest = Math.max(...records.map(({ timestamp }) => timestamp))
  const isMoving = !isStill && (address.start === 'live' || (address.start === 'newest' && address.untilMs === null))
  const until = isoTime(newest)
  const link = (open: string): string =>
    address.with({ ...(isMoving && until !== null && { at: null, until }), open, whole: null })
  const rows = records.map((record) => {
    const ownDay = Math.floor(record.timestamp / DAY_MS)
    const isNewDay = ownDay !== day
    day = ownDay
    return html`${isNewDay && dayRow(record.timestamp)}
    ${recordRow(record, { open: address.open, link, list: isStill ? 'found' : 'record' })}`
  })
  return html`<table class="list fixed records">
    <caption>
      ${caption}
    </caption>
    <thead>
      <tr>
        <th class="time">Time</th>
        <th class="wide number"><abbr title="Partition">P</abbr></th>
        <th class="wide offset">Offset</th>
        <th class="key">Key</th>
        <th>Value</th>
      </tr>
    </thead>
    <tbody>
      ${rows}
    </tbody>
  </table>`
}

function dayRow(ms: number): Markup {
  return html`<tr class="day">
    <th colspan="5" scope="rowgroup">${dayText(ms)}</th>
  </tr>`
}

interface RowOptions extends Pick<MessagesUrl, 'open'> {
  readonly link: (open: string) => string
  /** A prefix that keeps row IDs unique, since a record can appear in two lists on one page. */
  readonly list: string
}

function recordRow(record: DecodedRecord, { open, link, list }: RowOptions): Markup {
  const { partition, offset, timestamp, decoded } = record
  const isOpen = open?.partition === partition && open.offset === offset
  const to = link(`${partition}:${offset}`)
  return html`<tr id="${list}-${partition}-${offset}" class="${isOpen ? 'on' : ''}">
    <td class="nb">
      <a data-open href="${to}" ${isOpen && html`aria-current="true"`}>${preciseTimeText(timestamp)}</a>
    </td>
    <td class="wide">${partition}</td>
    <td class="wide">${countText(offset)}</td>
    <td class="cut mono">${keyText(decoded.key)}</td>
    ${valueCell(record)}
  </tr>`
}

/** Formats a record's key for a table row. */
export function keyText(key: DecodedPart | null): Markup | string {
  if (key === null) return html`<span class="soft">none</span>`
  if (key.text === null) return html`<span class="warn">not decoded</span>`
  return shortText(shownValue(key, MAX_PARSED), MAX_PART_CHARACTERS)
}

/** The preview of a value, as a table cell. */
export function valueCell({ value, decoded, misfit }: DecodedRecord): Markup {
  const mark = misfit !== undefined && html`<span class="warn is" title="${misfit}">Invalid</span> `
  if (decoded.value === null)
    return html`<td class="cut soft">${mark}${decoded.key === null ? 'null' : 'null (tombstone)'}</td>`
  const { error } = decoded.value
  if (error !== null)
    return html`<td class="cut">
      <span class="warn is">Not decoded: ${error}. ${sizeText(value?.length ?? 0)}</span>
    </td>`
  return html`<td class="cut mono">${mark}${preview(shownValue(decoded.value, MAX_PARSED))}</td>`
}

/** Renders as many of an object's fields and values as fit in a row. */
function preview(value: unknown): MarkupPart {
  if (!hasFields(value)) return shortText(value, MAX_CHARACTERS)
  const shown: MarkupPart[] = []
  let length = 0
  for (const [name, part] of Object.entries(value)) {
    if (length > MAX_CHARACTERS) break
    const text = shortText(part, MAX_PART_CHARACTERS)
    length += name.length + text.length
    shown.push(html`<i>${beginning(name, MAX_PART_CHARACTERS)}</i> ${text} `)
  }
  return shown.length === 0 ? '{}' : shown
}

/** Formats a value for a preview. Strings are not quoted, except for the string "null". */
function shortText(value: unknown, max: number): string {
  return beginning(typeof value === 'string' && value !== 'null' ? value : compactJson(value), max)
}

/**
 * Returns a record for the JSON response. Keys and values are JSON or text, as their `decoder` indicates. A header that
 * is not UTF-8 uses the decoder `hex`.
 */
export function recordData({ partition, offset, timestamp, headers, decoded, misfit }: DecodedRecord): object {
  return {
    partition,
    offset,
    timeMs: timestamp,
    key: partData(decoded.key),
    value: partData(decoded.value),
    headers: headers.map(headerData),
    ...(misfit !== undefined && { misfit }),
  }
}

function headerData({ key, value }: DecodedRecord['headers'][number]): object {
  if (value === null) return { key, value }
  return isUtf8(value) ? { key, value: Buffer.from(value).toString() } : { key, value: hexText(value), decoder: 'hex' }
}

function partData(part: DecodedPart | null): object | null {
  if (part === null) return null
  const { decoder, text, error, schemaId } = part
  return {
    decoder,
    ...(schemaId !== null && { schemaId }),
    ...(text !== null && { text }),
    ...(error !== null && { error }),
  }
}
