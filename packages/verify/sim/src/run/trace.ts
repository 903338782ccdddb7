import type { Operation } from '@millrace/history-checker'

export interface TraceLine {
  readonly atUs: number
  /** The source of the line: a node, a client, the operator or the nemesis (the fault injector). */
  readonly who: string
  readonly text: string
}

/** The last things that happened in a run: faults, process starts and exits, and log lines. */
export class Trace {
  private readonly lines: TraceLine[] = []
  private readonly limit: number
  private readonly now: () => number

  constructor(now: () => number, limit = 4_000) {
    this.now = now
    this.limit = limit
  }

  add(who: string, text: string): void {
    if (this.lines.length >= this.limit) this.lines.splice(0, this.limit / 2)
    this.lines.push({ atUs: this.now(), who, text })
  }

  /** Returns the last lines in order of time, together with the last operations of clients. */
  last(count: number, history: readonly Operation[]): readonly TraceLine[] {
    // Client operations far outnumber log lines, so limit them to a third of the output.
    const operations = history
      .toSorted((a, b) => a.invokedUs - b.invokedUs)
      .slice(-Math.ceil(count / 3))
      .filter(({ endedUs }) => Number.isFinite(endedUs))
      .map((operation) => ({ atUs: operation.endedUs, who: operation.client, text: describeOperation(operation) }))
    const all = [...this.lines, ...operations]
    // The sort is stable, so a node's log line comes before a client operation with the same timestamp.
    return all.sort((a, b) => a.atUs - b.atUs).slice(-count)
  }
}

/** Formats a trace line as its time in seconds, its source and its text. */
export function printLine({ atUs, who, text }: TraceLine): string {
  return `${(atUs / 1e6).toFixed(6).padStart(11)}  ${who.padEnd(9)} ${text}`
}

function describeOperation(operation: Operation): string {
  const { kind, outcome, topic, partition, values, error } = operation
  const where = topic === '' ? '' : ` ${topic}-${partition}`
  const first = values[0]?.offset ?? -1
  const last = values.at(-1)?.offset ?? -1
  const offsets = values.length === 0 ? '' : first < 0 ? ` ${values.length} values` : ` offsets ${first} to ${last}`
  const acks = operation.acks === undefined ? '' : ` acks=${operation.acks === -1 ? 'all' : operation.acks}`
  const from = operation.from === undefined ? '' : ` from ${operation.from}`
  return `${kind}${where}${acks}${from}${offsets}: ${outcome}${error === undefined ? '' : ` (error ${error})`}`
}
