import { printError } from './output.ts'

const FIRST_REPEAT_MS = 2_000

/**
 * Reports on standard error what the command is waiting for and how far it has got. The interval between reports grows
 * over time.
 */
export class WaitingLine {
  /** The progress text to show in the next line. */
  state = ''
  private readonly text: string
  private readonly since = performance.now()
  private repeat: NodeJS.Timeout | undefined

  constructor(text: string) {
    this.text = text
    printError(`${text}\n`)
    this.repeatAfter(FIRST_REPEAT_MS)
  }

  end(): void {
    clearTimeout(this.repeat)
  }

  private repeatAfter(delayMs: number): void {
    this.repeat = setTimeout(() => {
      const seconds = Math.round((performance.now() - this.since) / 1_000)
      printError(`${this.text}: ${seconds} s${this.state === '' ? '' : `, ${this.state}`}\n`)
      this.repeatAfter(2 * delayMs)
    }, delayMs).unref()
  }
}
