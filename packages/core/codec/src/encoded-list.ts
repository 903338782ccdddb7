import type { Codec } from './type.ts'
import { Writer } from './writer.ts'

/**
 * The elements of an array field, encoded as they are added, so that a long message can be built over many turns of the
 * event loop.
 */
export class EncodedList<T> {
  count = 0
  private readonly codec: Codec<T>
  private readonly writer = new Writer()

  constructor(codec: Codec<T>) {
    this.codec = codec
  }

  add(element: T): void {
    this.codec.write(this.writer, element)
    this.count++
  }

  /**
   * Returns this list typed as an array, for use as a field of a message. The result is only good for encoding: its
   * elements cannot be read. Encode the message only once, and in the version that this list was created for.
   */
  asField(): readonly T[] {
    return this as unknown as readonly T[]
  }

  writeTo(writer: Writer): void {
    for (const part of this.writer.parts()) writer.append(part)
  }
}
