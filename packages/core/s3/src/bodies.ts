import { setImmediate } from 'node:timers/promises'
import { concatChunks } from './parts.ts'

/**
 * How many bytes of a body are read per event loop turn. Node would read up to 2 MiB per socket, delaying all other
 * requests.
 */
const TURN_BYTES = 128 * 1024

/** The body of a response. */
export interface Body {
  /** The number of bytes received. If it exceeds the expected size, reading has stopped and `content` is invalid. */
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

/**
 * Reads a body into `into` in small steps. It retains none of the socket's buffers, so minor garbage collections can
 * free them.
 */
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
