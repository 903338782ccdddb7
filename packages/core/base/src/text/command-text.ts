/** Control characters, which a terminal would interpret. */
const CONTROL = String.raw`\p{Cc}\p{Bidi_Control}\u2028\u2029`
const HAS_CONTROL = new RegExp(`[${CONTROL}]`, 'u')
const ESCAPED = new RegExp(String.raw`[\\'${CONTROL}]`, 'gu')

/**
 * A name or a path as an argument in a command that people copy into a shell. It is quoted if the shell would see more in it than text. Control
 * characters are written as the escapes of bash and zsh.
 */
export function commandText(text: string): string {
  if (/^[\w@%+=:,./-]+$/.test(text)) return text
  if (!HAS_CONTROL.test(text)) return `'${text.replaceAll("'", String.raw`'\''`)}'`
  return `$'${text.replaceAll(ESCAPED, escapeCharacter)}'`
}

function escapeCharacter(sign: string): string {
  if (sign === '\\' || sign === "'") return `\\${sign}`
  const code = sign.charCodeAt(0)
  // Old versions of bash know only the first form.
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`
}
