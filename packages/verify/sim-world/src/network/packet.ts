/**
 * The reason why a stream ended. The receiver is notified only after all data that was sent earlier has been delivered.
 */
export interface StreamEnd {
  readonly why: 'remote' | 'broken' | 'refused'
  readonly detail: string
}

/** Data, or the end of the stream, on its way through a pipe. */
export interface Packet {
  /** The sender's buffers. Empty once the kernel has copied them into `bytes`. */
  parts: readonly Uint8Array[]
  /** The kernel's copy of `parts`, concatenated. */
  bytes: Uint8Array
  readonly length: number
  readonly written: (() => void) | undefined
  readonly streamEnd: StreamEnd | null
  atUs: number
}

export const NOTHING = new Uint8Array(0)

export function endPacket(streamEnd: StreamEnd): Packet {
  return { parts: [], bytes: NOTHING, length: 0, written: undefined, streamEnd, atUs: 0 }
}

/** Splits a list of buffers after `bytes` bytes. */
export function split(parts: readonly Uint8Array[], bytes: number): [Uint8Array[], Uint8Array[]] {
  const head: Uint8Array[] = []
  const rest: Uint8Array[] = []
  let remaining = bytes
  for (const part of parts) {
    if (remaining > 0) head.push(part.subarray(0, remaining))
    if (remaining < part.length) rest.push(part.subarray(Math.max(0, remaining)))
    remaining -= part.length
  }
  return [head, rest]
}
