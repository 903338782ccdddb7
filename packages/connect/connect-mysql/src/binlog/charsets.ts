/** Decodes bytes in a particular character set to a string. */
export type Decode = (bytes: Buffer) => string

const utf8: Decode = (bytes) => bytes.toString('utf8')
const binary: Decode = (bytes) => bytes.toString('latin1')

/** Multibyte character sets: their MySQL names, and their WHATWG encoding labels. */
const MULTIBYTE: Readonly<Record<string, string>> = {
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

/** The character sets that a server reports. */
export interface ServerCharsets {
  /** Character set names by collation ID. */
  readonly byCollation: ReadonlyMap<number, string>
  /** The maximum bytes per character, by character set name. */
  readonly sizes: ReadonlyMap<string, number>
  /** The 256 characters of each single-byte character set. */
  readonly tables: ReadonlyMap<string, string>
  /** The default character set for new databases. */
  readonly standard: string
}

/**
 * The character sets of a server. Single-byte sets are decoded with tables from the server itself, so that a value
 * reads the same as in a query.
 */
export class Charsets {
  private readonly decodings = new Map<string, Decode>([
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
    for (const [name, label] of Object.entries(MULTIBYTE)) {
      const decoder = new TextDecoder(label, { ignoreBOM: true })
      this.decodings.set(name, (bytes) => decoder.decode(bytes))
    }
  }

  nameOf(collation: number): string {
    const name = this.server.byCollation.get(collation)
    if (name === undefined) throw new Error(`The server does not know the collation ${collation} of its binlog.`)
    return name
  }

  /** The default character set for tables that specify none. */
  get standard(): string {
    return this.server.standard
  }

  maxBytesPerChar(charset: string): number {
    return this.server.sizes.get(charset) ?? 1
  }

  has(charset: string): boolean {
    return this.decodings.has(charset)
  }

  decoding(charset: string): Decode {
    const decoding = this.decodings.get(charset)
    if (decoding === undefined) throw new Error(`Text in the character set ${charset} cannot be decoded.`)
    return decoding
  }
}

function oneByte(characters: readonly string[]): Decode {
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
