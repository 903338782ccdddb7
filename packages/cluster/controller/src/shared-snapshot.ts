import { concatBytes, LIMITS } from '@millrace/base'
import { compressMetadata, ControllerFrame } from '@millrace/rpc'

/**
 * A metadata snapshot, encoded as frames that all receiving brokers share. It is encoded lazily, at the pace of its
 * fastest reader.
 */
export class SharedSnapshot {
  readonly index: number
  readers = 0
  /** The number of partition changes committed since this snapshot. */
  laterChanges = 0
  private readonly term: number
  private readonly frames: Uint8Array[] = []
  private parts: Iterator<Uint8Array> | null
  /** The next part to encode. This lookahead shows whether the current frame is the last. */
  private next: IteratorResult<Uint8Array>
  /** Leftover encoded bytes that do not fill a frame yet. */
  private rest: Uint8Array = new Uint8Array(0)

  constructor(index: number, term: number, parts: Iterator<Uint8Array>) {
    this.index = index
    this.term = term
    this.parts = parts
    this.next = parts.next()
  }

  get isComplete(): boolean {
    return this.parts === null
  }

  /** Returns a frame, or null if it is not encoded yet. The bytes must not be modified. */
  frame(number: number): Uint8Array | null {
    return this.frames[number] ?? null
  }

  endsAt(frames: number): boolean {
    return this.isComplete && frames === this.frames.length
  }

  /** Encodes the next part, which is one event loop turn's worth of work. */
  encodePart(): void {
    if (this.parts === null) return
    if (this.next.done !== true) {
      this.rest = concatBytes([this.rest, this.next.value])
      this.next = this.parts.next()
    }
    while (this.rest.length > LIMITS.metadataFrameBytes) this.cut({ last: false })
    if (this.next.done !== true) return
    this.cut({ last: true })
    this.parts = null
  }

  private cut({ last }: { readonly last: boolean }): void {
    const { index, term } = this
    const data = this.rest.subarray(0, LIMITS.metadataFrameBytes)
    const compressed = compressMetadata(data)
    const chunk = { data: compressed ?? data, compressed: compressed !== null }
    this.frames.push(ControllerFrame.encode({ kind: 'snapshot', index, term, last, ...chunk }))
    this.rest = this.rest.subarray(data.length)
  }
}
