import { Writable } from 'node:stream'

const TERMINAL_INTERVAL_MS = 500
const LOG_INTERVAL_MS = 30_000

/**
 * Shows what is running. A terminal gets one line that is updated in place; a log gets new lines at growing intervals.
 */
export class StatusLine implements Disposable {
  /** Write all other output to this stream, so that the output does not mix with the status line. */
  readonly output: Writable
  private readonly stream: NodeJS.WriteStream
  private readonly started = performance.now()
  private readonly running = new Map<string, string>()
  private readonly timer: NodeJS.Timeout
  private nextLogLineMs = LOG_INTERVAL_MS

  constructor(stream: NodeJS.WriteStream) {
    this.stream = stream
    this.timer = setInterval(() => this.show(), TERMINAL_INTERVAL_MS)
    this.output = new Writable({
      write: (chunk: Buffer, _encoding, done) => {
        this.erase()
        stream.write(chunk)
        done()
      },
    })
  }

  /** Sets the status text of one concurrent activity, or removes it if `text` is null. */
  set(lane: string, text: string | null): void {
    if (text === null) this.running.delete(lane)
    else this.running.set(lane, text)
  }

  [Symbol.dispose](): void {
    clearInterval(this.timer)
    this.erase()
  }

  private show(): void {
    const elapsedMs = performance.now() - this.started
    const text = `${Math.round(elapsedMs / 1000)} s: ${Array.from(this.running.values()).join('; ')}`
    if (this.stream.isTTY) {
      this.erase()
      this.stream.write(text.slice(0, this.stream.columns - 1))
    } else if (elapsedMs >= this.nextLogLineMs) {
      this.nextLogLineMs += Math.max(LOG_INTERVAL_MS, elapsedMs / 3)
      this.stream.write(`${text}\n`)
    }
  }

  private erase(): void {
    if (this.stream.isTTY) this.stream.write('\r\x1b[K')
  }
}
