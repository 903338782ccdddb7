import { countText, html, type Markup, formatTimeInput } from '@millrace/base'
import type { TopicState } from '@millrace/diagnostics'
import { buildUrl, messagesPath } from '../../page.ts'
import type { MessagesUrl } from './messages-url.ts'

/** With more partitions than this, the form has a number field instead of a dropdown. */
const MAX_CHOICES = 200

const STARTS = { newest: 'Newest', live: 'Live', oldest: 'Oldest' } as const

/** Renders the form that selects records by start position, partition and filter. */
export function browseForm(topic: TopicState, address: MessagesUrl): Markup {
  const { start, filter, decoders, with: link } = address
  const time = typeof start === 'object' ? formatTimeInput(start.timeMs) : ''
  // The shortcut L toggles live mode.
  const toggled = start === 'live' ? 'newest' : 'live'
  const starts = Object.entries(STARTS).map(
    ([name, text]) =>
      html`<a
        href="${link({ at: name === 'newest' ? null : name, until: null, rows: null })}"
        ${name === start && html`aria-current="true"`}
        ${name === toggled && html`data-live`}
        >${text}</a
      >`,
  )
  return html`<form class="bar" action="${buildUrl(messagesPath(topic.name))}">
    <nav class="seg" aria-label="Start at">${starts}</nav>
    ${(start === 'live' || start === 'oldest') && html`<input type="hidden" name="at" value="${start}" />`}
    <span class="nb"
      ><label for="time">or at</label>
      <input id="time" name="at" size="17" value="${time}" placeholder="14:00, 2 h ago"
    /></span>
    ${partitionField(topic, address)}
    ${decoders.key !== null && html`<input type="hidden" name="key" value="${decoders.key}" />`}
    ${decoders.value !== null && html`<input type="hidden" name="value" value="${decoders.value}" />`}
    <label class="sr" for="filter">Search for a key, a text or a field</label>
    <input
      class="grow mono"
      id="filter"
      name="filter"
      type="search"
      value="${filter}"
      placeholder="Key, text, or a field: value.total > 100"
    />
    <button class="go">Search</button>
  </form>`
}

function partitionField({ partitions }: TopicState, { partition }: MessagesUrl): Markup | null {
  if (partitions.length === 1) return null
  if (partitions.length > MAX_CHOICES)
    return html`<label for="part" class="wide">Partition</label>
      <input
        id="part"
        class="wide"
        name="partition"
        inputmode="numeric"
        size="5"
        value="${partition}"
        placeholder="0 to ${countText(partitions.length - 1)}"
      />`
  const choices = partitions.map(
    ({ partition: one }) =>
      html`<option value="${one}" ${one === partition && html`selected`}>Partition ${one}</option>`,
  )
  return html`<label class="sr" for="part">Partition</label>
    <select id="part" name="partition" class="wide" data-live-field>
      <option value="">All partitions</option>
      ${choices}
    </select>`
}
