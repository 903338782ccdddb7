import type { Operation } from '@millrace/history-checker'
import { describe, expect, it } from 'vitest'
import { type PageData, buildPageData } from '../../src/page/page-data.ts'
import { renderPage } from '../../src/page/render-page.ts'
import { historyLines } from '../../src/run/report-files.ts'
import type { ChaosReport } from '../../src/types.ts'
import { madeReport } from './made-report.ts'

const S = 1_000_000

/** Builds a report with one fault and one violation, using `text` for every string. */
function reportWith(text: string): ChaosReport {
  const operation: Operation = {
    client: text,
    kind: 'send',
    invokedUs: 1 * S,
    endedUs: 2 * S,
    outcome: 'ok',
    topic: text,
    partition: 0,
    values: [{ value: text, offset: 0 }],
  }
  return {
    verdict: 'failed',
    reasons: [],
    schedule: { minutes: 1, nodes: 3, kinds: ['kill'] },
    seed: 1,
    environment: 'own',
    version: text,
    startedMs: 0,
    healedUs: 8 * S,
    readUs: 9 * S,
    faults: [{ kind: 'kill', detail: text, startedUs: 3 * S, endedUs: 5 * S, majority: true, succeeded: 0 }],
    skipped: [{ kind: 'power-cut', reason: text }],
    history: [operation],
    violations: [{ invariant: text, message: `${text}: ${text}\n  ${text}`, operations: [operation] }],
  }
}

function tagsOf(page: string): readonly string[] {
  return page.match(/<[a-z!/][^>]*/gi) ?? []
}

function verdict(report: ChaosReport): string {
  return /<h1[^>]*>([^<]*)/.exec(renderPage(report))?.[1] ?? ''
}

describe('the page of a chaos run', () => {
  it('contains no markup from the report', () => {
    const plain = tagsOf(renderPage(reportWith('text')))
    for (const hostile of [
      '<img src=x onerror=alert(1)>',
      '</script><script>alert(1)</script>',
      '"><b>',
      "' onclick='alert(1)",
      '<!-- <script>',
    ])
      expect(tagsOf(renderPage(reportWith(hostile)))).toEqual(plain)
  })

  it('begins with the verdict', () => {
    const bad = reportWith('text')
    const good = { ...bad, violations: [] }
    const totals = { acknowledged: 9, lost: 3, doubled: 2, reordered: 1, unread: 0 }
    expect(verdict({ ...bad, verdict: 'failed', totals })).toBe(
      'Failed: 3 lost, 2 doubled and 1 reordered of 9 acknowledged records.',
    )
    expect(verdict({ ...good, verdict: 'passed' })).toBe('Passed: no violation in 1 operation under 1 fault.')
    expect(verdict({ ...good, verdict: 'inconclusive' })).toMatch(/^Inconclusive/)
    expect(verdict(bad)).toBe('Failed: 1 violation in 1 operation under 1 fault.')
  })

  it('has the command for the same faults', () => {
    const schedule = { minutes: 2, nodes: 5, kinds: ['kill', 'pause'] as const }
    const report = { ...reportWith('x'), environment: 'processes' as const }
    expect(renderPage({ ...report, schedule })).toContain(
      'millrace chaos --seed 1 --minutes 2 --in processes --nodes 5 --faults kill,pause<',
    )
    expect(renderPage({ ...reportWith('x'), schedule: { ...schedule, nodes: 0, kinds: [] } })).toContain(
      '--minutes 2 --bootstrap HOST:PORT<',
    )
  })

  it('refers to nothing outside of itself', () => {
    const page = renderPage(madeReport({ seed: 1, seconds: 60, operationsPerSecond: 20, loses: true }))
    expect(page.replaceAll('http://www.w3.org/2000/svg', '')).not.toMatch(/https?:|<link|src=|@import|url\(/)
  })

  it('stays small, however many operations there are', () => {
    const report = madeReport({ seed: 1, seconds: 600, operationsPerSecond: 100, loses: true })
    const all = [...historyLines(report)].reduce((length, line) => length + line.length, 0)
    expect(renderPage(report).length).toBeLessThan(all / 10)
  })
})

describe('the data of the timeline', () => {
  const report = madeReport({ seed: 2, seconds: 120, operationsPerSecond: 50, loses: true })
  const data = buildPageData(report)

  it('counts every request in the second of its end', () => {
    const sum = (counts: readonly number[]): number => counts.reduce((all, count) => all + count, 0)
    const { succeeded, failed, unknown } = data
    const outcomes = Map.groupBy(report.history, ({ outcome }) => outcome)
    expect(sum(succeeded.map(({ counts }) => sum(counts)))).toBe(outcomes.get('ok')?.length)
    expect(sum(failed)).toBe(outcomes.get('fail')?.length)
    expect(sum(unknown)).toBe(outcomes.get('info')?.length)
    expect(succeeded.every(({ counts }) => counts.length === data.seconds)).toBe(true)
  })

  it('has the operations that contradict each other among those around a violation', () => {
    expect(data.violations.length).toBeGreaterThan(0)
    for (const { own, around } of data.violations) {
      expect(own.length).toBeGreaterThan(0)
      expect(around).toEqual(expect.arrayContaining([...own]))
      expect(around.length).toBeGreaterThan(own.length)
    }
  })

  it('marks the times without a successful write', () => {
    const write = (second: number, outcome: Operation['outcome'] = 'ok'): Operation => ({
      ...(reportWith('text').history[0] as Operation),
      invokedUs: second * S,
      endedUs: (second + 0.1) * S,
      outcome,
    })
    const gaps = (...history: readonly Operation[]): PageData['gaps'] =>
      buildPageData({ ...reportWith('text'), history, violations: [] }).gaps
    expect(gaps()).toEqual([])
    expect(gaps(write(1), write(2), write(3))).toEqual([])
    expect(gaps(write(1), write(3, 'fail'), write(6))).toEqual([{ from: 1.1, to: 6.1 }])
    expect(gaps(write(1, 'info'), write(5, 'info'))).toEqual([{ from: 1, to: 5 }])
  })

  it('has a row for each node, and one for the links', () => {
    const faults = ['nodes 1, 2', 'node 2', '1 ↔ 3', 'all links, 100 ms'].map((detail, at) => ({
      ...(report.faults[0] as ChaosReport['faults'][number]),
      detail,
      startedUs: at * S,
      endedUs: (at + 0.5) * S,
    }))
    const { bars } = buildPageData({ ...report, faults })
    expect(bars.map(({ row, label = '', detail }) => `${row} ${label} ${detail}`)).toEqual([
      '0 node 1 nodes 1, 2',
      '1 node 2 nodes 1, 2',
      '1  node 2',
      '2 links 1 ↔ 3',
      '2  all links, 100 ms',
    ])
  })
})

describe('the lines of a history', () => {
  it('are JSON, one for each operation', () => {
    const report = madeReport({ seed: 3, seconds: 10, operationsPerSecond: 10, loses: false })
    const lines = [...historyLines(report)]
    expect(lines.every((line) => line.endsWith('\n'))).toBe(true)
    expect(lines.map((line) => JSON.parse(line) as Operation)).toEqual(report.history)
  })
})
