import { isUtf8 } from 'node:buffer'
import { decodeText, utf16OfText } from '@millrace/base'

const NEWLINE = 0x0a
const RETURN = 0x0d

/** The number of bytes at the start of a file that identify its encoding. */
export const HEAD_BYTES = 4

export interface Line {
  readonly text: string
  /** The index of the first byte after the line end. */
  readonly next: number
  readonly isWindows1252: boolean
}

/**
 * Finds lines in the bytes of a text file, so that offsets are byte positions. As in Kafka's FileStreamSource, a line
 * ends with LF, CR LF or CR.
 */
export class LineDecoder {
  /** The size of a code unit. */
  readonly unitBytes: number
  private readonly utf16: ReturnType<typeof utf16OfText>

  constructor(head: Uint8Array) {
    this.utf16 = utf16OfText(head)
    this.unitBytes = this.utf16 === null ? 1 : 2
  }

  /**
   * Returns the line that begins at `start`, or null if it is incomplete. `bytes` must include the preceding code unit,
   * which may be the CR of a CRLF.
   */
  line(bytes: Buffer, start: number): Line | null {
    const from = this.afterLineEnd(bytes, start)
    for (let end = from; end < bytes.length; end += this.unitBytes) {
      const unit = this.unit(bytes, end)
      if (unit !== NEWLINE && unit !== RETURN) continue
      const content = bytes.subarray(from, end)
      const encoding = this.utf16 ?? (isUtf8(content) || isDamagedUtf8(content) ? null : 'windows-1252')
      return {
        text: encoding === null ? content.toString().replace(/^\uFEFF/, '') : decodeText(content, encoding),
        next: this.afterLineEnd(bytes, end + this.unitBytes),
        isWindows1252: encoding === 'windows-1252',
      }
    }
    return null
  }

  private afterLineEnd(bytes: Buffer, at: number): number {
    const isInside = this.unit(bytes, at - this.unitBytes) === RETURN && this.unit(bytes, at) === NEWLINE
    return isInside ? at + this.unitBytes : at
  }

  private unit(bytes: Buffer, at: number): number {
    if (at < 0 || at + this.unitBytes > bytes.length) return -1
    if (this.utf16 === null) return bytes[at] as number
    return this.utf16 === 'utf-16le' ? bytes.readUInt16LE(at) : bytes.readUInt16BE(at)
  }
}

/**
 * Guesses why a line is not valid UTF-8. If most of its non-ASCII characters still decode, it is damaged UTF-8, as when
 * a logger truncates a line in mid-character. Otherwise it is taken to be Windows-1252, whose non-ASCII characters
 * rarely decode as UTF-8.
 */
function isDamagedUtf8(line: Buffer): boolean {
  const beyondAscii = line.toString().replaceAll(/\p{ASCII}+/gu, '')
  return beyondAscii.replaceAll('\uFFFD', '').length > beyondAscii.length / 2
}
