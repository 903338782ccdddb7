import type { Availability } from '../types.ts'
import type { PageDocument, PageElement } from './browser.ts'
import type { PageData } from './page-data.ts'

export interface TimelineData extends Pick<
  PageData,
  'seconds' | 'healed' | 'succeeded' | 'failed' | 'unknown' | 'bars' | 'gaps' | 'availability'
> {
  /** The text that explains the red bars to the reader. Default: `no majority`. */
  readonly severeText?: string
}

/**
 * Draws the timeline in the browser. The page embeds the source of this class, so it must be self-contained.
 */
export class Timeline {
  private readonly document: PageDocument
  private readonly data: TimelineData
  private readonly root: PageElement
  private from = 0
  private to: number
  /** The times that belong to the selected violation. */
  private marks: readonly number[] = []
  private readonly left = 92
  private readonly right = 24
  private readonly rowHeight = 18
  private readonly chartHeight = 170
  private readonly lostHeight = 44

  constructor(document: PageDocument, data: TimelineData) {
    this.document = document
    this.data = data
    this.to = data.seconds
    this.root = document.getElementById('timeline')
    this.selectByPointer()
    document.getElementById('whole').addEventListener('click', () => this.show(0, data.seconds))
    this.draw()
  }

  /** Shows a part of the run, and marks times in it. */
  show(from: number, to: number, marks: readonly number[] = this.marks): void {
    const { seconds } = this.data
    this.from = Math.max(0, Math.min(from, seconds - 1))
    this.to = Math.min(seconds, Math.max(to, this.from + 1))
    this.marks = marks
    this.draw()
  }

  draw(): void {
    const { data, chartHeight, lostHeight } = this
    const width = this.root.clientWidth
    const top = this.barsHeight + 14 + this.latencyHeight
    const height = top + chartHeight + lostHeight + 24
    const svg = this.shape('svg', { width, height, viewBox: `0 0 ${width} ${height}`, role: 'img' })
    svg.setAttribute('aria-label', 'Operations per second and faults over the run')
    this.drawGaps(svg, data.gaps, top)
    this.drawAxis(svg, top)
    this.drawCounts(svg, top)
    if (data.availability !== undefined) this.drawLatency(svg, data.availability)
    this.drawBars(svg)
    if (data.healed > this.from && data.healed < this.to) this.drawLine(svg, data.healed, 'healed', 'faults healed')
    for (const mark of this.marks) if (mark >= this.from && mark <= this.to) this.drawLine(svg, mark, 'mark', '')
    this.root.replaceChildren(svg)
    this.document.getElementById('whole').hidden = this.from === 0 && this.to === data.seconds
  }

  /** Dragging across the timeline zooms in on that range. */
  private selectByPointer(): void {
    const { root } = this
    let start: number | null = null
    root.addEventListener('pointerdown', ({ clientX, pointerId }) => {
      start = this.timeAt(clientX)
      root.setPointerCapture(pointerId)
    })
    root.addEventListener('pointerup', ({ clientX }) => {
      const end = this.timeAt(clientX)
      if (start !== null && Math.abs(this.x(end) - this.x(start)) > 5)
        this.show(Math.min(start, end), Math.max(start, end))
      start = null
    })
  }

  private get barsHeight(): number {
    return this.data.bars.reduce((max, { row }) => Math.max(max, row + 1), 0) * this.rowHeight
  }

  private get latencyHeight(): number {
    return this.data.availability === undefined ? 0 : 190
  }

  private x(second: number): number {
    const { from, to, left } = this
    return left + ((second - from) / (to - from)) * (this.root.clientWidth - left - this.right)
  }

  private timeAt(clientX: number): number {
    const { from, to, left, root } = this
    const part = (clientX - root.getBoundingClientRect().left - left) / (root.clientWidth - left - this.right)
    return from + Math.min(1, Math.max(0, part)) * (to - from)
  }

