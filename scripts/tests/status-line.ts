import { Writable } from 'node:stream'

const TERMINAL_INTERVAL_MS = 500
const LOG_INTERVAL_MS = 30_000

/** Shows what is running: in a terminal on one line that is rewritten, in a log on a new line at growing intervals. */
export class StatusLine implements Disposable {
  /** Text that is written here does not mix with the status. */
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

  /** Sets what a lane is doing; null when it has ended. */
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
