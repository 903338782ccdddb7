import { setImmediate } from 'node:timers/promises'
import { concatChunks } from './parts.ts'

/**
 * The maximum number of body bytes to read per event loop turn. Without this limit, Node reads up to 2 MiB per socket
 * in one turn, which delays all other requests.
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
 * Copies a body into the buffer `into` in small steps. No references to the socket's buffers are kept, so a minor
 * garbage collection can free those buffers.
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
