// The encoding of the records that `produce` reads from standard input.
import { bomEncoding, decodeChunks, encodingName, InvalidText, peekBom, pluralize, rejoin } from '@millrace/base'
import { isUtf8 } from 'node:buffer'
import { UsageError } from './failure.ts'
import { note } from './output.ts'

const UTF8_BOM_BYTES = 3
/** The `--encoding` value that passes all bytes through unchanged. */
export const BYTES = 'bytes'

/**
 * Converts the input to UTF-8 from the encoding of its byte order mark, or else from `encoding`. Throws `UsageError` if
 * the input is invalid in it. Without either, the bytes stay as they are, because records may be binary.
 */
export async function* decodeInput(input: AsyncIterable<Buffer>, encoding?: string): AsyncGenerator<Buffer> {
  if (encoding === BYTES) {
    yield* input
    return
  }
  if (encoding !== undefined && encodingName(encoding) === null)
    throw new UsageError(
      `--encoding: "${encoding}" is not known.`,
      'Use a name such as utf-8, utf-16le, windows-1252 or shift_jis, or bytes to keep every byte.',
    )
  const { start, rest } = await peekBom(input)
  if (encoding === undefined) {
    const marked = bomEncoding(start)
    if (marked === null || marked === 'utf-8') {
      yield* rejoin({ start: marked === null ? start : start.subarray(UTF8_BOM_BYTES), rest })
      return
    }
    note('The input is text in UTF-16 and is written as UTF-8. --encoding bytes keeps its bytes.')
  }
  try {
    for await (const text of decodeChunks(rejoin({ start, rest }), encoding)) yield Buffer.from(text)
  } catch (error) {
    if (!(error instanceof InvalidText)) throw error
    throw new UsageError(
      `The input cannot be read: ${error.message}.`,
      'Specify its encoding, as in --encoding windows-1252, or keep its bytes with --encoding bytes.',
    )
  }
}

/**
 * Collects warnings about input lines. Each warning is reported once at the end, with its count and first line number.
 */
export class LineNotes {
  private readonly found = new Map<string, { lines: number; first: number }>()

  /** Records a warning. `text` completes a sentence that starts like "3 lines (the first is line 7) ". */
  add(line: number, text: string): void {
    const before = this.found.get(text)
    if (before === undefined) this.found.set(text, { lines: 1, first: line })
    else before.lines++
  }

  /** Records a warning if a line has unusual bytes, such as invalid UTF-8. */
  check(line: number, bytes: Buffer): void {
    if (!isUtf8(bytes))
      this.add(line, 'not in UTF-8, written as they are. If they are text, set --encoding, such as windows-1252')
    else if (bytes.includes(0))
      this.add(line, 'with zero bytes, written as they are. If they are UTF-16, use --encoding utf-16le')
    else if (bytes.includes(RETURN))
      this.add(
        line,
        'with a carriage return inside, which does not end a line here. If it should: tr "\\r" "\\n" < FILE',
      )
  }

  print(): void {
    for (const [text, { lines, first }] of this.found)
      note(`${pluralize(lines, 'line')} ${lines === 1 ? `(line ${first})` : `(the first is line ${first})`} ${text}.`)
  }
}

const RETURN = 0x0d
