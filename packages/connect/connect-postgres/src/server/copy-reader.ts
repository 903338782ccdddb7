import type { Connection, Submittable } from 'pg'

/** Consecutive COPY messages in one buffer. */
export interface Chunk {
  readonly bytes: Buffer
  readonly start: number
  /** Where each message ends, and the next one starts. */
  readonly ends: readonly number[]
}

const PAGE_BYTES = 128 * 1024
const BEGIN_MS = 1_000
const MAX_BATCH_BYTES = 128 << 10

/** How many bytes from the database are converted to records per batch. Records take several times as much memory. */
export function batchBytes({ bufferBytes }: { readonly bufferBytes: number }): number {
  return Math.min(bufferBytes / 16, MAX_BATCH_BYTES)
}

/**
 * Runs `COPY … TO STDOUT` or `START_REPLICATION` as a `pg` query. It pauses the socket while more than `limitBytes` are
 * buffered. Messages are copied, because `pg` reuses its buffer.
 */
export class CopyReader implements Submittable {
  /** When the last message arrived. */
  lastMessageMs = Date.now()
  private readonly text: string
  private readonly limitBytes: number
  private connection: Connection | null = null
  private readonly full: Chunk[] = []
  private page = Buffer.alloc(0)
  private start = 0
  private end = 0
  private ends: number[] = []
  private waitingBytes = 0
  private isPaused = false
  private hasBegun = false
  private result: { readonly error: Error | null } | null = null
  private wake: () => void = () => undefined

  constructor(text: string, limitBytes: number) {
    this.text = text
    this.limitBytes = limitBytes
  }

  /**
   * Returns the received messages, an empty array after `timeoutMs` without any, or null at the end of the stream.
   * Rejects if the stream has failed.
   */
  async next(timeoutMs: number): Promise<readonly Chunk[] | null> {
    if (this.waitingBytes === 0 && this.result === null) await this.waitForChange(timeoutMs)
    this.closeChunk()
    const chunks = this.full.splice(0)
    this.waitingBytes = 0
    this.resume()
    if (chunks.length > 0 || this.result === null) return chunks
    if (this.result.error !== null) throw this.result.error
    return null
  }

  /** Resolves when the server has started replication, and rejects with the server's error otherwise. */
  async waitForStart(): Promise<void> {
    while (!this.hasBegun && this.result === null) await this.waitForChange(BEGIN_MS)
    if (this.result?.error) throw this.result.error
  }

  /** Wakes a pending `next`, and lets the connection close. */
  interrupt(): void {
    this.resume()
    this.wake()
  }

  /** Sends a message to the server. Only a START_REPLICATION stream allows this. */
  send(message: Buffer): void {
    if (this.result === null) (this.connection as CopyConnection | null)?.sendCopyFromChunk(message)
  }

  submit(connection: Connection): void {
    this.connection = connection
    connection.on('replicationStart', this.begin)
    connection.query(this.text)
  }

  handleCopyData({ chunk }: { readonly chunk: Buffer }): void {
    const size = chunk.length
    if (this.end + size > this.page.length) this.allocatePage(size)
    chunk.copy(this.page, this.end)
    this.end += size
    this.ends.push(this.end)
    this.waitingBytes += size
    this.lastMessageMs = Date.now()
    if (this.waitingBytes > this.limitBytes && !this.isPaused) {
      this.isPaused = true
      this.connection?.stream.pause()
    }
    if (this.ends.length === 1) this.wake()
  }

  handleError(error: Error): void {
    this.finish(error)
  }

  handleReadyForQuery(): void {
    this.finish(null)
  }

  handleRowDescription(): void {}
  handleDataRow(): void {}
  handleCommandComplete(): void {}
  handlePortalSuspended(): void {}
  handleEmptyQuery(): void {}
  handleCopyInResponse(): void {}

  private finish(error: Error | null): void {
    this.result ??= { error }
    this.connection?.off('replicationStart', this.begin)
    this.resume()
    this.wake()
  }

  private readonly begin = (): void => {
    this.hasBegun = true
    this.wake()
  }

  private resume(): void {
    if (!this.isPaused) return
    this.isPaused = false
    this.connection?.stream.resume()
  }

  private allocatePage(size: number): void {
    this.closeChunk()
    this.page = Buffer.allocUnsafeSlow(Math.max(PAGE_BYTES, size))
    this.start = 0
    this.end = 0
  }

  /** Completes the current chunk. The next chunk continues in the same buffer (`page`). */
  private closeChunk(): void {
    if (this.ends.length === 0) return
    this.full.push({ bytes: this.page, start: this.start, ends: this.ends })
    this.start = this.end
    this.ends = []
  }

  private waitForChange(timeoutMs: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, timeoutMs)
      this.wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}

interface CopyConnection extends Connection {
  sendCopyFromChunk(chunk: Buffer): void
}
