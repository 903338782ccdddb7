import { html, type Markup } from '@millrace/base'
import type { Series } from '@millrace/diagnostics'

const WIDTH = 64
const HEIGHT = 16
const MAX_POINTS = 64

/** A sparkline for a table row. It shows the trend; the number next to it shows the value. */
export function spark({ values }: Series, tone: 'a' | 'e' | '' = ''): Markup {
  const step = Math.max(1, Math.ceil(values.length / MAX_POINTS))
  const points = Array.from(values).filter((_, at) => at % step === 0)
  const known = points.filter((value) => !Number.isNaN(value))
  if (known.length < 2) return html``
  const max = Math.max(...known, Number.MIN_VALUE)
  const path = lineThrough(
    points.map((value, at) => [(WIDTH * at) / (points.length - 1), HEIGHT - 1 - ((HEIGHT - 2) * value) / max]),
  )
  return html`<svg class="spark" viewBox="0 0 ${WIDTH} ${HEIGHT}" aria-hidden="true">
    <path class="${tone}" d="${path}" />
  </svg>`
}

/** The commands of an SVG path. A point that is not a number leaves a gap. */
export function lineThrough(points: readonly (readonly [x: number, y: number])[]): string {
  let isDrawing = false
  return points
    .map(([x, y]) => {
      if (Number.isNaN(y)) {
        isDrawing = false
        return ''
      }
      const command = `${isDrawing ? 'L' : 'M'}${round(x)} ${round(y)}`
      isDrawing = true
      return command
    })
    .join('')
}

function round(value: number): number {
  return Number(value.toFixed(1))
}
