import { type Difference, signatureOf } from './difference.ts'
import { type Kind, stepText } from './sequence.ts'

/** A difference, and the sequences that have shown it. */
export interface Found {
  readonly kind: Kind
  readonly seeds: number[]
  difference: Difference
}

export interface KindResult {
  sequences: number
  equal: number
  /** The number of requests whose responses could be compared. */
  compared: number
}

export interface Report {
  readonly seconds: number
  readonly kinds: Readonly<Partial<Record<Kind, KindResult>>>
  readonly differences: readonly Found[]
  /** How often each allowed difference was seen. */
  readonly allowed: Readonly<Record<string, number>>
}

export function reportText({ seconds, kinds, differences, allowed }: Report): string {
  const lines = differences.flatMap(differenceLines)
  for (const [sentence, times] of Object.entries(allowed)) lines.push(`allowed, ${times} times: ${sentence}`)
  for (const [kind, { sequences, equal, compared }] of Object.entries(kinds))
    lines.push(`${kind}: ${equal} of ${sequences} sequences without a difference, ${compared} responses compared`)
  return [...lines, `${seconds.toFixed(0)} s`].join('\n')
}

function differenceLines({ kind, seeds, difference }: Found): string[] {
  const { steps, kafka, millrace } = difference
  const requests = steps.flatMap((step, at) => {
    const [theirs, ours] = [kafka[at] as string, millrace[at] as string]
    const answers = theirs === ours ? [`     ${theirs}`] : [`     Apache Kafka ${theirs}`, `     Millrace     ${ours}`]
    return [`${String(at + 1).padStart(3)}. ${stepText(step)}`, ...answers]
  })
  const times = seeds.length === 1 ? `seed ${seeds[0]}` : `seeds ${seeds.join(', ')}`
  return [`${signatureOf(difference)} (--kind ${kind}, ${times})`, ...requests, '']
}

/** Formats the report as JSON, with requests and responses as strings. */
export function reportJson(report: Report): string {
  const differences = report.differences.map(({ kind, seeds, difference: { steps, kafka, millrace } }) => ({
    kind,
    seeds,
    requests: steps.map((step, at) => ({ request: stepText(step), kafka: kafka[at], millrace: millrace[at] })),
  }))
  return JSON.stringify({ ...report, differences }, null, 2)
}
