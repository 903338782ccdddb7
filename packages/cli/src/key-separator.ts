const ESCAPES: Readonly<Record<string, string>> = { t: '\t', n: '\n', r: '\r', '\\': '\\' }

/**
 * Converts `--key-separator` to bytes. As in kcat, it supports the escapes `\t`, `\n`, `\r`, `\\` and hex bytes such as
 * `\x1f`.
 */
export function separatorBytes(text: string): Buffer {
  // After the split, the pieces at odd indexes are the escape sequences, without their backslash.
  const pieces = text.split(/\\([tnr\\]|x[\da-fA-F]{2})/).map((piece, at) => {
    if (at % 2 === 0) return Buffer.from(piece)
    return piece.length === 1 ? Buffer.from(ESCAPES[piece] as string) : Buffer.from(piece.slice(1), 'hex')
  })
  return Buffer.concat(pieces)
}
