import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { VERSION } from '@millrace/base'
import { beforeEach, describe, expect, it } from 'vitest'
import { withResults } from '../../../scripts/references/benchmarks.ts'
import { publish } from '../../src/harness/report/benchmark.ts'
import type { Result } from '../../src/harness/report/result.ts'
import { median, percentile } from '../../src/harness/report/statistics.ts'

function comparison(row: string, rounds = 3): Result {
  const figures = [
    { row, column: 'Millrace', unit: 's', value: 2.123, rounds: 3, spread: [2, 3] },
    { row, column: 'Kafka', unit: 's', value: 15, rounds },
  ] as const
  return { version: VERSION, commit: 'abc', machine: 'a laptop', others: ['Kafka 4'], heading: 'Measure', figures }
}

describe('published results', () => {
  let directory: string
  const shown = (name: string): string => withResults(`<!--results:${name}-->\n<!--/results-->`, directory)
  const write = (name: string, result: Result): void =>
    writeFileSync(join(directory, `${name}.json`), JSON.stringify(result))
  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'millrace-results-'))
    return () => rmSync(directory, { recursive: true })
  })

  it('shows a figure with its spread and its origin', () => {
    publish('kafka-footprint', comparison('Startup'), directory)
    expect(shown('headline')).toContain('| Startup | 2.12 s (2–3) | 15 s |')
    expect(shown('headline')).toContain(`Millrace ${VERSION} (abc), Kafka 4; a laptop. Medians of 3 rounds`)
  })

  it('neither publishes nor shows a comparison with two rounds of one side', () => {
    expect(publish('a', comparison('Startup', 2), directory)).toEqual(['"Startup" has fewer than 3 rounds of Kafka'])
    expect(shown('a')).toContain('not been measured')
    write('a', comparison('Startup', 2))
    expect(() => shown('a')).toThrow('fewer than 3 rounds')
  })

  it('refuses every figure from another release', () => {
    const old = { ...comparison('Startup'), version: '0.1', commit: null }
    write('a', old)
    for (const name of ['kafka-footprint', 'b']) write(name, { ...old, others: [] })
    for (const name of ['a', 'b', 'headline']) expect(() => shown(name)).toThrow('it measures Millrace 0.1')
  })

  it('marks a headline as a tie if the ranges overlap', () => {
    const result = comparison('Startup')
    const figures = result.figures.map((figure) => (figure.column === 'Kafka' ? { ...figure, value: 2.5 } : figure))
    publish('kafka-footprint', { ...result, figures }, directory)
    expect(shown('headline')).toContain('| Startup (a tie) | 2.12 s (2–3) | 2.5 s |')
  })

  const rates = (row: string, values: Record<string, number>): Result => ({
    ...comparison(row),
    figures: Object.entries(values).map(([column, value]) => ({ row, column, unit: '', value, rounds: 3 })),
  })

  it('does not publish a comparison in which only Millrace was measured', () => {
    const own = rates('Sends', { Millrace: 1, 'Millrace without fsync': 2 })
    expect(publish('a', own, directory)).toEqual(['"Sends" has no figure of another system'])
    expect(shown('a')).toContain('not been measured')
  })

  it('compares at equal durability first, and then with the defaults', () => {
    const values = { Millrace: 1, 'Kafka with fsync': 2, 'Millrace without fsync': 3, Kafka: 4 }
    publish('kafka-throughput', rates('One send at a time', values), directory)
    expect(shown('headline').split('\n').slice(4, 7)).toEqual([
      '| Both sync: one send at a time | 1 | 2 |',
      '| Neither syncs: one send at a time | 3 | 4 |',
      '| Defaults, only Millrace syncs: one send at a time | 1 | 4 |',
    ])
  })

  it('compares the client with the fastest client that is not its own adapter', () => {
    const values = { Millrace: 5, '@millrace/kafkajs': 9, slow: 1, fast: 7 }
    publish('clients', rates('Sends (thousand/s)', values), directory)
    expect(shown('clients-headline')).toContain('| Sends (thousand/s) | 5 | 7 |')
  })

  it('keeps the rows of an earlier run only for the same commit', () => {
    for (const row of ['First', 'Second']) publish('a', comparison(row), directory)
    expect(shown('a')).toMatch(/First.*Second/s)
    publish('a', { ...comparison('Second'), commit: 'def' }, directory)
    expect(shown('a')).not.toContain('First')
  })
})

it('takes percentiles by nearest rank', () => {
  expect([median([10, 9, 100]), percentile([10, 9, 100], 99), median([])]).toEqual([10, 100, NaN])
})
