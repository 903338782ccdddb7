import { Duplex } from 'node:stream'
import { type ByteHandler, type ByteStream, remoteAddress } from '@millrace/base'

/** Wraps a `ByteStream` as the socket that Node's HTTP server expects. */
export class StreamSocket extends Duplex {
  /** Receives the events of the `ByteStream`. */
  readonly handler: ByteHandler
  readonly stream: ByteStream
  /** Mirrors `TLSSocket.encrypted`. The server sets it. */
  encrypted = false

  constructor(stream: ByteStream) {
    super()
    this.stream = stream
    this.handler = {
      opened: () => {},
      data: (chunk) => this.arrived(chunk),
      drained: () => {},
      closed: () => void this.destroy(),
    }
  }

  /** Mirrors `Socket.remoteAddress`. */
  get remoteAddress(): string {
    return remoteAddress(this.stream.remote)
  }

  get certificateSubject(): string | undefined {
    return this.stream.certificateSubject
  }

  private arrived(chunk: Uint8Array): void {
    if (!this.destroyed && !this.push(Buffer.from(chunk))) this.stream.pause()
  }

  override _read(): void {
    this.stream.resume()
  }

  /** Calls `done` only after the chunk has been sent, because the chunk must not change until then. */
  override _write(chunk: Uint8Array, _encoding: BufferEncoding, done: () => void): void {
    this.stream.write([chunk], done)
  }

  override _final(done: () => void): void {
    done()
    this.destroy()
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.stream.close()
    done(error)
  }
}
