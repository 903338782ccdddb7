import { html, type Markup, type MarkupPart } from '@millrace/base'

export interface Column<Row> {
  readonly header: MarkupPart
  readonly cell: (row: Row) => MarkupPart
}

interface TableOptions<Row> {
  /** The CSS classes of the table. */
  readonly style?: string
  readonly caption?: MarkupPart
  /** A remark in small print beside the caption. */
  readonly note?: MarkupPart
  readonly rowStyle?: (row: Row) => string | false
}

/** Renders a table. A column that is `false` is left out, which allows conditional columns. */
export function dataTable<Row>(
  { style = '', caption = null, note = false, rowStyle }: TableOptions<NoInfer<Row>>,
  rows: readonly Row[],
  columns: readonly (Column<NoInfer<Row>> | false)[],
): Markup {
  const shown = columns.filter((entry) => entry !== false)
  const renderRow = (row: Row): Markup =>
    html`<tr${classAttribute(rowStyle?.(row) ?? false)}>${shown.map(({ cell }) => [cell(row), '\n'])}</tr>`
  return html`<table${classAttribute(style)}>
    ${
      caption !== null &&
      html`<caption>
        ${caption} ${note !== false && html`<small>${note}</small>`}
      </caption>`
    }
    <thead><tr>${shown.map(({ header }) => [header, '\n'])}</tr></thead>
    <tbody>${rows.map(renderRow)}</tbody>
  </table>`
}

/**
 * Defines a column, which has no header cell if its title is null. The CSS classes in `style` apply to the whole
 * column: `r` aligns it to the right, and `wide` hides it on narrow screens. Those from `cellStyle` apply to one cell.
 */
export function column<Row>(
  title: MarkupPart,
  content: (row: Row) => MarkupPart,
  style = '',
  cellStyle?: (row: Row) => string | false,
): Column<Row> {
  return {
    header: title === null ? html`<td></td>` : html`<th${classAttribute(style)}>${title}</th>`,
    cell: (row) => html`<td${classAttribute(style, cellStyle?.(row) ?? false)}>${content(row)}</td>`,
  }
}

/** Defines the column that names each row, which screen readers announce with the other cells. */
export function rowHeader<Row>(title: MarkupPart, content: (row: Row) => MarkupPart): Column<Row> {
  return { ...column(title, content), cell: (row) => html`<th scope="row">${content(row)}</th>` }
}

function classAttribute(...styles: readonly (string | false)[]): Markup | false {
  const names = styles.filter(Boolean).join(' ')
  return names !== '' && html` class="${names}"`
}

/** Renders a heading and an explanation in place of a table or chart that has no data. */
export function emptySection(title: string, why: MarkupPart): Markup {
  return html`<h2>${title}</h2>
    <p class="foot">${why}</p>`
}

export function factList(facts: readonly (readonly MarkupPart[])[]): Markup {
  const entries = facts.map(
    ([name = '', value = '']) =>
      html`<dt>${name}</dt>
        <dd>${value}</dd>`,
  )
  return html`<dl class="facts">${entries}</dl>`
}
