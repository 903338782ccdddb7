// The parts that the pages of `millrace chaos` and `millrace chaos service` share.
import { html, Markup, type MarkupPart, scriptData } from '@millrace/base'
import { STYLE } from './style.ts'
import { Timeline, type TimelineData } from './timeline.ts'

interface Page {
  readonly title: string
  readonly body: MarkupPart
  readonly data: TimelineData
  /** Further rules of the style sheet, and further code, which may use `data` and `timeline`. */
  readonly style?: string
  readonly script?: string
}

/** The script that runs in the browser. */
const SCRIPT = `
const data = JSON.parse(document.getElementById('data').textContent)
const timeline = new (${String(Timeline)})(document, data)
for (const event of ['resize', 'beforeprint']) addEventListener(event, () => timeline.draw())
`

/** Renders a self-contained HTML page. Its body must have a timeline. */
export function renderDocument({ title, body, data, style = '', script = '' }: Page): string {
  const page = html`<html lang="en">
    <head>
      <meta charset="utf-8" />
      <meta name="viewport" content="width=device-width" />
      <title>${title}</title>
      <style>
        ${new Markup(STYLE + style)}
      </style>
    </head>
    <body>
      ${body}
      <script type="application/json" id="data">
        ${scriptData(data)}
      </script>
      <script>
        ${new Markup(SCRIPT + script)}
      </script>
    </body>
  </html>`
  return `<!doctype html>\n${page.text}`
}

export function renderVerdict(verdict: string, text: string): Markup {
  return html`<h1 class="${verdict === 'passed' ? 'good' : verdict === 'failed' ? 'bad' : 'unsure'}">${text}</h1>`
}

/** `colors` has the color of each name in the legend. */
export function renderTimeline(title: string, colors: readonly (readonly [string, string])[], caption: string): Markup {
  return html`<section id="run">
    <div class="head">
      <h2>${title}</h2>
      ${colors.map(([name, color]) => html`<span class="key" style="--dot: var(--${color})">${name}</span>`)}
      <button id="whole" hidden>Whole run</button>
    </div>
    <div id="timeline"><noscript>The timeline needs JavaScript.</noscript></div>
    <p class="soft">${caption} Drag across a range to zoom in.</p>
  </section>`
}

export function renderTitles(titles: readonly string[], style = ''): readonly Markup[] {
  return titles.map((title) => html`<th class="${style}">${title}</th>`)
}
