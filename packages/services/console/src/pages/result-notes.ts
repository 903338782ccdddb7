import { html, type Markup } from '@millrace/base'
import type { ResultNote } from '@millrace/query'

/** Renders notes about what a list, search or query has omitted. */
export function renderNotes(notes: readonly ResultNote[]): Markup {
  return html`${notes.map(
    ({ kind, message }) => html`<p class="${kind === 'without-leader' ? 'note err' : 'note'}">${message}</p>`,
  )}`
}
