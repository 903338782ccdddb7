import type { Summary, Totals } from './company.ts'
import { summaryLines, totalLines } from './summary-text.ts'

/** Reports events to the user. */
export interface Reporter {
  summary(summary: Summary): void
  event(text: string): void
  totals(totals: Totals): void
}

/** Writes one value per line. */
export function jsonReporter(output: NodeJS.WriteStream): Reporter {
  const write = (value: object): void => void output.write(`${JSON.stringify(value)}\n`)
  return {
    summary: (summary) => write({ summary }),
    event: (event) => write({ event }),
    totals: (totals) => write({ totals }),
  }
}

/** The interval of the summary if the output is not a terminal. */
const QUIET_MS = 10_000

/** Human-readable output. In a terminal the summary is updated in place, below the event lines. */
export class TextReporter implements Reporter {
  private readonly output: NodeJS.WriteStream
  /** The number of summary lines at the bottom that the next update overwrites. */
  private changing = 0
  private writtenAt = performance.now()

  constructor(output: NodeJS.WriteStream) {
    this.output = output
  }

  summary(summary: Summary): void {
    const { output } = this
    const lines = summaryLines(summary)
    const now = performance.now()
    if (output.isTTY) {
      // Fall back to 80 columns, because a terminal without a window reports 0.
      const width = (output.columns || 80) - 1
      this.write(lines.map((line) => line.slice(0, width)))
      this.changing = lines.length
    } else if (now - this.writtenAt >= QUIET_MS) {
      this.write([...lines, ''])
      this.writtenAt = now
    }
  }

  event(text: string): void {
    this.write([text, ''])
  }

  totals(totals: Totals): void {
    this.write(totalLines(totals))
  }

  /** Overwrites the previous summary with these lines. */
  private write(lines: readonly string[]): void {
    const erasure = this.changing === 0 ? '' : `\x1b[${this.changing}A\x1b[J`
    this.changing = 0
    this.output.write(`${erasure}${lines.join('\n')}\n`)
  }
}
