import { writeSync } from 'node:fs'
import { setTimeout } from 'node:timers'

const MAX_QUEUED_BYTES = 1024 * 1024
const RETRY_MS = 20
/** How long an exiting process waits for the reader of its last lines. */
const EXIT_MS = 2_000

/**
 * Writes log lines to standard output without ever waiting for its reader. While a pipe is full, lines are queued, and
 * then the oldest are dropped. The newest ones are kept, because a fatal error comes last.
 */
export class LogOutput {
  private readonly onDropped: (lines: number) => void
  private readonly queue: Buffer[] = []
  /** The unwritten part of the current line. */
  private rest: Buffer | undefined
  private queuedBytes = 0
  private dropped = 0
  private isWaiting = false

  /** `onDropped` is called when the reader has caught up. */
  constructor(onDropped: (lines: number) => void) {
    this.onDropped = onDropped
  }

  write(line: string): void {
    const bytes = Buffer.from(line)
    this.queue.push(bytes)
    this.queuedBytes += bytes.length
    for (; this.queuedBytes > MAX_QUEUED_BYTES && this.queue.length > 1; this.dropped++) this.shift()
    if (this.isWaiting || this.flush()) return
    this.isWaiting = true
    process.on('exit', this.flushAtExit)
    this.retry()
  }

  private retry(): void {
    setTimeout(() => {
      if (!this.flush()) return this.retry()
      this.isWaiting = false
      process.off('exit', this.flushAtExit)
    }, RETRY_MS).unref()
  }

  private readonly flushAtExit = (): void => {
    const never = new Int32Array(new SharedArrayBuffer(4))
    for (let ms = 0; ms < EXIT_MS && !this.flush(); ms += RETRY_MS) Atomics.wait(never, 0, 0, RETRY_MS)
  }

  /** Returns false if the pipe is full. Each line is one write, so that nodes can share a pipe. */
  private flush(): boolean {
    stopBlocking()
    while ((this.rest ??= this.shift()) !== undefined) {
      const written = tryWrite(this.rest)
      if (written === 0) return false
      this.rest = written < this.rest.length ? this.rest.subarray(written) : undefined
    }
    const { dropped } = this
    if (dropped === 0) return true
    this.dropped = 0
    this.onDropped(dropped)
    return this.flush()
  }

  private shift(): Buffer | undefined {
    const line = this.queue.shift()
    this.queuedBytes -= line?.length ?? 0
    return line
  }
}

function tryWrite(bytes: Buffer): number {
  try {
    return writeSync(1, bytes)
  } catch (error) {
    // Any other error discards the line, so that the node keeps running if the reader of its output exits.
    return (error as NodeJS.ErrnoException).code === 'EAGAIN' ? 0 : bytes.length
  }
}

/**
 * Node makes a pipe non-blocking when it creates `process.stdout`. But the mode is shared, and is reset whenever
 * another process with the same pipe starts or exits. Terminals, and pipes on Windows, remain blocking.
 */
function stopBlocking(): void {
  if (process.stdout.isTTY || process.platform === 'win32') return
  const handle = Reflect.get(process.stdout, '_handle') as { setBlocking?(isBlocking: boolean): void } | undefined
  handle?.setBlocking?.(false)
}
