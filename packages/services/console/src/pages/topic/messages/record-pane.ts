import {
  countText,
  durationText,
  html,
  isoTime,
  type Markup,
  type MarkupPart,
  momentText,
  preciseTimeText,
  sizeText,
} from '@millrace/base'
import type { ClusterSnapshot } from '@millrace/diagnostics'
import { type DecodedPart, type DecodedRecord, DECODERS, hexText, type RecordPart, textOrBytes } from '@millrace/query'
import { COPIES, type CopyName } from './copies.ts'
import { beginning, CUT, jsonMarkup, MAX_CHARACTERS, shownValue, WHOLE } from './json-text.ts'
import type { MessagesUrl } from './messages-url.ts'
import type { OpenedRecord, SchemaLink } from './opened-record.ts'

interface PaneOptions {
  readonly address: MessagesUrl
  readonly snapshot: ClusterSnapshot
  readonly nowMs: number
  readonly copy: CopyName
  readonly isWhole: boolean
}

const DAY_MS = 86_400_000

/** Renders a record in the side pane: its timestamp, schemas, value and headers, and commands that fetch it. */
export function recordPane({ partition, offset, next, schemas }: OpenedRecord, options: PaneOptions): Markup {
  const { with: link } = options.address
  const isThere = next?.offset === offset
  return html`<aside class="pane record" aria-label="Record">
    <div class="bar">
      <h2>Partition ${partition}, offset ${countText(offset)}</h2>
      <button type="button" class="link end" data-copy-address="${link({})}">Copy URL</button>
      <a class="link" data-close href="${link({ open: null, whole: null, copy: null })}" aria-keyshortcuts="Escape"
        >Close</a
      >
    </div>
    ${isThere ? recordParts(next, schemas, options) : missing(next, options.address)}
  </aside>`
}

function missing(next: DecodedRecord | null, { with: link }: MessagesUrl): Markup {
  const why = 'There is no record at this offset: it was deleted, is a control record, or has not been written yet.'
  if (next === null) return html`<p>${why}</p>`
  return html`<p>
    ${why}
    <a href="${link({ open: `${next.partition}:${next.offset}` })}">Next record, offset ${countText(next.offset)}</a>
  </p>`
}

function recordParts(record: DecodedRecord, schemas: OpenedRecord['schemas'], options: PaneOptions): MarkupPart {
  const { key, value } = record.decoded
  return [
    record.misfit !== undefined &&
      html`<p class="warn is misfit">This record does not fit its topic: ${record.misfit}.</p>`,
    html`<dl class="facts">
      <dt>Timestamp</dt>
      <dd>${writtenText(record.timestamp, options.nowMs)}</dd>
      <dt>Key</dt>
      <dd class="mono">${key === null ? html`<span class="soft">none</span>` : shownPart(key, false).markup}</dd>
      ${schemaFact(schemas.value ?? schemas.key)}
      <dt>Decoder</dt>
      <dd>${decoderChoice(record, options.address)}</dd>
    </dl>`,
    valuePart(value, record.value?.length ?? 0, options),
    headersPart(record),
    copyPart(record, options),
  ]
}

function writtenText(ms: number, nowMs: number): string {
  const written = isoTime(ms)
  if (written === null) return 'at an unknown time'
  const isToday = Math.floor(ms / DAY_MS) === Math.floor(nowMs / DAY_MS)
  const day = isToday ? '' : `${written.slice(0, 10)} `
  const age = ms <= nowMs ? `${durationText(nowMs - ms)} ago` : `in the future, ${momentText(ms, nowMs)}`
  return `${day}${preciseTimeText(ms)} UTC, ${age}`
}

function schemaFact(schema: SchemaLink | null | undefined): Markup | null {
  if (!schema) return null
  const { name, address } = schema
  return html`<dt>Schema</dt>
    <dd>${address === null ? name : html`<a href="${address}">${name}</a>`}</dd>`
}

const NAMES = {
  avro: 'Avro',
  protobuf: 'Protobuf',
  'json-schema': 'JSON Schema',
  json: 'JSON',
  text: 'Text',
  hex: 'Bytes',
} as const

