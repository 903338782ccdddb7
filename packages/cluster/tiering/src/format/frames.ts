// Snapshots and restore points are sequences of frames. A frame has a CRC-32C of the rest (4 bytes), the payload size
// (4), the kind (1), and the payload. The final frame holds the number of frames before it. Each frame takes only a few
// milliseconds to process.
import { IoError, MillraceError } from '@millrace/base'
import { crc32c } from '@millrace/records'

const PREFIX_BYTES = 9
const FRAME_CHARACTERS = 256 * 1024

export type Frame<Kind> = readonly [kind: Kind, content: Uint8Array | string]

/**
 * The frame format of one object type. A frame's kind is stored as its index in `kinds`. The final frame has the kind
 * `kinds.length`.
 */
export class FrameFormat<Kind extends string> {
  private readonly noun: string
  private readonly kinds: readonly Kind[]

  constructor(noun: string, kinds: readonly Kind[]) {
    this.noun = noun
    this.kinds = kinds
  }

  *encode(frames: Iterable<Frame<Kind>>): Generator<Uint8Array, void> {
    let count = 0
    for (const [kind, content] of frames) {
      count++
      yield encodeFrame(this.kinds.indexOf(kind), content)
    }
    yield encodeFrame(this.kinds.length, String(count))
  }

  /** Yields the kind and payload of each frame. Throws `IoError` EIO if the object is corrupt. */
  *decode(bytes: Uint8Array, key: string): Generator<readonly [Kind, Uint8Array], void> {
    const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length)
    for (let at = 0, count = 0; ; count++) {
      const start = at + PREFIX_BYTES
      const end = start > bytes.length ? start : start + view.getUint32(at + 4)
      if (end > bytes.length) throw new IoError('EIO', key, `the ${this.noun} is truncated`)
      if (view.getUint8(at + 8) > this.kinds.length || view.getUint32(at) !== crc32c(bytes, at + 4, end) >>> 0)
        throw new IoError('EIO', key, `the checksum of the ${this.noun} does not match at byte ${at}`)
      const kind = this.kinds[view.getUint8(at + 8)]
      const payload = bytes.subarray(start, end)
      if (kind !== undefined) yield [kind, payload]
      else if (parseJson(payload) === count) return
      else throw new IoError('EIO', key, `a frame of the ${this.noun} is missing`)
      at = end
    }
  }

  tooNew(key: string, why: string): MillraceError {
    return new MillraceError('REQUEST_REFUSED', `This release cannot read the ${this.noun} ${key}: ${why}.`, {
      fix: 'Use the release that wrote it, or a later one.',
    })
  }
}

function encodeFrame(kind: number, content: Uint8Array | string): Uint8Array {
  const payload = typeof content === 'string' ? new TextEncoder().encode(content) : content
  const frame = new Uint8Array(PREFIX_BYTES + payload.length)
  const view = new DataView(frame.buffer)
  view.setUint32(4, payload.length)
  view.setUint8(8, kind)
  frame.set(payload, PREFIX_BYTES)
  view.setUint32(0, crc32c(frame, 4))
  return frame
}

/** Splits rows into JSON arrays that are each about one frame in size. */
export function* jsonArrays(rows: Iterable<unknown>): Iterable<string> {
  let text = ''
  for (const row of rows) {
    text += (text === '' ? '[' : ',') + JSON.stringify(row)
    if (text.length < FRAME_CHARACTERS) continue
    yield `${text}]`
    text = ''
  }
  if (text !== '') yield `${text}]`
}

export function parseJson(payload: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(payload))
}
