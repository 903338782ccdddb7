import { countOf } from '@millrace/base'
import { commandProcess } from './command-process.ts'

/** Counts records and prints the total on standard error at the end, and once per second if it is a terminal. */
export class Progress {
  private readonly verb: string
  private readonly startedAt = performance.now()
  private readonly stderr = commandProcess().stderr
  private readonly watched = this.stderr.isTTY
  private shownAt = performance.now()
  private total = 0

  constructor(verb: string) {
    this.verb = verb
  }

  get records(): number {
    return this.total
  }

  count(records: number): void {
    this.total += records
    if (!this.watched || performance.now() - this.shownAt < 1_000) return
    this.shownAt = performance.now()
    this.stderr.write(`\r${this.line()}`)
  }

  end(): void {
    this.stderr.write(`${this.watched ? '\r' : ''}${this.line()}\n`)
  }

  private line(): string {
    const seconds = (performance.now() - this.startedAt) / 1_000
    return `${countOf(this.total, 'record')} ${this.verb} in ${seconds.toFixed(1)} s (${Math.round(this.total / Math.max(seconds, 0.001))} a second)`
  }
}
