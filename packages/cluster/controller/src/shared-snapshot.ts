import { concatBytes, LIMITS } from '@millrace/base'
import { compressMetadata, ControllerFrame } from '@millrace/rpc'

/** A snapshot as the frames that brokers get. It is encoded once, as far as its fastest reader has come. */
export class SharedSnapshot {
  readonly index: number
  readers = 0
  /** The changed partitions in the entries after it. */
  laterChanges = 0
  private readonly term: number
  private readonly frames: Uint8Array[] = []
  private parts: Iterator<Uint8Array> | null
  /** The part after the encoded ones. Only with it is it known whether a frame is the last one. */
  private next: IteratorResult<Uint8Array>
  /** Encoded bytes that do not fill a frame. */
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

  /** Null if it is not encoded yet. The bytes must not be modified. */
  frame(number: number): Uint8Array | null {
    return this.frames[number] ?? null
  }

  endsAt(frames: number): boolean {
    return this.isComplete && frames === this.frames.length
  }

  /** The work of one turn. */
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
