import { setImmediate } from 'node:timers/promises'
import type { ObjectContent } from '@millrace/base'

/** The number of bytes per step. Hashing them takes about a millisecond. */
const STEP_BYTES = 512 * 1024

/** Visits all bytes in order, and lets the event loop run after each small step. */
export async function inSteps(chunks: readonly Uint8Array[], visit: (bytes: Uint8Array) => void): Promise<void> {
  let stepBytes = 0
  for (const chunk of chunks)
    for (let at = 0; at < chunk.length; at += STEP_BYTES) {
      const bytes = chunk.subarray(at, at + STEP_BYTES)
      visit(bytes)
      stepBytes += bytes.length
      if (stepBytes < STEP_BYTES) continue
      stepBytes = 0
      await setImmediate()
    }
}

/** A part of an object. It is empty only if the whole object is. */
export interface Part {
  readonly bytes: Uint8Array
  readonly isLast: boolean
}

/** Cuts content into parts. All but the last have exactly `partBytes`, which Cloudflare R2 requires. */
export async function* splitIntoParts(content: ObjectContent, partBytes: number): AsyncGenerator<Part> {
  const held: Uint8Array[] = []
  let remaining = partBytes
  for await (const piece of content)
    for (let chunk of piece) {
      while (chunk.length > remaining) {
        yield { bytes: await concatChunks([...held.splice(0), chunk.subarray(0, remaining)]), isLast: false }
        chunk = chunk.subarray(remaining)
        remaining = partBytes
      }
      held.push(chunk)
      remaining -= chunk.length
    }
  yield { bytes: await concatChunks(held.splice(0)), isLast: true }
}

/** `Buffer.concat` in small steps. */
export async function concatChunks(chunks: readonly Uint8Array[]): Promise<Uint8Array> {
  const all = Buffer.allocUnsafeSlow(chunks.reduce((sum, { length }) => sum + length, 0))
  let at = 0
  await inSteps(chunks, (bytes) => {
    all.set(bytes, at)
    at += bytes.length
  })
  return all
}
