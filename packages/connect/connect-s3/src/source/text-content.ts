import { pipeline, type Transform } from 'node:stream'
import { createGunzip, createZstdDecompress } from 'node:zlib'
import { decodeChunks, InvalidText, peek, type Peeked, rejoin } from '@millrace/base'
import { limitedContent, PartialLine } from './limits.ts'
import type { ObjectFile } from './reader.ts'

type Chunks = AsyncIterable<Buffer>

/** The magic numbers that identify compressed files, regardless of their names. */
const COMPRESSIONS: readonly (readonly [start: string, create: () => Transform])[] = [
  ['1f8b08', createGunzip],
  ['28b52ffd', createZstdDecompress],
]
const UNSUPPORTED: readonly (readonly [start: string, name: string])[] = [
  ['504b0304', 'a ZIP file, such as an Excel workbook'],
  ['d0cf11e0a1b11ae1', 'a legacy Excel workbook'],
  ['425a6839314159265359', 'compressed with bzip2'],
  ['fd377a585a00', 'compressed with xz'],
  ['04224d18', 'compressed with LZ4'],
  ['377abcaf271c', 'compressed with 7-Zip'],
]
const MAX_PREFIX_BYTES = 10
const NEWLINE = 0x0a
const RETURN = 0x0d

/**
 * Returns the decompressed content, detecting compression by magic number. Up to two layers are removed, because some
 * applications compress files again on upload. The limit is one layer for the sink's objects, whose first record could
 * be mistaken for a second layer.
 */
export async function readContent(file: ObjectFile): Promise<Chunks> {
  let content: Chunks = await file.stream()
  for (let left = file.isOfSink ? 1 : 2; left > 0; left--) {
    const peeked = await peek(content, ({ length }) => length >= MAX_PREFIX_BYTES)
    const create = await detectDecompressor(peeked)
    if (create === undefined) return rejoin(peeked)
    content = limitedContent(
      pipeline(rejoin(peeked), create(), () => undefined),
      file,
    )
  }
  return content
}

async function detectDecompressor({ start, rest }: Peeked): Promise<(() => Transform) | undefined> {
  const hex = start.toString('hex', 0, MAX_PREFIX_BYTES)
  const unsupported = UNSUPPORTED.find(([magic]) => hex.startsWith(magic))
  if (unsupported === undefined) return COMPRESSIONS.find(([magic]) => hex.startsWith(magic))?.[1]
  await rest[Symbol.asyncIterator]().return?.()
  throw new Error(`it is ${unsupported[1]}, which is not supported`)
}

/** Returns the content as UTF-8 text. A byte order mark decides its encoding, or else `file.charset`. */
export async function* readText(file: ObjectFile): AsyncGenerator<Buffer> {
  const line = new PartialLine(file.limits)
  try {
    for await (const text of decodeChunks(await readContent(file), file.settings.encoding)) {
      const chunk = Buffer.from(text)
      line.add(chunk, Math.max(chunk.lastIndexOf(NEWLINE), chunk.lastIndexOf(RETURN)) + 1)
      yield chunk
    }
  } catch (error) {
    if (!(error instanceof InvalidText)) throw error
    throw new Error(`${error.message}. Set file.charset to its encoding, such as windows-1252`, { cause: error })
  }
}
