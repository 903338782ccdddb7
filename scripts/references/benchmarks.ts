// Generates the benchmark tables and the chart from the published results. The table for NAME.json is inserted between
// the markers `<!--results:NAME-->` and `<!--/results-->`.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { LOADS } from '../../test-e2e/src/bench/versus/loads.ts'
import {
  type Figure,
  formatResult,
  PUBLISHED_RESULTS,
  type Result,
  whyNotComparable,
  whyOutdated,
} from '../../test-e2e/src/harness/report/result.ts'
import { latencyChart } from './latency-chart.ts'

const MISSING = '*This release has not been measured yet.*'
const SICK_NODE = 'kafka-sick-node'

/** The rows of the README's table, by result. */
const HEADLINE: Readonly<Record<string, readonly string[]>> = {
  'kafka-throughput': [LOADS.bulk.title, LOADS.ramp.title, LOADS['one-by-one'].title],
  'kafka-footprint': ['Write pause when a node is killed', 'Startup', 'Memory of three nodes under load'],
}

const HEADLINE_COLUMNS = new Set(['Millrace', 'Kafka'])

/** Returns the page with the current table between each pair of markers. */
export function withResults(text: string, directory: string = PUBLISHED_RESULTS): string {
  return text.replaceAll(/^<!--results:(\S+)-->$.*?^<!--\/results-->$/gms, (_, name: string) => {
    const result = name === 'headline' ? headline(directory) : read(name, directory)
    return `<!--results:${name}-->\n\n${result === undefined ? MISSING : formatResult(result)}\n\n<!--/results-->`
  })
}

/** Returns the path and the contents of each chart. */
export function benchmarkCharts(): readonly (readonly [file: string, svg: string])[] {
  return [['docs/images/sick-node.svg', latencyChart(read(SICK_NODE, PUBLISHED_RESULTS))]]
}

/** Throws if a result is from another release, or if a comparison or a headline has too few rounds. */
function read(name: string, directory: string): Result | undefined {
  const file = join(directory, `${name}.json`)
  if (!existsSync(file)) return undefined
  const result = JSON.parse(readFileSync(file, 'utf8')) as Result
  const refusal = name in HEADLINE || result.others?.length ? whyNotComparable(result) : whyOutdated(result)
  if (refusal === null) return result
  throw new Error(`${file} cannot be shown: ${refusal}. Run its benchmark with --publish, or delete the file.`)
}

function headline(directory: string): Result | undefined {
  const results = Object.keys(HEADLINE).flatMap((name) => read(name, directory) ?? [])
  const all = results.flatMap(({ figures }) => figures)
  const figures = Object.values(HEADLINE)
    .flat()
    .flatMap((title) => withTieMarked(all.filter(({ row, column }) => row === title && HEADLINE_COLUMNS.has(column))))
  const distinct = (key: 'commit' | 'machine'): string => [...new Set(results.map((result) => result[key]))].join(', ')
  return (
    results[0] && {
      ...results[0],
      commit: distinct('commit'),
      machine: distinct('machine'),
      heading: 'Three nodes',
      figures,
    }
  )
}

/** Marks the row of these figures as a tie if their ranges overlap. */
function withTieMarked(cells: readonly Figure[]): readonly Figure[] {
  const ranges = cells.map(({ value, spread }) => spread ?? ([value, value] as const))
  const isTie = cells.length > 1 && Math.max(...ranges.map(([min]) => min)) <= Math.min(...ranges.map(([, max]) => max))
  return isTie ? cells.map((cell) => ({ ...cell, row: `${cell.row} (a tie)` })) : cells
}
