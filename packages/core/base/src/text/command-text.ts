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

/**
 * Formats a command whose argument is a name, such as `millrace topic alter orders --partitions 6`. A name that begins
 * with a dash comes last, after `--`. Empty options are left out.
 */
export function namedCommand(command: string, name: string, ...options: readonly string[]): string {
  const words = name.startsWith('-') ? [...options, '--', commandText(name)] : [commandText(name), ...options]
  return ['millrace', command, ...words].filter((word) => word !== '').join(' ')
}

/** Formats an option with its value, such as `--user ann`, or `--user=-ann` for a value that begins with a dash. */
export function optionText(option: string, value: string): string {
  return `--${option}${value.startsWith('-') ? '=' : ' '}${commandText(value)}`
}

function escapeCharacter(sign: string): string {
  if (sign === '\\' || sign === "'") return `\\${sign}`
  const code = sign.charCodeAt(0)
  // Prefer `\x`, because old versions of bash do not support `\u`.
  return code < 0x80 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u${code.toString(16).padStart(4, '0')}`
}
