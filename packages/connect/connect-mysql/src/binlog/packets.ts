import type { Duplex } from 'node:stream'
import { timerMs } from '@millrace/base'
import { asLostConnection } from '../server/errors.ts'

const MAX_PAYLOAD_BYTES = 0xffffff

/** Adds the packet header to a command. */
export function commandPacket(payload: Buffer): Buffer {
  const header = Buffer.alloc(4)
  header.writeUIntLE(payload.length, 0, 3)
  return Buffer.concat([header, payload])
}

/**
 * Yields the server's packets without their headers. The socket is read only on demand, which applies backpressure to
 * the server. Ends when the server closes the connection, and throws on an idle timeout.
 */
export async function* packets(socket: Duplex, idleTimeoutMs: number): AsyncGenerator<readonly Buffer[], void, void> {
  const buffer = new PacketBuffer()
  const chunks = socket[Symbol.asyncIterator]() as AsyncIterator<Buffer>
  for (;;) {
    const { done, value } = await withIdleTimeout(chunks.next(), socket, idleTimeoutMs)
    if (done === true) return
    const complete = buffer.add(value)
    if (complete.length > 0) yield complete
  }
}

async function withIdleTimeout<T>(next: Promise<T>, socket: Duplex, idleTimeoutMs: number): Promise<T> {
  const timer = setTimeout(() => {
    const message = `nothing was received from the database for ${idleTimeoutMs / 1000} s, not even a heartbeat`
    socket.destroy(Object.assign(new Error(message), { code: 'ETIMEDOUT' }))
  }, timerMs(idleTimeoutMs))
  try {
    return await next
  } catch (error) {
    throw asLostConnection(error)
  } finally {
    clearTimeout(timer)
  }
}

/** Splits the incoming bytes into packets. A packet of 16 MiB continues in the next one. */
class PacketBuffer {
  private chunks: Buffer[] = []
  private bytes = 0
  /** How many bytes must be buffered before the next packet can be extracted. */
  private needed = 4
  private readonly parts: Buffer[] = []

  add(chunk: Buffer): readonly Buffer[] {
    this.chunks.push(chunk)
    this.bytes += chunk.length
    if (this.bytes < this.needed) return []
    const all = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks, this.bytes)
    const complete: Buffer[] = []
    let at = 0
    for (;;) {
      this.needed = all.length - at < 4 ? 4 : 4 + all.readUIntLE(at, 3)
      if (all.length - at < this.needed) break
      this.parts.push(all.subarray(at + 4, at + this.needed))
      at += this.needed
      if (this.needed - 4 === MAX_PAYLOAD_BYTES) continue
      complete.push(this.parts.length === 1 ? (this.parts[0] as Buffer) : Buffer.concat(this.parts))
      this.parts.length = 0
    }
    this.chunks = at === all.length ? [] : [all.subarray(at)]
    this.bytes = all.length - at
    return complete
  }
}
