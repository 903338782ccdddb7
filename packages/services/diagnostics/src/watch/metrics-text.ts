import { detachedText } from '@millrace/base'

/** A sample parsed from the Prometheus text format. `labels` holds the label values in their order of appearance. */
export interface Sample {
  readonly labels: readonly string[]
  readonly value: number
  /** What follows the name of a summary: `_sum` or `_count`. */
  readonly suffix?: string
}

/**
 * Parses the samples of one metric. It reads only that metric's block of lines, because a large node can report a
 * hundred thousand lines.
 */
export function* parseSamples(text: string, name: string): Generator<Sample, void, undefined> {
  let at = text.indexOf(`\n# TYPE ${name} `)
  if (at === -1) return
  for (at = text.indexOf('\n', at + 1) + 1; at > 0 && text.startsWith(name, at); at = text.indexOf('\n', at) + 1) {
    const end = text.indexOf('\n', at)
    const line = text.slice(at, end === -1 ? undefined : end)
    const value = Number(line.slice(line.lastIndexOf(' ') + 1))
    const labels = Array.from(line.matchAll(LABEL), ([, label = '']) => detachedText(unescapeLabel(label)))
    const suffix = /^\w*/.exec(line.slice(name.length))?.[0] ?? ''
    yield { labels, value, ...(suffix !== '' && { suffix }) }
  }
}

const LABEL = /="((?:[^"\\]|\\.)*)"/g

function unescapeLabel(label: string): string {
  return label.includes('\\') ? label.replaceAll(/\\(.)/g, (_, sign: string) => (sign === 'n' ? '\n' : sign)) : label
}
