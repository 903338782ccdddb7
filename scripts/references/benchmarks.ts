// Generates the benchmark tables and charts from saved results. The table for NAME.json is inserted between the markers
// `<!--results:NAME-->` and `<!--/results-->`. A result file normally holds the table's rows. If `DERIVED` has a
// converter for the file, the file holds raw benchmark output instead.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { Measurement } from '../../test-e2e/src/bench/nexmark/measure.ts'
import { compare, tableRows as nexmarkRows } from '../../test-e2e/src/bench/nexmark/report.ts'
import { tableRows as neighbourRows } from '../../test-e2e/src/bench/versus/neighbours/report.ts'
import { LOADS } from '../../test-e2e/src/bench/versus/loads.ts'
import { capitalize, figure } from '../../test-e2e/src/bench/versus/report.ts'
import { computeFigures, findResult, type Result } from '../../test-e2e/src/bench/versus/results.ts'
import * as sickNode from '../../test-e2e/src/faults/sick-node/report.ts'
import { markdownTable } from '../../test-e2e/src/harness/report/markdown-table.ts'
import { ROOT } from '../workspace.ts'
import { barChart, type Table } from './bar-chart.ts'

const DERIVED: Readonly<Record<string, () => Table>> = {
  // `bench:versus --save` writes these two files, and `bench:streams --results` the third.
  'default-batches': () => defaultBatches(read('default-batches') as Result[]),
  neighbours: () => neighbourRows(read('neighbours') as Parameters<typeof neighbourRows>[0]),
  nexmark: () => nexmarkRows(compare((read('nexmark') as { measured: Measurement[] }).measured)),
  'sick-node': () => sickNode.tableRows(read('sick-node') as sickNode.Result[]),
  headline,
}

/**
 * The rows of the README's summary table. Each entry has the row's title, the name of a benchmark result, and a prefix
 * that selects the row to copy from that result.
 */
const HEADLINE: readonly (readonly [title: string, result: string, row: string])[] = [
  ['Records/s of 1 KB with TLS, batches of 256 KB', 'kafka-producers', 'Batches of 256'],
  ['Records/s with lz4 and TLS', 'kafka-producers', 'lz4'],
  ['Records/s with TLS and a p99 within 100 ms', 'kafka-ramp', 'Only producers'],
  ['p99 beside a bulk load, both with fsync (ms)', 'neighbours', 'A bulk load'],
  ['p99 beside a replica that catches up, both with fsync (ms)', 'neighbours', 'A replica'],
  ['Write pause when a leader is killed (s)', 'kafka-footprint', 'Write pause'],
  ['Peak memory of three nodes, Kafka with 1 GB heaps (MB)', 'kafka-footprint', 'Peak memory'],
  ['Startup (s)', 'kafka-footprint', 'Startup'],
]

/** Returns the page with the current table between each pair of markers. */
export function withResults(text: string): string {
  return text.replaceAll(/^<!--results:(\S+)-->$.*?^<!--\/results-->$/gms, (_, name: string) => {
    const [head = [], ...rows] = tableOf(name)
    return `<!--results:${name}-->\n\n${markdownTable(head, rows)}\n\n<!--/results-->`
  })
}

/** Returns the path and the contents of each chart. */
export function benchmarkCharts(): readonly (readonly [file: string, svg: string])[] {
  const twoSystems = (name: string): Table => tableOf(name).map((row) => row.slice(0, 3))
  const clientRates = tableOf('clients').filter(([title], at) => at === 0 || title?.endsWith('/s)'))
  const charts: Readonly<Record<string, readonly [title: string, table: Table, scale?: number]>> = {
    versus: ['Throughput with TLS, on clusters that run all workloads', twoSystems('kafka-production')],
    neighbours: ["A small producer's p99 latency in ms (less is better)", tableOf('neighbours')],
    clients: ['Thousands of records per second', clientRates],
    streams: ['NEXMark: events per CPU second', twoSystems('nexmark')],
    'sick-node': [
      'Records within 250 ms while one of three nodes is sick',
      sickNode.chartRows(read('sick-node') as sickNode.Result[]),
      100,
    ],
  }
  return Object.entries(charts).map(([name, [title, table, scale]]) => {
    const cells = table.map((row) => row.map(plainText))
    return [`docs/images/${name}.svg`, barChart(title, cells, scale)]
  })
}

function read(name: string): unknown {
  return JSON.parse(readFileSync(join(ROOT, 'docs/reference/benchmarks/results', `${name}.json`), 'utf8'))
}

function tableOf(name: string): Table {
  return DERIVED[name]?.() ?? (read(name) as Table)
}

/** Removes bold markers and a trailing note in parentheses from a cell. */
function plainText(cell: string): string {
  return cell.replaceAll(/\*\*| \(.*\)$/g, '')
}

function defaultBatches(results: readonly Result[]): Table {
  const ratio = (value: number): string => (value >= 1.005 ? `**${value.toFixed(2)}**` : value.toFixed(2))
  const rows = LOADS.filter(({ name }) => name.startsWith('bulk')).map((load) => {
    const own = computeFigures(findResult(results, 'Millrace', 'durable'), load)
    const kafka = computeFigures(findResult(results, 'Kafka', 'page cache'), load)
    if (own === null || kafka === null) return [capitalize(load.title), '–', '–', '–', '–']
    return [
      capitalize(load.title),
      own.perSecond < kafka.perSecond ? `**${figure(own.perSecond)}**` : figure(own.perSecond),
      figure(kafka.perSecond),
      ratio(own.cpuMicroseconds / kafka.cpuMicroseconds),
      ratio(own.p99Ms / kafka.p99Ms),
    ]
  })
  return [['Workload', 'Millrace (per s)', 'Kafka (per s)', 'CPU time', 'p99 latency'], ...rows]
}

function headline(): Table {
  const rows = HEADLINE.map(([title, result, start]) => {
    const row = tableOf(result).find(([name]) => name?.startsWith(start))
    if (row === undefined) throw new Error(`${result}.json has no row that begins with "${start}". Update HEADLINE.`)
    return [title, ...row.slice(1, 3).map(plainText)]
  })
  return [['On two cores', 'Millrace', 'Apache Kafka'], ...rows]
}
