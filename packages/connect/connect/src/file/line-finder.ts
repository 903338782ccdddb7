const NEWLINE = 0x0a
const RETURN = 0x0d

export interface Line {
  /** The line without its ending. */
  readonly bytes: Buffer
  /** The index of the first byte after the line end. */
  readonly next: number
}

/**
 * Finds lines in the bytes of a text file, so that offsets are byte positions. As in Kafka's FileStreamSource, a line
 * ends with LF, CR LF or CR.
 */
export class LineFinder {
  /** The size of a code unit. */
  readonly unitBytes: number
  private readonly encoding: string

  constructor(encoding: string) {
    this.encoding = encoding
    this.unitBytes = encoding.startsWith('utf-16') ? 2 : 1
  }

  /**
   * Returns the line that begins at `start`, or null if it is incomplete. `bytes` must include the preceding code unit,
   * which may be the CR of a CRLF.
   */
  line(bytes: Buffer, start: number): Line | null {
    const from = this.afterLineEnd(bytes, start)
    for (let end = from; end < bytes.length; end += this.unitBytes) {
      const unit = this.unit(bytes, end)
      if (unit === NEWLINE || unit === RETURN)
        return { bytes: bytes.subarray(from, end), next: this.afterLineEnd(bytes, end + this.unitBytes) }
    }
    return null
  }

  private afterLineEnd(bytes: Buffer, at: number): number {
    const isInside = this.unit(bytes, at - this.unitBytes) === RETURN && this.unit(bytes, at) === NEWLINE
    return isInside ? at + this.unitBytes : at
  }

  private unit(bytes: Buffer, at: number): number {
    if (at < 0 || at + this.unitBytes > bytes.length) return -1
    if (this.unitBytes === 1) return bytes[at] as number
    return this.encoding === 'utf-16le' ? bytes.readUInt16LE(at) : bytes.readUInt16BE(at)
  }
}
