/** A sample in Prometheus's text format. */
export interface Sample {
  readonly name: string
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

const NAME = /^[a-zA-Z_:][a-zA-Z0-9_:]*/
const LABEL = /^([a-zA-Z_][a-zA-Z0-9_]*)="((?:[^"\\\n]|\\["\\n])*)"(,|(?=\}))/

/**
 * Parses the Prometheus text format strictly. Throws for a malformed line, a sample without a preceding TYPE line, a
 * metric family whose lines are not contiguous, or a duplicate sample.
 */
export function parseExposition(text: string): Sample[] {
  if (!text.endsWith('\n')) throw new Error('the last line has no line feed')
  const samples: Sample[] = []
  const ended = new Set<string>()
  const seen = new Set<string>()
  let family = { name: '', type: '' }
  for (const line of text.slice(0, -1).split('\n')) {
    if (line.startsWith('# HELP ')) continue
    const declared = /^# TYPE ([a-zA-Z_:][a-zA-Z0-9_:]*) (counter|gauge|histogram|summary|untyped)$/.exec(line)
    if (declared !== null) {
      if (ended.has(declared[1] as string)) throw new Error(`the metric ${declared[1]} is declared twice`)
      ended.add(declared[1] as string)
      family = { name: declared[1] as string, type: declared[2] as string }
      continue
    }
    const sample = parseSample(line)
    const suffixes = { summary: ['_sum', '_count'], histogram: ['_bucket', '_sum', '_count'] }[family.type] ?? ['']
    if (!suffixes.some((suffix) => family.name + suffix === sample.name))
      throw new Error(`${line}: does not belong to the metric ${family.name}`)
    const key = line.slice(0, line.lastIndexOf(' '))
    if (seen.has(key)) throw new Error(`the sample ${key} is repeated`)
    seen.add(key)
    samples.push(sample)
  }
  return samples
}

function parseSample(line: string): Sample {
  const name = NAME.exec(line)?.[0]
  if (name === undefined) throw new Error(`not a sample: ${line}`)
  let rest = line.slice(name.length)
  const labels: Record<string, string> = {}
  if (rest.startsWith('{')) {
    rest = rest.slice(1)
    while (!rest.startsWith('}')) {
      const label = LABEL.exec(rest)
      if (label === null) throw new Error(`invalid label at ${rest}`)
      labels[label[1] as string] = (label[2] as string).replaceAll(/\\(.)/g, (_, escaped: string) =>
        escaped === 'n' ? '\n' : escaped,
      )
      rest = rest.slice(label[0].length)
    }
    rest = rest.slice(1)
  }
  const value = /^ (\+Inf|-Inf|NaN|[-+]?[0-9.]+(?:e[-+]?[0-9]+)?)$/.exec(rest)?.[1]
  if (value === undefined) throw new Error(`a sample has no value: ${line}`)
  return { name, labels, value: value.endsWith('Inf') ? Number(value.replace('Inf', 'Infinity')) : Number(value) }
}
