import { html, type Markup } from '@millrace/base'
import type { ResultNote } from '@millrace/query'

/** What a list, a search or a query has left out. */
export function renderNotes(notes: readonly ResultNote[]): Markup {
  return html`${notes.map(
    ({ kind, message }) => html`<p class="${kind === 'without-leader' ? 'note err' : 'note'}">${message}</p>`,
  )}`
}
