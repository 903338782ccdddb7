import { pluralize, terminalText } from '@millrace/base'

/** An event in a run, such as a request from the service or an injected fault. */
export interface ServiceEvent {
  /** Milliseconds since the start of the run. */
  readonly atMs: number
  /**
   * The service instance that the event belongs to: 1 or 2. Null for input events. Also null for requests if the `port`
   * option is set, because both instances then use the same port and cannot be told apart.
   */
  readonly instance: number | null
  readonly kind: 'input' | 'read' | 'output' | 'commit' | 'transaction-end' | 'group' | 'process' | 'fault'
  readonly text: string
  /** The error code or injected fault that affected a request, or null if it succeeded. */
  readonly problem: string | null
}

/** A result that differs from the run without faults. */
export interface ServiceDifference {
  readonly kind: 'lost' | 'doubled' | 'unexpected' | 'reordered'
  /** The output topic, or null for a side effect outside Kafka (see the `effects` option). */
  readonly topic: string | null
  /** The record or side effect as text, without the parts that match the `ignore` option. */
  readonly record: string
  /** How many times the result occurs without faults. */
  readonly expected: number
  /** How many times the result occurs in this run. */
  readonly actual: number
}

/** What went wrong in a run. */
export interface ServiceFinding {
  readonly summary: string
  readonly differences: readonly ServiceDifference[]
  /** The few events that led to the first difference. */
  readonly events: readonly ServiceEvent[]
  /** The usual cause of such a finding. */
  readonly cause: string
  readonly fix: string
}

/** One run of the service, on a new cluster. */
export interface ServiceRunResult {
  /** The name of the scenario. Runs without faults are named `no-faults-1`, `no-faults-2` and so on. */
  readonly name: string
  /** The fault, as a sentence. */
  readonly description: string
  readonly outcome: 'passed' | 'failed' | 'not exercised'
  /** Why the scenario could not inject its fault, or what was unusual about a run that passed. */
  readonly reason: string | null
  readonly finding: ServiceFinding | null
  readonly durationMs: number
  readonly events: readonly ServiceEvent[]
  /** The tail of the service's output. */
  readonly log: string
}

/** The result of `checkService`. */
export interface ServiceReport {
  /**
   * The overall outcome. `unstable` means that results differ even between runs without faults. `inconclusive` means
   * that too little was tested: no scenario could inject its fault, an explicitly requested scenario could not, or the
   * service hung or exited before a fault was injected.
   */
  readonly verdict: 'passed' | 'failed' | 'unstable' | 'inconclusive'
  /** The verdict, as a sentence. */
  readonly summary: string
  readonly guarantee: 'at-least-once' | 'exactly-once'
  readonly runs: readonly ServiceRunResult[]
  /** For an `unstable` verdict, the entries to add to `ignore` to make the runs agree. */
  readonly suggestedIgnore: readonly string[]
  /** What was not checked. */
  readonly notes: readonly string[]
}

const SHOWN_DIFFERENCES = 3
const SHOWN_CHARACTERS = 200

/** Formats a report for a terminal or a failed assertion. `repeat` returns the command that repeats a scenario. */
export function formatServiceReport(report: ServiceReport, repeat?: (scenario: string) => string): string {
  const findings = report.runs.flatMap(({ name, description, finding }) => {
    if (finding === null) return []
    const command = repeat?.(name) ?? `checkService with scenarios: ['${name}']`
    const last = report.verdict === 'unstable' ? [] : [`Repeat       ${command}`]
    const body = [description, '', ...findingLines(finding), ...last]
    return [`${name}: ${finding.summary}`, ...body.map((line) => `  ${line}`), '']
  })
  const width = Math.max(...report.runs.map(({ name }) => name.length))
  const table = report.runs.map(
    ({ name, outcome, reason }) => `${name.padEnd(width)}  ${outcome}${reason === null ? '' : `: ${reason}`}`,
  )
  const lines = [...findings, ...table, '', ...report.notes, report.summary]
  return lines.map((line) => `${terminalText(line, '\n\t').trimEnd()}\n`).join('')
}

function findingLines({ differences, events, cause, fix }: ServiceFinding): readonly string[] {
  const records = [...Map.groupBy(differences, ({ kind }) => kind)].flatMap(([kind, all]) => [
    ...all.slice(0, SHOWN_DIFFERENCES).map(({ topic, record, expected, actual }) => {
      const counts =
        expected * actual === 0 || kind === 'reordered' ? '' : ` (${pluralize(actual, 'time')} instead of ${expected})`
      return `${kind.padEnd(13)}${topic ?? 'effect'}: ${shorten(record)}${counts}`
    }),
    ...(all.length > SHOWN_DIFFERENCES ? [`${' '.repeat(13)}and ${all.length - SHOWN_DIFFERENCES} more`] : []),
  ])
  const trace = events.map(({ atMs, instance, text, problem }) => {
    const who = instance === null ? '' : `instance ${instance}`
    return `${`${(atMs / 1_000).toFixed(3)} s`.padEnd(13)}${who.padEnd(12)}${text}${problem === null ? '' : `  <- ${problem}`}`
  })
  return [...records, '', ...trace, ...(trace.length > 0 ? [''] : []), `Usual cause  ${cause}`, `Fix          ${fix}`]
}

export function shorten(text: string, characters = SHOWN_CHARACTERS): string {
  return text.length > characters ? `${text.slice(0, characters)}…` : text
}
