/** Turns the bytes of a character set into text. */
export type TextDecoding = (bytes: Buffer) => string

const utf8: TextDecoding = (bytes) => bytes.toString('utf8')
const binary: TextDecoding = (bytes) => bytes.toString('latin1')

/** Character sets with several bytes for a character, by the names of MySQL, and what they are called on the web. */
const WIDE: Readonly<Record<string, string>> = {
  big5: 'big5',
  ujis: 'euc-jp',
  eucjpms: 'euc-jp',
  sjis: 'shift_jis',
  cp932: 'shift_jis',
  euckr: 'euc-kr',
  gb2312: 'gbk',
  gbk: 'gbk',
  gb18030: 'gb18030',
  ucs2: 'utf-16be',
  utf16: 'utf-16be',
  utf16le: 'utf-16le',
}

/** What a server tells of its character sets. */
export interface ServerCharsets {
  /** The names by the numbers of their collations. */
  readonly byCollation: ReadonlyMap<number, string>
  /** The most bytes that a character needs, by name. */
  readonly sizes: ReadonlyMap<string, number>
  /** The 256 characters of each character set with one byte. */
  readonly tables: ReadonlyMap<string, string>
  /** That of new databases. */
  readonly standard: string
}

/** The character sets of a server. Those with one byte for a character are tables that the server has filled itself, so that a value reads the same as in a query. */
export class Charsets {
  private readonly decodings = new Map<string, TextDecoding>([
    ['utf8', utf8],
    ['utf8mb3', utf8],
    ['utf8mb4', utf8],
    ['ascii', binary],
    ['binary', binary],
    ['utf32', decodeUtf32],
  ])
  private readonly server: ServerCharsets

  constructor(server: ServerCharsets) {
    this.server = server
    for (const [name, table] of server.tables) this.decodings.set(name, oneByte(Array.from(table)))
    for (const [name, label] of Object.entries(WIDE)) {
      const decoder = new TextDecoder(label, { ignoreBOM: true })
      this.decodings.set(name, (bytes) => decoder.decode(bytes))
    }
  }

  nameOf(collation: number): string {
    const name = this.server.byCollation.get(collation)
    if (name === undefined) throw new Error(`The server does not know the collation ${collation} of its binlog.`)
    return name
  }

  /** That of tables which say nothing else. */
  get standard(): string {
    return this.server.standard
  }

  /** The most bytes that a character needs. */
  bytesOf(charset: string): number {
    return this.server.sizes.get(charset) ?? 1
  }

  has(charset: string): boolean {
    return this.decodings.has(charset)
  }

  decoding(charset: string): TextDecoding {
    const decoding = this.decodings.get(charset)
    if (decoding === undefined) throw new Error(`Text in the character set ${charset} cannot be decoded.`)
    return decoding
  }
}

function oneByte(characters: readonly string[]): TextDecoding {
  return (bytes) => {
    let text = ''
    for (const byte of bytes) text += characters[byte] ?? '?'
    return text
  }
}

function decodeUtf32(bytes: Buffer): string {
  let text = ''
  for (let at = 0; at + 4 <= bytes.length; at += 4) text += String.fromCodePoint(bytes.readUInt32BE(at))
  return text
}
