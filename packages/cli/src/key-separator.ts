const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', '\\': '\\' }

/** The bytes that `--key-separator` stands for. As in kcat, `\t` is a tab and `\x1f` a byte; `\n`, `\r` and `\\` are known, too. */
export function separatorBytes(text: string): Buffer {
  // Every second piece is what followed a backslash.
  const pieces = text.split(/\\([tnr\\]|x[\da-fA-F]{2})/).map((piece, at) => {
    if (at % 2 === 0) return Buffer.from(piece)
    return piece.length === 1 ? Buffer.from(ESCAPES[piece] as string) : Buffer.from(piece.slice(1), 'hex')
  })
  return Buffer.concat(pieces)
}
