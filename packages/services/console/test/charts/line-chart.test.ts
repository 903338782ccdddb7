import { expect, test } from 'vitest'
import { type ChartLine, lineChart } from '../../src/charts/line-chart.ts'
import { byteScale } from '../../src/charts/scales.ts'
import { historyWindow, timeTicks } from '../../src/charts/time-ticks.ts'

const HOUR_MS = 3_600_000
const NOW_MS = Date.UTC(2026, 11, 23, 14, 32)
const SCALE = { top: 10, levels: [{ value: 10, text: '10' }] }

function chart(lines: readonly ChartLine[]): string {
  return lineChart({
    says: 'Written <now>',
    fromMs: NOW_MS - HOUR_MS,
    toMs: NOW_MS,
    nowMs: NOW_MS,
    scale: SCALE,
    lines,
  }).text
}

function line(values: readonly number[], text = 'written'): ChartLine {
  return { series: { startMs: NOW_MS - HOUR_MS, stepMs: HOUR_MS / (values.length - 1), values }, text, tone: '' }
}

test('a line goes from the left edge to the right one, and the greatest value is at the top', () => {
  expect(chart([line([0, 5, 10])])).toContain('d="M0 100L500 50L1000 0"')
})

test('an unknown value leaves a gap in the line', () => {
  expect(chart([line([0, Number.NaN, 10, 10, 10])])).toContain('d="M0 100M500 0L750 0L1000 0"')
})

test('a line without any value is not drawn', () => {
  expect(chart([line([Number.NaN, Number.NaN], 'nothing')])).not.toContain('nothing')
})

test('the names of lines that end at the same position do not cover each other', () => {
  const text = chart(['a', 'b', 'c', 'd'].map((name) => line([0, 0], name)))
  const positions = Array.from(text.matchAll(/class="s\s*"[^>]*y="([\d.]+)%"/g), ([, y]) => Number(y)).toSorted(
    (a, b) => a - b,
  )
  expect(positions).toHaveLength(4)
  for (const [at, position] of positions.entries())
    expect(position - (positions[at - 1] ?? -100)).toBeGreaterThanOrEqual(10.9)
  expect(positions.at(-1)).toBeLessThanOrEqual(100)
})

test('a peak stays visible when there are more values than points', () => {
  const values = Array.from({ length: 3_601 }, (_, at) => (at === 1_234 ? 10 : 0))
  const path = /<path class="" d="([^"]+)"/.exec(chart([line(values)]))?.[1] ?? ''
  expect(path).toMatch(/L[\d.]+ 0(?!\d)/)
  expect(path.length).toBeLessThan(5_000)
})

test('the texts of a chart are escaped', () => {
  expect(chart([line([1, 2], '<b>orders</b>')])).toContain('&lt;b&gt;orders&lt;/b&gt;')
  expect(chart([])).toContain('aria-label="Written &lt;now&gt;"')
})

test.each([
  [9.1e6, 'MB', ['4', '8', '12'], 12e6],
  [0, 'B', ['1', '2', '3'], 3],
  [2_500, 'kB', ['1', '2', '3'], 3_000],
  [999, 'kB', ['0.4', '0.8', '1.2'], 1_200],
])('a scale for %d bytes has round numbers', (max, unit, texts, top) => {
  const scale = byteScale(max)
  expect(scale.unit).toBe(unit)
  expect(scale.levels.map(({ text }) => text)).toEqual(texts)
  expect(scale.top).toBe(top)
})

test('the times below a chart are round, and a day has its name where it begins', () => {
  const texts = (fromMs: number, toMs: number): readonly string[] =>
    timeTicks({ fromMs, toMs, nowMs: NOW_MS }).map(({ text }) => text)
  expect(texts(NOW_MS - HOUR_MS, NOW_MS)).toEqual(['13:45', '14:00', '14:15', '14:30'])
  expect(texts(NOW_MS - HOUR_MS, NOW_MS + 24 * HOUR_MS)).toEqual(['now', '18:00', 'Thu', '06:00', '12:00'])
})

test('a chart is as long as what the console has seen, up to an hour', () => {
  const nowMs = Date.UTC(2026, 0, 1, 12)
  const since = (minutes: number, unknown = 0) => ({
    startMs: nowMs - minutes * 60_000,
    stepMs: 60_000,
    values: Array.from({ length: minutes }, (_, at) => (at < unknown ? Number.NaN : 1)),
  })
  expect(historyWindow([since(2)], nowMs)).toEqual({ fromMs: nowMs - 300_000, text: 'last 5 minutes' })
  expect(historyWindow([since(2), since(6)], nowMs).text).toBe('last 15 minutes')
  expect(historyWindow([since(60, 56)], nowMs).text).toBe('last 5 minutes')
  expect(historyWindow([since(16)], nowMs)).toEqual({ fromMs: nowMs - 3_600_000, text: 'last hour' })
})
