import { getOrInsert } from '../collections.ts'
import { BUCKET_BOUNDS_US, type Histogram } from '../histogram.ts'

/** A Prometheus metric with all its label values. A `summary` has a `_sum` and a `_count`. */
export interface MetricFamily {
  readonly name: string
  readonly type: 'gauge' | 'counter' | 'summary' | 'histogram'
  readonly help: string
  readonly labels: readonly string[]
}

export function gauge(name: string, labels: readonly string[], help: string): MetricFamily {
  return { name, type: 'gauge', help, labels }
}

export function histogram(name: string, labels: readonly string[], help: string): MetricFamily {
  return { name, type: 'histogram', help, labels }
}

/** The media type of the text that {@link Exposition} writes. */
export const EXPOSITION_TYPE = 'text/plain; version=0.0.4; charset=utf-8'

/** A metric's labels and value. The value is null if it is unknown. */
export type MetricSample = readonly [labels: Readonly<Record<string, string | number>>, value: number | null]

/** Lines are encoded in chunks of this many. As strings, the lines of a large scrape would cause a full GC. */
const LINES_PER_CHUNK = 64

/** This package has no Node types, but every runtime has these classes. */
declare const TextEncoder: new () => { encode(text: string): Uint8Array }
declare const TextDecoder: new () => { decode(bytes: Uint8Array): string }
const encoder = new TextEncoder()
const decoder = new TextDecoder()

interface Samples {
  readonly chunks: Uint8Array[]
  /** The lines after the last chunk. */
  readonly lines: string[]
}

/**
 * Writes samples in Prometheus's text format, grouped by metric as the format requires. Unlike a metrics library, it
 * keeps no samples in memory between scrapes.
 */
export class Exposition {
  private readonly families = new Map<MetricFamily, Samples>()

  /**
   * Adds a sample, unless its value is null, which means unknown. `values` are the label values, in the order of
   * `family.labels`. `suffix` is appended to the metric name, for summaries and histograms.
   */
  add(
    family: MetricFamily,
    values: readonly (string | number)[],
    sample: number | null,
    suffix: '' | '_sum' | '_count' | '_bucket' = '',
  ): void {
    if (sample === null) return
    const { chunks, lines } = getOrInsert(this.families, family, noSamples)
    let labels = ''
    for (const [at, label] of (suffix === '_bucket' ? [...family.labels, 'le'] : family.labels).entries())
      labels += `${at === 0 ? '{' : ','}${label}="${escapeLabelValue(values[at] ?? '')}"`
    lines.push(`${family.name}${suffix}${labels}${labels === '' ? '' : '}'} ${numberText(sample)}\n`)
    if (lines.length === LINES_PER_CHUNK) chunks.push(encoder.encode(lines.splice(0).join('')))
  }

  /** Adds the buckets, the sum and the count of some durations, in seconds. */
  addHistogram(family: MetricFamily, values: readonly (string | number)[], durations: Histogram): void {
    for (const boundUs of BUCKET_BOUNDS_US)
      this.add(family, [...values, numberText(boundUs / 1e6)], durations.countUpTo(boundUs), '_bucket')
    this.add(family, values, durations.sumUs / 1e6, '_sum')
    this.add(family, values, durations.count, '_count')
  }

  /**
   * Adds all samples of a metric, which must have the same label names. The metric is a counter if its name ends in
   * `_total`.
   */
  addAll(name: string, help: string, samples: readonly MetricSample[]): void {
    const labels = Object.keys(samples[0]?.[0] ?? {})
    const family: MetricFamily = { name, type: name.endsWith('_total') ? 'counter' : 'gauge', help, labels }
    for (const [own, value] of samples) this.add(family, Object.values(own), value)
  }

  /** The text, in pieces that end with a line. */
  *texts(): Iterable<string> {
    for (const [{ name, help, type }, { chunks, lines }] of this.families) {
      const header = `# HELP ${name} ${help.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')}\n# TYPE ${name} ${type}\n`
      if (chunks.length > 0) yield header
      for (const chunk of chunks) yield decoder.decode(chunk)
      yield `${chunks.length > 0 ? '' : header}${lines.join('')}`
    }
  }
}

function noSamples(): Samples {
  return { chunks: [], lines: [] }
}

function escapeLabelValue(value: string | number): string | number {
  if (typeof value === 'number' || !/[\\"\n]/.test(value)) return value
  return value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n')
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf'
  return value === Number.NEGATIVE_INFINITY ? '-Inf' : String(value)
}
