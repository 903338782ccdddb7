import { barPairs } from '../../harness/report/bar-pairs.ts'
import { type Comparison, TITLES } from './report.ts'

/** Draws two bars for each query, as SVG. */
export function picture(comparisons: readonly Comparison[]): string {
  const rows = comparisons.map(({ query, millrace, kafkaStreams }) => ({
    name: `${query}: ${TITLES[query]}`,
    own: millrace.eventsPerCore,
    other: kafkaStreams?.eventsPerCore ?? null,
  }))
  const label = (value: number): string => `${Math.round(value / 1000)} k`
  return barPairs({ title: 'NEXMark: events per second and core', other: 'Kafka Streams', label }, rows)
}
