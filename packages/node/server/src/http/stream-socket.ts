import { Duplex } from 'node:stream'
import { type ByteHandler, type ByteStream, remoteAddress } from '@millrace/base'

/** Wraps a `ByteStream` as the socket that Node's HTTP server expects. */
export class StreamSocket extends Duplex {
  /** Receives the events of the `ByteStream`. */
  readonly handler: ByteHandler
  /** The client at the other end. */
  readonly stream: ByteStream
  /** As on Node's `TLSSocket`. Set by the server. */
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

  /** As on Node's `Socket`. */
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

  /** Calls `done` only when the chunk is sent, because it must not change before. */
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
