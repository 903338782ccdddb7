import { html, type Markup, type MarkupPart } from '@millrace/base'
import type { Visitor } from '../visitors/visitor.ts'
import { column, dataTable, rowHeader } from './tables.ts'

/** The preview of a change. */
export interface ChangePanel {
  /** The heading, such as `Set retention.ms of orders`. */
  readonly title: string
  /** The current and the new values. */
  readonly rows?: readonly { readonly name: MarkupPart; readonly from: MarkupPart; readonly to: MarkupPart }[]
  /** The effect in whole sentences. */
  readonly effect?: MarkupPart
  /** The equivalent CLI command. */
  readonly command: string
  /** The reason why the change is not possible now, shown instead of the button. */
  readonly refusal?: string | null
  readonly action: ChangeAction
  /** The URL of the same page without the panel. */
  readonly cancel: string
}

interface ChangeAction {
  /** The path that the form posts to, which must belong to a `Change`. */
  readonly address: string
  /** The button label, which states the effect, such as `Keep 30 days` or `Delete orders`. */
  readonly text: string
  /** The form's hidden fields, including the state that the user saw. */
  readonly fields: Readonly<Record<string, string | number>>
  /** Fields that the user fills in. */
  readonly asks?: MarkupPart
}

const ONLY_SHOWS = 'This console is read-only, because login is not enabled. Use the command to make this change.'

/** Renders a change's preview: its effect, the equivalent command and the confirmation button. */
export function changePanel(panel: ChangePanel, { mayChange }: Pick<Visitor, 'mayChange'>): Markup {
  const { title, rows = [], effect = null, command, cancel } = panel
  const refusal = mayChange ? (panel.refusal ?? null) : ONLY_SHOWS
  return html`<section class="ask here" aria-labelledby="change-title">
    <h2 id="change-title">${title}</h2>
    ${rows.length > 0 && comparison(rows)} ${effect !== null && effect !== false && html`<p>${effect}</p>`}
    <div class="bar">
      <pre class="box grow">${command}</pre>
      <button type="button" data-copy="${command}">Copy</button>
    </div>
    ${
      refusal === null
        ? renderForm(panel)
        : html`<p class="note">${refusal}</p>
            <p class="bar"><a class="b" data-close href="${cancel}">Close</a></p>`
    }
  </section>`
}

function comparison(rows: NonNullable<ChangePanel['rows']>): Markup {
  return dataTable({}, rows, [
    rowHeader(null, ({ name }) => name),
    column('Current', ({ from }) => from),
    column('New', ({ to }) => html`<b>${to}</b>`),
  ])
}

function renderForm({ action: { address, text, fields, asks = null }, cancel }: ChangePanel): Markup {
  return html`<form method="post" action="${address}">
    ${Object.entries(fields).map(([name, value]) => html`<input type="hidden" name="${name}" value="${value}" />`)}
    ${asks}
    <div class="bar"><button class="go">${text}</button> <a class="b" data-close href="${cancel}">Cancel</a></div>
  </form>`
}
