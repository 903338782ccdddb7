import { parseArgs, type ParseArgsOptionsConfig } from 'node:util'

type Parsed<T extends ParseArgsOptionsConfig> = ReturnType<typeof parseArgs<{ options: T; allowPositionals: true }>>

/** Reads the command line. Exits after --help, and with exit code 2 after an unknown option. */
export function parseOptions<const T extends ParseArgsOptionsConfig>(usage: string, options: T): Parsed<T> {
  if (process.argv.includes('--help')) {
    process.stdout.write(`${usage}\n`)
    process.exit(0)
  }
  try {
    return parseArgs({ options, allowPositionals: true })
  } catch (error) {
    return refuse(`${(error as Error).message}\n\n${usage}`)
  }
}

/** Parses an option that must be a positive number. */
export function positive(name: string, text: string): number {
  return Number(text) > 0 ? Number(text) : refuse(`--${name} must be a number above 0, not "${text}".`)
}

export function refuse(message: string): never {
  process.stderr.write(`${message}\n`)
  process.exit(2)
}
