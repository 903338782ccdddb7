import { describe, expect, it } from 'vitest'
import { growthPerHour } from '../../src/watch/broker-tracker.ts'
import { parseSamples } from '../../src/watch/metrics-text.ts'
import { OffsetHistory } from '../../src/watch/offset-history.ts'
import { Samples } from '../../src/watch/samples.ts'

const MINUTE = 60_000

describe('the offset history of a partition', () => {
  it('estimates when a record was written, also after hours without records', () => {
    const trail = new OffsetHistory()
    const add = (minutes: number, offset: number) => trail.add({ timeMs: minutes * MINUTE, offset })
    for (let at = 0; at <= 10; at++) add(at, 100 * at)
    for (let at = 11; at <= 300; at++) add(at, 1_000)
    add(301, 1_100)
    expect((trail.writtenAt(549) as number) / MINUTE).toBeCloseTo(5.5)
    expect((trail.writtenAt(1_049) as number) / MINUTE).toBeCloseTo(300.5)
    expect(trail.writtenAt(1_100)).toBeNull()
  })

  it('spans days with few samples, with an error proportional to the age', () => {
    const trail = new OffsetHistory()
    const minutes = 3 * 24 * 60
    for (let at = 0; at <= minutes; at++) trail.add({ timeMs: at * MINUTE, offset: at * at })
    for (const age of [5, 60, 600, 3_000]) {
      const written = trail.writtenAt((minutes - age) ** 2) as number
      expect(Math.abs(minutes - written / MINUTE - age)).toBeLessThan(0.2 * age + 1)
    }
  })

  it("includes older offsets from the brokers' time index", () => {
    const trail = new OffsetHistory()
    trail.add({ timeMs: 100 * MINUTE, offset: 500 })
    expect(trail.covers(100)).toBe(false)
    trail.addOlder([
      { timeMs: 0, offset: 0 },
      { timeMs: 50 * MINUTE, offset: 500 },
    ])
    expect(trail.covers(100)).toBe(true)
    expect((trail.writtenAt(99) as number) / MINUTE).toBeCloseTo(10)
  })

  it('starts over when the end offset decreases', () => {
    const trail = new OffsetHistory()
    trail.add({ timeMs: 0, offset: 500 })
    trail.add({ timeMs: MINUTE, offset: 3 })
    expect(trail.covers(2)).toBe(false)
    expect(trail.covers(3)).toBe(true)
  })
})

describe('samples', () => {
  it('are the last hour at even intervals, with gaps where nothing was known', () => {
    const samples = new Samples(MINUTE)
    expect(samples.series().values).toHaveLength(0)
    for (const at of [100, 101, 104]) samples.add(at * MINUTE + 7, at)
    expect(samples.series()).toEqual({
      startMs: 100 * MINUTE,
      stepMs: MINUTE,
      values: Float64Array.of(100, 101, Number.NaN, Number.NaN, 104),
    })
    for (let at = 105; at < 300; at++) samples.add(at * MINUTE, at)
    const { startMs, values } = samples.series()
    expect([startMs / MINUTE, values.length, values[0], values[59]]).toEqual([240, 60, 240, 299])
  })

  it("yield a disk's growth rate despite jumps, and no rate if there are too few", () => {
    const series = (values: number[]) => ({ startMs: 0, stepMs: MINUTE, values })
    expect(growthPerHour(series([1, 2, 3]))).toBeNull()
    const steps = Array.from({ length: 60 }, (_, at) => at * 10 - (at % 5))
    expect(growthPerHour(series(steps))).toBeGreaterThan(590)
    expect(growthPerHour(series(steps))).toBeLessThan(610)
  })
})

it('the samples of a metric are found in the text of a node, with their labels', () => {
  const text = [
    '# HELP a_total A.\n# TYPE a_total counter\na_total 7',
    String.raw`# HELP a_total_more B.
# TYPE a_total_more counter
a_total_more{group="x\"y\\n",reason="left"} 2
a_total_more{group="z",reason=""} 1e3`,
    '# HELP c C.\n# TYPE c gauge\nc 1\n',
  ].join('\n')
  expect([...parseSamples(`\n${text}`, 'a_total')]).toEqual([{ labels: [], value: 7 }])
  expect([...parseSamples(text, 'a_total_more')]).toEqual([
    { labels: ['x"y\\n', 'left'], value: 2 },
    { labels: ['z', ''], value: 1000 },
  ])
  expect([...parseSamples(text, 'nothing')]).toEqual([])
})
