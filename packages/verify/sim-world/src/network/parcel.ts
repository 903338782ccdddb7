/** How a stream ended. The receiver is notified after it has received everything that was sent before. */
export interface StreamEnd {
  readonly why: 'remote' | 'broken' | 'refused'
  readonly detail: string
}

/** Data, or the end of the stream, on its way through a pipe. */
export interface Parcel {
  /** The sender's buffers. Empty once the kernel has copied them into `bytes`. */
  parts: readonly Uint8Array[]
  /** The copy of all parts. */
  bytes: Uint8Array
  readonly length: number
  readonly written: (() => void) | undefined
  readonly farewell: StreamEnd | null
  atUs: number
}

export const NOTHING = new Uint8Array(0)

/** The end of the stream. */
export function endParcel(farewell: StreamEnd): Parcel {
  return { parts: [], bytes: NOTHING, length: 0, written: undefined, farewell, atUs: 0 }
}

/** Splits a list of buffers after `bytes` bytes. */
export function split(parts: readonly Uint8Array[], bytes: number): [Uint8Array[], Uint8Array[]] {
  const head: Uint8Array[] = []
  const rest: Uint8Array[] = []
  let room = bytes
  for (const part of parts) {
    if (room > 0) head.push(part.subarray(0, room))
    if (room < part.length) rest.push(part.subarray(Math.max(0, room)))
    room -= part.length
  }
  return [head, rest]
}
