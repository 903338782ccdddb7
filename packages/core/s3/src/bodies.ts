import { setImmediate } from 'node:timers/promises'
import { concatChunks } from './parts.ts'

/** Node reads up to 2 MiB from each socket in one turn of the event loop, and each step of every other request would wait for that. */
const TURN_BYTES = 128 * 1024

/** The body of a response. */
export interface Body {
  /** How many bytes have arrived. Reading stops once they are more than expected, and `content` is then invalid. */
  readonly bytes: number
  readonly content: Uint8Array
}

/** Reads a body into new memory. */
export async function readAll(body: AsyncIterable<Uint8Array>, maxBytes = Infinity): Promise<Body> {
  const chunks: Uint8Array[] = []
  let bytes = 0
  for await (const chunk of body) {
    chunks.push(chunk)
    bytes += chunk.length
    if (bytes > maxBytes) break
  }
  return { bytes, content: await concatChunks(chunks) }
}

/** Reads a body in small steps. It keeps none of the socket's buffers, so the collections of the young generation free them. */
export async function readInto(body: AsyncIterable<Uint8Array>, into: Uint8Array): Promise<Body> {
  let bytes = 0
  let pausedAt = 0
  for await (const chunk of body) {
    bytes += chunk.length
    if (bytes > into.length) break
    into.set(chunk, bytes - chunk.length)
    if (bytes - pausedAt < TURN_BYTES) continue
    pausedAt = bytes
    await setImmediate()
  }
  return { bytes, content: into.subarray(0, bytes) }
}