/** Shows how the key and value were decoded, and offers other decoders. */
function decoderChoice({ decoded }: DecodedRecord, { decoders, with: link }: MessagesUrl): Markup {
  const choice = (part: RecordPart): Markup => {
    const links = [null, ...DECODERS].map((name) => {
      const isChosen = decoders[part] === name
      const text = name === null ? 'Auto-detect' : NAMES[name]
      return html`<li><a href="${link({ [part]: name })}" ${isChosen && html`aria-current="true"`}>${text}</a></li>`
    })
    return html`<p>Decode the ${part} as</p>
      <ul class="choices">
        ${links}
      </ul>`
  }
  const { value, key } = decoded
  const part = value ?? key
  return html`<details class="quiet">
    <summary>${part === null ? 'none' : NAMES[part.decoder]} <span class="link">Change</span></summary>
    ${part !== null && html`<p class="soft">${part.why}</p>`} ${choice('value')} ${choice('key')}
  </details>`
}

const MAX_TEXT = 4_000
const MAX_HEADERS = 200
const MAX_HEADER_TEXT = 1_000

/** Renders a key or value as text. */
function shownPart(
  part: DecodedPart,
  isWhole: boolean,
  marked: ReadonlySet<string> = new Set(),
): { readonly markup: MarkupPart; readonly isCut: boolean } {
  if (part.error !== null) {
    const bytes = part.text !== null && `${beginning(part.text, MAX_TEXT)} `
    return { markup: html`${bytes}<span class="warn is">Not decoded: ${part.error}.</span>`, isCut: false }
  }
  const content = shownValue(part)
  if (typeof content !== 'string') return jsonMarkup(content, { ...(isWhole ? WHOLE : CUT), marked })
  const max = isWhole ? MAX_CHARACTERS : MAX_TEXT
  return { markup: content.slice(0, max), isCut: content.length > max }
}

function valuePart(value: DecodedPart | null, bytes: number, { address, isWhole }: PaneOptions): Markup {
  if (value === null)
    return html`<h3>Value</h3>
      <p>null. On a compacted topic, this is a tombstone.</p>`
  const size = html`<h3>Value <small class="soft">${sizeText(bytes)}</small></h3>`
  const { markup, isCut } = shownPart(value, isWhole, referencedFields(address.filter))
  if (value.error !== null)
    return html`${size}
      <p>${markup} <a href="${address.with({ value: 'hex' })}">Show its bytes</a></p>`
  const more = isWhole
    ? html`<p>The value is truncated. The command below reads all of it.</p>`
    : html`<p><a href="${address.with({ whole: 1 })}">Show full value</a></p>`
  return html`${size}
    <pre class="box" tabindex="0" role="region" aria-label="Value">${markup}</pre>
    ${isCut && more}`
}

/** Returns the value fields that a filter condition refers to. */
function referencedFields(filter: string): ReadonlySet<string> {
  return new Set(Array.from(filter.matchAll(/\bvalue(?:\.|->>?'(?:\$\.)?)(\w+)/g), ([, name = '']) => name))
}

/** The headers of a record; null if it has none. */
export function headersPart({ headers }: Pick<DecodedRecord, 'headers'>): Markup | null {
  if (headers.length === 0) return null
  const rows = headers.slice(0, MAX_HEADERS).map(
    ({ key, value }) =>
      html`<dt>${beginning(key, MAX_HEADER_TEXT)}</dt>
        <dd>${value === null ? html`<span class="soft">null</span>` : headerText(value)}</dd>`,
  )
  return html`<h3>Headers <small class="soft">${headers.length}</small></h3>
    <dl class="facts mono">${rows}</dl>
    ${headers.length > MAX_HEADERS && html`<p>These are the first ${MAX_HEADERS}.</p>`}`
}

function headerText(value: Uint8Array): MarkupPart {
  const content = textOrBytes(value)
  if (typeof content === 'string') return beginning(content, MAX_HEADER_TEXT)
  return html`${beginning(hexText(content), MAX_HEADER_TEXT)} <span class="soft">bytes</span>`
}

function copyPart(record: DecodedRecord, { address, snapshot, copy }: PaneOptions): Markup {
  const text = COPIES[copy].text(record, snapshot)
  const forms = Object.entries(COPIES).map(
    ([name, form]) =>
      html`<a href="${address.with({ copy: name })}" ${name === copy && html`aria-current="true"`}>${form.name}</a>`,
  )
  return html`<div class="bar copy">
      <span class="soft">Copy as</span>
      <span class="seg">${forms}</span>
      <button type="button" data-copy="${text}">Copy</button>
    </div>
    <pre class="box">${text}</pre>`
}
