const NEWLINE = 0x0a
const RETURN = 0x0d
const TAB = 0x09
const SPACE = 0x20
const CHUNK_BYTES = 64 * 1024
/** The line length limit, which is larger than any request that a broker accepts. */
const MAX_LINE_BYTES = 100 * 1024 * 1024

/** Lines that were read together. */
export interface LineChunk {
  /** The 1-based number of the first line. */
  readonly first: number
  /** The lines without their line endings. A line that is too long for a record is null. */
  readonly lines: readonly (Buffer | null)[]
}

/**
 * Splits a stream into lines, reading chunks on demand. The last line needs no newline.
 *
 * Lines end in LF or CRLF. With `keepsReturns`, the CR stays part of the line. Input without any LF is split at CR.
 */
export async function* inputLines(
  input: AsyncIterable<Buffer> | Iterable<Buffer>,
  { keepsReturns = false } = {},
): AsyncGenerator<LineChunk> {
  const open = new PartialLine(keepsReturns)
  let first = 1
  for await (const chunk of input) {
    const lines: (Buffer | null)[] = []
    let from = 0
    for (let end = chunk.indexOf(NEWLINE); end >= 0; end = chunk.indexOf(NEWLINE, from)) {
      lines.push(open.end(chunk.subarray(from, end)))
      from = end + 1
    }
    open.add(chunk.subarray(from))
    if (lines.length > 0) yield { first, lines }
    first += lines.length
  }
  if (open.bytes === 0) return
  const last = open.end(Buffer.alloc(0))
  if (first > 1 || keepsReturns || last === null || !last.includes(RETURN) || last.some(isBinary))
    yield { first, lines: [last] }
  else yield* inputLines(withNewlines(last))
}

function isBinary(byte: number): boolean {
  return byte < SPACE && byte !== TAB && byte !== RETURN
}

function* withNewlines(text: Buffer): Generator<Buffer> {
  for (let at = 0; at < text.length; at += CHUNK_BYTES)
    yield Buffer.from(text.subarray(at, at + CHUNK_BYTES).map((byte) => (byte === RETURN ? NEWLINE : byte)))
}

/** The beginning of a line whose end has not been read yet. */
class PartialLine {
  bytes = 0
  private pieces: Buffer[] = []
  private readonly keepsReturns: boolean

  constructor(keepsReturns: boolean) {
    this.keepsReturns = keepsReturns
  }

  add(piece: Buffer): void {
    this.bytes += piece.length
    if (this.bytes > MAX_LINE_BYTES) this.pieces = []
    else if (piece.length > 0) this.pieces.push(piece)
  }

  end(last: Buffer): Buffer | null {
    const isTooLong = this.bytes + last.length > MAX_LINE_BYTES
    const line = isTooLong ? null : this.pieces.length === 0 ? last : Buffer.concat([...this.pieces, last])
    this.pieces = []
    this.bytes = 0
    // A line that contains a zero byte is binary, so a trailing CR is data and is kept.
    return line?.at(-1) === RETURN && !this.keepsReturns && !line.includes(0) ? line.subarray(0, -1) : line
  }
}
