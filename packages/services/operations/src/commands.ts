// Builds the commands that users copy. Quotes keep a name from the shell, but not from the parser of options.
import { commandText } from '@millrace/base'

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
