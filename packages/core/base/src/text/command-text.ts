/** Control characters, which a terminal would interpret. */
const CONTROL = String.raw`\p{Cc}\p{Bidi_Control}\u2028\u2029`
const HAS_CONTROL = new RegExp(`[${CONTROL}]`, 'u')
const ESCAPED = new RegExp(String.raw`[\\'${CONTROL}]`, 'gu')

/**
 * Formats a name or path as a shell argument, for commands that users copy. Quotes it if it contains special
 * characters, and writes control characters as bash and zsh escapes.
 */
export function commandText(text: string): string {
  if (/^[\w@%+=:,./-]+$/.test(text)) return text
  if (!HAS_CONTROL.test(text)) return `'${text.replaceAll("'", String.raw`'\''`)}'`
  return `$'${text.replaceAll(ESCAPED, escapeCharacter)}'`
}

function escapeCharacter(sign: string): string {
  if (sign === '\\' || sign === "'") return `\\${sign}`
  const code = sign.charCodeAt(0)
  // Prefer `\x`, because old versions of bash do not support `\u`.
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`
}