  private drawBars(svg: PageElement): void {
    const { rowHeight, left } = this
    // A label may extend past its bar, up to the next bar in the row.
    const ends = new Map<number, number>()
    for (const { row, label, kind, detail, from, to, majority } of this.data.bars.toReversed()) {
      const y = row * rowHeight
      if (label !== undefined) this.text(svg, label, { x: left - 8, y: y + 13, class: 'row' })
      if (to < this.from || from > this.to) continue
      const start = Math.max(left, this.x(from))
      const width = Math.max(2, this.x(Math.min(to, this.to)) - start)
      const bar = this.shape('rect', { x: start, y: y + 2, width, height: rowHeight - 4, rx: 2 })
      bar.setAttribute('class', majority ? 'fault' : 'fault severe')
      const title = this.shape('title', {})
      const rest = majority ? '' : `, ${this.data.severeText ?? 'no majority'}`
      title.textContent = `${kind}, ${detail}${rest}: ${this.clock(from)} to ${this.clock(to)}`
      bar.append(title)
      svg.append(bar)
      const available = (ends.get(row) ?? this.root.clientWidth) - start
      ends.set(row, start)
      if (available > kind.length * 6.4 + 8) this.text(svg, kind, { x: start + 5, y: y + 13, class: 'bar' })
    }
  }

  private drawLatency(svg: PageElement, { latencyGoalMs, medianMs, maxMs, slowPeriods }: Availability): void {
    const top = this.barsHeight + 14
    // The scale is logarithmic, from 1 ms to 100 s.
    const y = (ms: number): number => top + this.chartHeight * (1 - Math.min(5, Math.log10(Math.max(1, ms))) / 5)
    const rule = (ms: number, kind: string): void => {
      svg.append(this.shape('line', { x1: this.left, x2: this.x(this.to), y1: y(ms), y2: y(ms), class: kind }))
      this.text(svg, ms < 1_000 ? `${ms} ms` : `${ms / 1_000} s`, { x: this.left - 8, y: y(ms) + 4, class: 'row' })
    }
    const periods = slowPeriods.map(({ startedUs, endedUs }) => ({ from: startedUs / 1e6, to: endedUs / 1e6 }))
    this.drawGaps(svg, periods, top)
    this.text(svg, 'write latency', { x: this.left - 8, y: top + 12, class: 'row' })
    for (const ms of [1, 10, 100, 1_000, 10_000]) if (Math.abs(y(ms) - y(latencyGoalMs)) > 12) rule(ms, 'grid')
    rule(latencyGoalMs, 'goal')
    for (const [name, series] of Object.entries({ slowest: maxMs, median: medianMs })) {
      const steps = series.map((ms, second) => {
        if (ms === null || second + 1 <= this.from || second >= this.to) return ''
        const command = second > this.from && series[second - 1] !== null ? 'L' : 'M'
        return `${command}${this.x(Math.max(this.from, second))} ${y(ms)}H${this.x(Math.min(this.to, second + 1))}`
      })
      svg.append(this.shape('path', { d: steps.join(''), class: name }))
    }
  }

  private drawGaps(svg: PageElement, gaps: TimelineData['gaps'], top: number): void {
    for (const { from, to } of gaps) {
      if (to < this.from || from > this.to) continue
      const start = this.x(Math.max(from, this.from))
      const width = this.x(Math.min(to, this.to)) - start
      svg.append(this.shape('rect', { x: start, y: top, width, height: this.chartHeight, class: 'gap' }))
      const label = `${(to - from).toFixed(1)} s`
      if (width > 40) this.text(svg, label, { x: start + width / 2, y: top + 12, class: 'gap-time' })
    }
  }

  /**
   * Draws the operation counts. Columns are at least three pixels wide, and show the mean if they span several seconds.
   */
  private drawCounts(svg: PageElement, top: number): void {
    const { data, chartHeight, lostHeight } = this
    const first = Math.floor(this.from)
    const step = Math.max(1, Math.ceil(((this.to - this.from) * 3) / (this.root.clientWidth - this.left)))
    const columns: number[] = []
    for (let second = first - (first % step); second < this.to; second += step) columns.push(second)
    const mean = (counts: readonly number[]): number[] =>
      columns.map((at) => {
        const part = counts.slice(at, at + step)
        return part.reduce((sum, count) => sum + count, 0) / part.length
      })
    const layers = data.succeeded.map(({ counts }) => mean(counts))
    const max = this.highest(layers)
    const base = top + chartHeight
    this.stack(svg, layers, { columns, step, base, scale: -chartHeight / max, name: 'kind' })
    const lost = [mean(data.failed), mean(data.unknown)]
    const maxLost = this.highest(lost)
    this.stack(svg, lost, { columns, step, base: base + 1, scale: (lostHeight - 8) / maxLost, name: 'lost' })
    this.text(svg, `${this.short(max)}/s`, { x: this.left - 8, y: top + 10, class: 'row' })
    this.text(svg, 'succeeded', { x: this.left - 8, y: base - 4, class: 'row' })
    this.text(svg, 'did not', { x: this.left - 8, y: base + 14, class: 'row' })
    if (maxLost > 1)
      this.text(svg, `${this.short(maxLost)}/s`, { x: this.left - 8, y: base + lostHeight - 6, class: 'row' })
  }

