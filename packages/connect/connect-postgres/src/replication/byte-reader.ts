/** Reads the numbers and strings of PostgreSQL's protocol sequentially. */
export class ByteReader {
  bytes: Buffer = Buffer.alloc(0)
  at = 0

  /** Seeks to an offset in these bytes. */
  move(bytes: Buffer, at: number): void {
    this.bytes = bytes
    this.at = at
  }

  skip(size: number): void {
    this.at += size
  }

  uint8(): number {
    return this.bytes[this.at++] as number
  }

  int16(): number {
    this.at += 2
    return this.bytes.readInt16BE(this.at - 2)
  }

  int32(): number {
    this.at += 4
    return this.bytes.readInt32BE(this.at - 4)
  }

  uint32(): number {
    this.at += 4
    return this.bytes.readUInt32BE(this.at - 4)
  }

  /** Reads an LSN or a timestamp as a number. Both stay below 2^53 for centuries. */
  int64(): number {
    return this.int32() * 2 ** 32 + this.uint32()
  }

  /** A null-terminated string. */
  text(): string {
    const end = this.bytes.indexOf(0, this.at)
    const text = this.bytes.toString('utf8', this.at, end)
    this.at = end + 1
    return text
  }
}
