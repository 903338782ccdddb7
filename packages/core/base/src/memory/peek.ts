import { asBuffer } from './as-buffer.ts'
import { concatBytes } from './gather.ts'

type Bytes = ReturnType<typeof asBuffer>

/** The first bytes of a stream, and the rest of it. */
export interface Peeked {
  readonly start: Bytes
  readonly rest: AsyncIterable<Uint8Array>
}

/** Reads until `isEnough`, or to the end. */
export async function peek(content: AsyncIterable<Uint8Array>, isEnough: (start: Bytes) => boolean): Promise<Peeked> {
  const chunks = content[Symbol.asyncIterator]()
  let start = asBuffer(new Uint8Array())
  while (!isEnough(start)) {
    const { value, done } = await chunks.next()
    if (done === true) break
    start = asBuffer(start.length === 0 ? value : concatBytes([start, value]))
  }
  return { start, rest: { [Symbol.asyncIterator]: () => chunks } }
}

/** Returns the whole stream again. Stopping early closes the original. */
export async function* rejoin({ start, rest }: Peeked): AsyncGenerator<Bytes> {
  try {
    if (start.length > 0) yield start
    for await (const chunk of rest) yield asBuffer(chunk)
  } finally {
    await rest[Symbol.asyncIterator]().return?.()
  }
}
