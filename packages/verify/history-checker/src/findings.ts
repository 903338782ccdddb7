import { Violation } from './violation.ts'
import { logName, type Operation } from './operation.ts'

/** The maximum number of reported violations of one invariant. */
const MAX_OF_A_KIND = 5

export class Findings {
  readonly violations: Violation[] = []
  private readonly counts = new Map<string, number>()

  add(invariant: string, detail: string, ...operations: readonly (Operation | undefined)[]): void {
    const count = (this.counts.get(invariant) ?? 0) + 1
    this.counts.set(invariant, count)
    if (count > MAX_OF_A_KIND) return
    const known = operations.filter((operation) => operation !== undefined)
    const lines = known.map((each) => `\n  ${describeOperation(each)}`)
    this.violations.push(new Violation(invariant, detail + lines.join(''), known))
  }
}

/** Describes an operation in one line. */
function describeOperation(operation: Operation): string {
  const { client, kind, invokedUs, endedUs, outcome } = operation
  const asked = operation.asked === undefined ? '' : ` ${operation.asked}`
  return `${seconds(invokedUs)} to ${seconds(endedUs)} ${client} ${kind}${asked} ${logName(operation)}: ${outcome}, ${describeDetails(operation)}`
}

export function describeDetails(operation: Operation): string {
  const { values, acks, from, error, transaction } = operation
  const details = [
    acks === undefined ? '' : `acks ${acks}`,
    from === undefined ? '' : `from ${from}`,
    operation.answer === undefined ? '' : `answer ${operation.answer}`,
    operation.copies === undefined ? '' : `copies ${operation.copies}`,
    operation.connection === undefined ? '' : `connection ${operation.connection}`,
    operation.epoch === undefined ? '' : `epoch ${operation.epoch}`,
    operation.highWatermark === undefined ? '' : `watermark ${operation.highWatermark}`,
    operation.logStart === undefined ? '' : `log start ${operation.logStart}`,
    operation.generation === undefined ? '' : `generation ${operation.generation}`,
    transaction === undefined ? '' : `transaction ${transaction.name} ${transaction.outcome}`,
    error === undefined || error === 0 ? '' : `error ${error}`,
    describeValues(values),
  ]
  return details.filter((detail) => detail !== '').join(', ')
}

function describeValues(values: Operation['values']): string {
  const one = (at: number): string => `${values[at]?.value} at ${values[at]?.offset}`
  if (values.length === 0) return ''
  return values.length === 1 ? one(0) : `${values.length} values: ${one(0)} to ${one(values.length - 1)}`
}

function seconds(us: number): string {
  return Number.isFinite(us) ? (us / 1e6).toFixed(6) : 'never'
}
