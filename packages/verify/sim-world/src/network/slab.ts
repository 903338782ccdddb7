import { concatInto } from '@millrace/base'

const SLAB_BYTES = 64 * 1024
/** The size above which a chunk is allocated in a separate ArrayBuffer. */
const OWN_BYTES = 8 * 1024
/** The padding between chunks, which makes them start at unaligned offsets. */
const GAP_BYTES = 3

/** Memory for received data. As with Node's sockets, each chunk is a `Buffer` somewhere in a larger ArrayBuffer. */
export class Slab {
  private memory = new ArrayBuffer(SLAB_BYTES)
  private used = 0

  /** Copies all parts into one buffer, which belongs to the receiver. */
  copy(parts: readonly Uint8Array[], length: number): Uint8Array {
    return concatInto(this.take(length), parts)
  }

  private take(length: number): Buffer {
    if (length >= OWN_BYTES) return Buffer.from(new ArrayBuffer(length + 2 * GAP_BYTES), GAP_BYTES, length)
    if (this.used + length + GAP_BYTES > SLAB_BYTES) {
      this.memory = new ArrayBuffer(SLAB_BYTES)
      this.used = 0
    }
    this.used += GAP_BYTES
    const bytes = Buffer.from(this.memory, this.used, length)
    this.used += length
    return bytes
  }
}
