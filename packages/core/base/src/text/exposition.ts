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

/**
 * Writes samples in Prometheus's text format, grouped by metric as the format requires. Unlike a metrics library, it
 * keeps no samples in memory between scrapes.
 */
export class Exposition {
  private readonly families = new Map<MetricFamily, string[]>()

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
    let lines = this.families.get(family)
    if (lines === undefined) this.families.set(family, (lines = []))
    const labels = (suffix === '_bucket' ? [...family.labels, 'le'] : family.labels)
      .map((label, at) => `${label}="${escapeLabelValue(String(values[at] ?? ''))}"`)
      .join(',')
    lines.push(`${family.name}${suffix}${labels === '' ? '' : `{${labels}}`} ${numberText(sample)}\n`)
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

  /** The text of each metric. */
  *texts(): Iterable<string> {
    for (const [{ name, help, type }, lines] of this.families)
      yield `# HELP ${name} ${help.replaceAll('\\', '\\\\').replaceAll('\n', '\\n')}\n# TYPE ${name} ${type}\n${lines.join('')}`
  }
}

function escapeLabelValue(value: string): string {
  return /[\\"\n]/.test(value) ? value.replaceAll('\\', '\\\\').replaceAll('"', '\\"').replaceAll('\n', '\\n') : value
}

function numberText(value: number): string {
  if (value === Number.POSITIVE_INFINITY) return '+Inf'
  return value === Number.NEGATIVE_INFINITY ? '-Inf' : String(value)
}
