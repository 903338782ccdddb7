import { AT_REST, type Measurement } from './measure.ts'

/** What the queries do. */
const TITLES: Readonly<Record<string, string>> = {
  q0: 'pass-through',
  q1: 'currency conversion',
  q2: 'filter',
  q3: 'join tables',
  q4: 'join streams, then two averages',
  q5: 'most bids, in hopping windows',
  q7: 'highest bid, in tumbling windows',
  q8: 'join streams, then windows',
  q11: 'count by session',
  q12: 'count by processing time',
}

type Figures = Omit<Measurement, 'query' | 'system'>

/** The median results of a query. */
export interface Comparison {
  readonly query: string
  readonly millrace: Figures
  readonly kafkaStreams: Figures | null
}

/** Returns a comparison for each query, in query order. */
export function compare(measured: readonly Measurement[]): Comparison[] {
  const ordered = measured.toSorted((a, b) => a.query.localeCompare(b.query, undefined, { numeric: true }))
  return Array.from(
    Map.groupBy(ordered, ({ query }) => query),
    ([query, rounds]) => {
      const of = (name: Measurement['system']): Measurement[] => rounds.filter(({ system }) => system === name)
      const theirs = of('Kafka Streams')
      return { query, millrace: medians(of('Millrace')), kafkaStreams: theirs.length === 0 ? null : medians(theirs) }
    },
  )
}

function medians(rounds: readonly Measurement[]): Figures {
  const median = (of: (one: Measurement) => number): number =>
    rounds.map(of).sort((a, b) => a - b)[rounds.length >> 1] ?? Number.NaN
  return {
    eventsPerSecond: median((measurement) => measurement.eventsPerSecond),
    eventsPerCore: median((measurement) => measurement.eventsPerCore),
    compilerShare: median((measurement) => measurement.compilerShare),
    peakMegabytes: median((measurement) => measurement.peakMegabytes),
    isRight: rounds.every(({ isRight }) => isRight),
  }
}

export function formatCompilerShare({ compilerShare }: Figures): string {
  return `${Math.round(compilerShare * 100)}%${compilerShare > AT_REST ? ' (not at rest)' : ''}`
}

/** Returns the header and a row for each query. */
export function tableRows(comparisons: readonly Comparison[]): string[][] {
  const cells = (figures: Figures | null): readonly [speed: string, memory: string] => {
    if (figures === null) return ['–', '–']
    const speed = `${Math.round(figures.eventsPerCore / 1000)},000`
    return [figures.isRight ? speed : `${speed} (wrong results)`, figures.peakMegabytes.toFixed(0)]
  }
  const rows = comparisons.map(({ query, millrace, kafkaStreams }) => {
    const [speed, memory] = cells(millrace)
    const [theirSpeed, theirMemory] = cells(kafkaStreams)
    const compilers = kafkaStreams === null ? '–' : formatCompilerShare(kafkaStreams)
    return [`${query}: ${TITLES[query]}`, speed, theirSpeed, compilers, memory, theirMemory]
  })
  const head = [
    'Query',
    'Millrace',
    'Kafka Streams',
    'Its JIT compilers',
    'Peak MB, Millrace',
    'Peak MB, Kafka Streams',
  ]
  return [head, ...rows]
}
