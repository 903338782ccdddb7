import { isUtf8 } from 'node:buffer'
import { pipeline, type Transform } from 'node:stream'
import { createGunzip, createZstdDecompress } from 'node:zlib'
import { utf16OfText } from '@millrace/base'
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

/** The first bytes of a stream, and the rest of it. */
export interface Peeked {
  readonly start: Buffer
  readonly rest: Chunks
}

/** Reads until `isEnough`, or to the end. */
export async function peek(content: Chunks, isEnough: (start: Buffer) => boolean): Promise<Peeked> {
  const chunks = content[Symbol.asyncIterator]()
  let start: Buffer = Buffer.alloc(0)
  while (!isEnough(start)) {
    const { value, done } = await chunks.next()
    if (done === true) break
    start = start.length === 0 ? value : Buffer.concat([start, value])
  }
  // Expose the original iterator, so that stopping early still aborts the request.
  return { start, rest: { [Symbol.asyncIterator]: () => chunks } }
}

export async function* rejoin({ start, rest }: Peeked): AsyncGenerator<Buffer> {
  if (start.length > 0) yield start
  yield* rest
}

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

/**
 * Returns the content as UTF-8 text. It uses the configured encoding, or else detects UTF-16 or UTF-8. Lines that are
 * not valid UTF-8 are read as Windows-1252, which Excel writes.
 */
export async function readText(file: ObjectFile): Promise<Chunks> {
  const peeked = await peek(await readContent(file), ({ length }) => length >= 4)
  const encoding = file.settings.encoding ?? utf16OfText(peeked.start)
  return encoding === null ? inUtf8(rejoin(peeked), file) : transcode(rejoin(peeked), encoding, file)
}

async function* transcode(chunks: Chunks, encoding: string, { limits }: ObjectFile): AsyncGenerator<Buffer> {
  const decoder = new TextDecoder(encoding, { fatal: true })
  const decode = (chunk?: Buffer): Buffer => {
    try {
      return Buffer.from(decoder.decode(chunk, { stream: chunk !== undefined }))
    } catch {
      throw new Error(`it is not text in ${decoder.encoding.toUpperCase()}. Set file.charset to its encoding`)
    }
  }
  const line = new PartialLine(limits)
  for await (const chunk of chunks) {
    const text = decode(chunk)
    line.add(text, endOfLines(text))
    yield text
  }
  yield decode()
}

/** Returns the position after a chunk's last line break, or 0 if it has none. */
function endOfLines(chunk: Buffer): number {
  return Math.max(chunk.lastIndexOf(NEWLINE), chunk.lastIndexOf(RETURN)) + 1
}

async function* inUtf8(chunks: Chunks, file: ObjectFile): AsyncGenerator<Buffer> {
  let hasWarned = false
  const checked = (lines: Buffer): Buffer => {
    if (isUtf8(lines)) return lines
    if (!hasWarned)
      file.warn('the object is not in UTF-8 and is read as Windows-1252; if it has another encoding, set file.charset')
    hasWarned = true
    return transcodeLines(lines)
  }
  const parts: Buffer[] = []
  const line = new PartialLine(file.limits)
  for await (const chunk of chunks) {
    const end = endOfLines(chunk)
    line.add(chunk, end)
    if (end > 0) yield checked(Buffer.concat([...parts.splice(0), chunk.subarray(0, end)]))
    parts.push(chunk.subarray(end))
  }
  yield checked(Buffer.concat(parts))
}

function transcodeLines(lines: Buffer): Buffer {
  const decoder = new TextDecoder('windows-1252')
  const converted: Buffer[] = []
  for (let start = 0; start < lines.length;) {
    const newline = lines.indexOf(NEWLINE, start)
    const end = newline < 0 ? lines.length : newline + 1
    const line = lines.subarray(start, end)
    converted.push(isUtf8(line) ? line : Buffer.from(decoder.decode(line)))
    start = end
  }
  return Buffer.concat(converted)
}
