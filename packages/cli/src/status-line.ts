import { commandProcess } from './command-process.ts'

const CLEAR = '\r\u001B[K'

/** Shows a command's progress on standard error: in one changing line on a terminal, and line by line elsewhere. */
export class StatusLine {
  private readonly stderr = commandProcess().stderr
  private readonly intervalMs: number
  private shownAt = performance.now()

  /** The options are the least time between updates on a terminal and elsewhere. */
  constructor({ shownMs = 500, loggedMs = Infinity } = {}) {
    this.intervalMs = this.stderr.isTTY ? shownMs : loggedMs
  }

  show(text: () => string): void {
    if (performance.now() - this.shownAt < this.intervalMs) return
    this.shownAt = performance.now()
    this.stderr.write(this.stderr.isTTY ? CLEAR + text() : `${text()}\n`)
  }

  /** Clears the line on a terminal, so that other text can follow. */
  clear(): void {
    if (this.stderr.isTTY) this.stderr.write(CLEAR)
  }
}
