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
   * Returns the list as a stand-in for the array in a message. The message must be encoded once, in this list's
   * version. The elements cannot be read back.
   */
  asField(): readonly T[] {
    return this as unknown as readonly T[]
  }

  writeTo(writer: Writer): void {
    for (const part of this.writer.parts()) writer.append(part)
  }
}
