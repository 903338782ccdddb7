import { writeSync } from 'node:fs'
import type { Socket } from 'node:net'

/** The most bytes that a {@link SmallWriter} takes at once. */
export const MAX_SMALL_WRITE_BYTES: number = 8 * 1024

/** The memory in which all writers of this thread assemble their bytes. */
const scratch = Buffer.allocUnsafeSlow(MAX_SMALL_WRITE_BYTES)

/**
 * Writes small messages to a connected socket with one system call. This avoids the overhead of Node's stream. Calls
 * may alternate with `socket.write`: the order of the bytes is kept.
 */
export class SmallWriter {
  readonly #socket: Socket
  /** The socket's descriptor. It is negative with TLS, and on Windows, whose sockets are not files. */
  readonly #fd: number
  #length = 0

  constructor(socket: Socket) {
    const handle = Reflect.get(socket, '_handle') as { readonly fd?: number } | null | undefined
    this.#socket = socket
    this.#fd = 'encrypted' in socket ? -1 : (handle?.fd ?? -1)
  }

  /** Copies the next bytes of a message. The caller must `flush` before any other writer is used. */
  add(bytes: Uint8Array): void {
    scratch.set(bytes, this.#length)
    this.#length += bytes.length
  }

  /** Writes the message. The socket's stream gets whatever the kernel does not take at once. */
  flush(): void {
    const length = this.#length
    this.#length = 0
    const sent = this.#tryWrite(length)
    if (sent < length) this.#socket.write(Buffer.from(scratch.subarray(sent, length)))
  }

  #tryWrite(length: number): number {
    // The descriptor of a socket that is no longer writable may already belong to another file.
    if (this.#fd < 0 || !this.#socket.writable || this.#socket.writableLength > 0) return 0
    try {
      return writeSync(this.#fd, scratch, 0, length)
    } catch {
      // The stream waits if the kernel's buffer is full, and reports any other error.
      return 0
    }
  }
}
