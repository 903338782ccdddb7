/** A table whose first row is the header, and whose first column holds the row names. */
export type Table = readonly (readonly string[])[]

const WIDTH = 760
const NAME_WIDTH = 250
const BAR_WIDTH = 320
const LINE_HEIGHT = 14

/** The background is transparent, and the colours are legible on both light and dark pages. */
const STYLE = `text { font: 13px system-ui, sans-serif; fill: #768390 }
.title { font-weight: 600 }
.small { font-size: 11px }
.other { fill: #8c959f }
.own { fill: #2da44e }`

/**
 * Draws a bar for each number in a table, as SVG. The first column of numbers is highlighted as Millrace's. `scale` is
 * the value of a full bar, by default the largest in its row.
 */
export function barChart(title: string, [head = [], ...rows]: Table, scale?: number): string {
  const shapes = [
    `<text class="title" x="${NAME_WIDTH}" y="16">${title}</text>`,
    ...(scale === undefined
      ? [`<text class="small" x="${NAME_WIDTH}" y="32">Each group of bars has its own scale.</text>`]
      : []),
  ]
  let top = 46
  for (const [name, ...cells] of rows) {
    const bars = cells
      .map((cell, column) => ({ cell, column, value: Number.parseFloat(cell.replaceAll(',', '')) }))
      .filter(({ value }) => value >= 0)
    // Skip rows with only one number, because there is nothing to compare.
    if (bars.length < 2) continue
    const max = scale ?? Math.max(...bars.map(({ value }) => value))
    shapes.push(`<text x="${NAME_WIDTH - 10}" y="${top + 10}" text-anchor="end">${name}</text>`)
    for (const { cell, column, value } of bars) {
      const width = Math.ceil((value / max) * BAR_WIDTH)
      shapes.push(
        `<rect class="${column === 0 ? 'own' : 'other'}" x="${NAME_WIDTH}" y="${top}" width="${width}" height="11"/>`,
        `<text class="small" x="${NAME_WIDTH + width + 6}" y="${top + 10}">${cell} · ${head[column + 1]}</text>`,
      )
      top += LINE_HEIGHT
    }
    top += LINE_HEIGHT
  }
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${top}" viewBox="0 0 ${WIDTH} ${top}" role="img">`,
    `<title>${title}</title>`,
    `<style>${STYLE}</style>`,
    ...shapes,
    '</svg>\n',
  ].join('\n')
}
