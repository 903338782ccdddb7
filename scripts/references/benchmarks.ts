// Generates the benchmark tables and the chart from the published results. The table for NAME.json is inserted between
// the markers `<!--results:NAME-->` and `<!--/results-->`.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { type Load, LOADS } from '../../test-e2e/src/bench/versus/loads.ts'
import { PAIRS } from '../../test-e2e/src/bench/versus/pairs.ts'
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

/** A row of the README's table. It shows two columns of a result. */
interface HeadlineRow {
  readonly result: string
  readonly row: string
  readonly title: string
  readonly columns: readonly [millrace: string, kafka: string]
}

const loadRows = (pair: keyof typeof PAIRS, ...loads: readonly Load[]): HeadlineRow[] =>
  loads.map(({ title: row }) => ({
    result: 'kafka-throughput',
    row,
    title: `${pair}: ${row.charAt(0).toLowerCase()}${row.slice(1)}`,
    columns: PAIRS[pair],
  }))

const HEADLINE_COLUMNS = ['Millrace', 'Kafka'] as const
const HEADLINE: readonly HeadlineRow[] = [
  ...loadRows('Both sync', LOADS.bulk, LOADS['one-by-one']),
  ...loadRows('Neither syncs', LOADS.bulk, LOADS['one-by-one']),
  ...loadRows('Defaults, only Millrace syncs', LOADS.bulk, LOADS['one-by-one']),
  ...['Write pause when a node is killed', 'Startup', 'Memory of three nodes under load'].map((row) => ({
    result: 'kafka-footprint',
    row,
    title: row,
    columns: HEADLINE_COLUMNS,
  })),
]
const HEADLINE_RESULTS = new Set(HEADLINE.map(({ result }) => result))

/** The README's tables, which summarize results. */
const SUMMARIES: Readonly<Record<string, (directory: string) => Result | undefined>> = {
  headline,
  'clients-headline': clientsHeadline,
}

/** Returns the page with the current table between each pair of markers. */
export function withResults(text: string, directory: string = PUBLISHED_RESULTS): string {
  return text.replaceAll(/^<!--results:(\S+)-->$.*?^<!--\/results-->$/gms, (_, name: string) => {
    const result = SUMMARIES[name]?.(directory) ?? read(name, directory)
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
  const refusal = HEADLINE_RESULTS.has(name) || result.others?.length ? whyNotComparable(result) : whyOutdated(result)
  if (refusal === null) return result
  throw new Error(`${file} cannot be shown: ${refusal}. Run its benchmark with --publish, or delete the file.`)
}

function headline(directory: string): Result | undefined {
  const results = [...HEADLINE_RESULTS].flatMap((name) => read(name, directory) ?? [])
  const all = results.flatMap(({ figures }) => figures)
  const figures = HEADLINE.flatMap(({ row, title, columns }) =>
    withTieMarked(
      HEADLINE_COLUMNS.flatMap((column, at) =>
        all
          .filter((figure) => figure.row === row && figure.column === columns[at])
          .map((figure) => ({ ...figure, row: title, column })),
      ),
    ),
  )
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

/** Shows the rates of Millrace's client beside those of the fastest other client in each load. */
function clientsHeadline(directory: string): Result | undefined {
  const result = read('clients', directory)
  if (result === undefined) return undefined
  const rates = result.figures.filter(({ row }) => row.endsWith('/s)'))
  const figures = [...Map.groupBy(rates, ({ row }) => row).values()].flatMap((cells) => {
    const others = cells.filter(({ column }) => !/millrace/i.test(column)).toSorted((a, b) => b.value - a.value)
    const fastest = others.slice(0, 1).map((figure) => ({ ...figure, column: 'The fastest other' }))
    return withTieMarked([...cells.filter(({ column }) => column === 'Millrace'), ...fastest])
  })
  return { ...result, heading: 'JavaScript clients', figures }
}

/** Marks the row of these figures as a tie if their ranges overlap. */
function withTieMarked(cells: readonly Figure[]): readonly Figure[] {
  const ranges = cells.map(({ value, spread }) => spread ?? ([value, value] as const))
  const isTie = cells.length > 1 && Math.max(...ranges.map(([min]) => min)) <= Math.min(...ranges.map(([, max]) => max))
  return isTie ? cells.map((cell) => ({ ...cell, row: `${cell.row} (a tie)` })) : cells
}