  private highest(layers: readonly (readonly number[])[]): number {
    const sums = (layers[0] ?? []).map((_, at) => layers.reduce((sum, layer) => sum + (layer[at] ?? 0), 0))
    return sums.reduce((max, sum) => Math.max(max, sum), 1)
  }

  /** Draws a stacked step chart, with one path per layer. */
  private stack(
    svg: PageElement,
    layers: readonly (readonly number[])[],
    { columns, step, base, scale, name }: Stack,
  ): void {
    const sums = columns.map(() => 0)
    for (const [layer, counts] of layers.entries()) {
      const path = columns.map((second, at) => {
        const [start, end] = [Math.max(this.from, second), Math.min(this.to, second + step)].map((time) => this.x(time))
        const low = base + (sums[at] ?? 0) * scale
        const high = low + (counts[at] ?? 0) * scale
        sums[at] = (sums[at] ?? 0) + (counts[at] ?? 0)
        return low === high
          ? ''
          : `M${start?.toFixed(1)} ${low.toFixed(1)}V${high.toFixed(1)}H${end?.toFixed(1)}V${low.toFixed(1)}Z`
      })
      svg.append(this.shape('path', { d: path.join(''), class: `${name}-${layer}` }))
    }
  }

  private drawAxis(svg: PageElement, top: number): void {
    const { chartHeight, lostHeight, from, to } = this
    const bottom = top + chartHeight + lostHeight
    const steps = [1, 2, 5, 10, 30, 60, 120, 300, 600, 1_800, 3_600]
    const step = steps.find((each) => (to - from) / each <= 12) ?? 7_200
    for (let second = Math.ceil(from / step) * step; second <= to; second += step) {
      const x = this.x(second)
      svg.append(this.shape('line', { x1: x, x2: x, y1: top - this.latencyHeight, y2: bottom, class: 'grid' }))
      this.text(svg, this.clock(second), { x, y: bottom + 16, class: 'time' })
    }
    const y = top + chartHeight + 0.5
    svg.append(this.shape('line', { x1: this.left, x2: this.x(to), y1: y, y2: y, class: 'base' }))
  }

  private drawLine(svg: PageElement, second: number, kind: string, label: string): void {
    const x = this.x(second)
    const bottom = this.barsHeight + 14 + this.latencyHeight + this.chartHeight + this.lostHeight
    svg.append(this.shape('line', { x1: x, x2: x, y1: 0, y2: bottom, class: kind }))
    if (label !== '') this.text(svg, label, { x: x - 5, y: this.barsHeight + 24, class: 'row' })
  }

  private text(svg: PageElement, text: string, attributes: Readonly<Record<string, string | number>>): void {
    const element = this.shape('text', attributes)
    element.textContent = text
    svg.append(element)
  }

  private shape(name: string, attributes: Readonly<Record<string, string | number>>): PageElement {
    const element = this.document.createElementNS('http://www.w3.org/2000/svg', name)
    for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, String(value))
    return element
  }

  private short(count: number): string {
    return count < 10 ? String(Math.round(count * 10) / 10) : Math.round(count).toLocaleString('en-US')
  }

  private clock(second: number): string {
    const whole = Math.floor(second)
    const two = (number: number): string => String(number).padStart(2, '0')
    const minutes = `${two(Math.floor(whole / 60) % 60)}:${two(whole % 60)}`
    return whole < 3_600 ? minutes : `${Math.floor(whole / 3_600)}:${minutes}`
  }
}

interface Stack {
  /** The start time of each column, in seconds. */
  readonly columns: readonly number[]
  readonly step: number
  readonly base: number
  /** The vertical scale: the height in pixels of one operation per second. */
  readonly scale: number
  readonly name: string
}
