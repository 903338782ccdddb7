import { html, type Markup, pluralize } from '@millrace/base'
import { diagnoseInvalidWrites, type InvalidWrites, type TopicState } from '@millrace/diagnostics'
import type { MessagesUrl } from './messages-url.ts'

/** Further writers are folded away. */
const MAX_SHOWN = 3

/** Names the clients that have sent invalid records to a topic, with links to the records that were stored. */
export function invalidWriters({ invalidWrites = [] }: TopicState, address: MessagesUrl, nowMs: number): Markup | null {
  if (invalidWrites.length === 0) return null
  const line = (writes: InvalidWrites): Markup => {
    const { partition, lastOffset } = writes.last
    return html`<p>
      <span class="warn is"></span>${diagnoseInvalidWrites(writes, nowMs).message}
      ${lastOffset !== null && html`<a href="${address.with({ open: `${partition}:${lastOffset}` })}">View record</a>`}
    </p>`
  }
  const more = invalidWrites.slice(MAX_SHOWN)
  return html`<section class="note writers" aria-label="Writers of invalid records">
    ${invalidWrites.slice(0, MAX_SHOWN).map(line)}
    ${
      more.length > 0 &&
      html`<details>
        <summary>${pluralize(more.length, 'more writer')}</summary>
        ${more.map(line)}
      </details>`
    }
  </section>`
}
