import type { PageDocument, PageElement } from './browser.ts'
import type { Row } from './excerpt.ts'
import type { PageData } from './page-data.ts'
import type { Timeline } from './timeline.ts'

/**
 * The table of operations in the browser, with its filters and the buttons of the violations. The page embeds the
 * source of this class, so it must be self-contained.
 */
export class Operations {
  private readonly document: PageDocument
  private readonly data: PageData
  private readonly timeline: Timeline
  /** The selected violation; null shows the sample. */
  private selected: number | null = null
  private readonly filters = ['client', 'partition', 'kind', 'outcome'] as const

  constructor(document: PageDocument, data: PageData, timeline: Timeline) {
    this.document = document
    this.data = data
    this.timeline = timeline
    for (const name of this.filters) document.getElementById(name).addEventListener('change', () => this.list())
    for (const button of document.querySelectorAll('[data-violation]'))
      button.addEventListener('click', () => this.select(Number(button.dataset['violation'])))
    document.getElementById('sample').addEventListener('click', () => this.select(null))
    this.fillFilters()
    this.list()
  }

  /** Shows what happened around a violation, here and on the timeline. */
  private select(violation: number | null): void {
    const { document, data, timeline } = this
    this.selected = violation
    for (const button of document.querySelectorAll('[data-violation]'))
      button.setAttribute('aria-pressed', String(Number(button.dataset['violation']) === violation))
    const own = (data.violations[violation ?? -1]?.own ?? []).map((at) => data.rows[at] as Row)
    const times = own.flatMap(({ from, to }) => (to === null ? [from] : [from, to]))
    if (times.length === 0) timeline.show(0, data.seconds, [])
    else timeline.show(Math.min(...times) - 10, Math.max(...times) + 10, times)
    this.fillFilters()
    this.list()
    if (violation !== null) document.getElementById('run').scrollIntoView()
  }

  private get rows(): readonly number[] {
    const { data, selected } = this
    const around = data.violations[selected ?? -1]?.around ?? []
    return around.length > 0 ? around : data.sample
  }

  /** Fills each filter with the values that occur in the rows. */
  private fillFilters(): void {
    for (const name of this.filters) {
      const all = new Set(this.rows.map((at) => (this.data.rows[at] as Row)[name]))
      const select = this.document.getElementById(name)
      const options = [...all]
        .sort((a, b) => a.localeCompare(b, 'en', { numeric: true }))
        .map((each) => this.option(each, each))
      select.replaceChildren(this.option('', 'all'), ...options)
    }
  }

  private option(value: string, text: string): PageElement {
    const option = this.document.createElement('option')
    option.value = value
    option.textContent = text
    return option
  }

  private list(): void {
    const { document, data, selected } = this
    const wanted = this.filters.map((name) => [name, document.getElementById(name).value] as const)
    const own = new Set(data.violations[selected ?? -1]?.own)
    const shown = this.rows.filter((at) =>
      wanted.every(([name, value]) => value === '' || (data.rows[at] as Row)[name] === value),
    )
    document.getElementById('rows').replaceChildren(...shown.map((at) => this.row(data.rows[at] as Row, own.has(at))))
    const isSample = this.rows === data.sample
    document.getElementById('sample').hidden = selected === null
    const what = isSample ? 'A sample of the whole run' : `Around violation ${(selected ?? 0) + 1}`
    document.getElementById('shown').textContent = `${what}: ${shown.length} of ${this.rows.length} operations`
    const [first] = document.querySelectorAll('#rows .own')
    document.getElementById('list').scrollTop = (first?.offsetTop ?? 0) - 120
  }

  private row({ client, kind, outcome, partition, from, to, details }: Row, isOwn: boolean): PageElement {
    const row = this.document.createElement('tr')
    row.setAttribute('class', `${outcome}${isOwn ? ' own' : ''}`)
    const took = to === null ? 'incomplete' : `${((to - from) * 1_000).toFixed(1)} ms`
    for (const text of [
      from.toFixed(3),
      took,
      client,
      kind,
      partition,
      outcome === 'info' ? 'unknown' : outcome,
      details,
    ]) {
      const cell = this.document.createElement('td')
      cell.textContent = text
      row.append(cell)
    }
    return row
  }
}
