import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, type ParseArgsOptionsConfig } from 'node:util'

/** The grace period for cleaning up after a signal. */
const GRACE_PERIOD_MS = 30_000

/**
 * A program's options and their defaults. Use false for a flag, an array for a repeatable option, and null for no
 * default.
 */
export type Defaults = Readonly<Record<string, string | false | null | readonly string[]>>
type Value<D> = D extends false ? boolean : D extends null ? string | undefined : D extends string ? string : string[]

export interface Program<D extends Defaults> {
  readonly values: { readonly [K in keyof D]: Value<D[K]> }
  /**
   * Prints a progress message. With --json, progress is not written to standard output, which is reserved for the
   * report.
   */
  say(text: string): void
  /** The value of a numeric option. Throws unless it is an integer of at least `min`. */
  whole(name: keyof D & string, min: number): number
  /** The value of a numeric option. Throws unless it is above 0. */
  positive(name: keyof D & string): number
  /** The value of an option. Throws unless it is one of `known`. */
  one<T extends string>(name: keyof D & string, known: readonly T[]): T
  /** The names in a comma-separated option, or all known names without the option. Throws if a name is unknown. */
  some<T extends string>(name: keyof D & string, known: readonly T[]): readonly T[]
}

/** Parses the command line. --help prints `usage` and exits. The option `positional` may be given without its name. */
export function program<const D extends Defaults>(usage: string, defaults: D, positional?: string): Program<D> {
  const options: ParseArgsOptionsConfig = { help: { type: 'boolean' } }
  for (const [name, value] of Object.entries(defaults))
    if (value === false) options[name] = { type: 'boolean', default: false }
    else if (value === null) options[name] = { type: 'string' }
    else if (typeof value === 'string') options[name] = { type: 'string', default: value }
    else options[name] = { type: 'string', multiple: true, default: [...value] }
  const { values, positionals } = parseArgs({ options, allowPositionals: positional !== undefined })
  if (positional !== undefined && positionals.length > 0) values[positional] = positionals.join(' ')
  if (values['help'] === true) {
    process.stdout.write(`${usage}\n`)
    process.exit()
  }
  const find = <T extends string>(name: string, text: string, known: readonly T[]): T => {
    const found = known.find((candidate) => candidate === text)
    if (found === undefined) throw new Error(`--${name} ${text}: use ${known.join(', ')}`)
    return found
  }
  return {
    values: values as Program<D>['values'],
    say: (text) => void (values['json'] === true ? process.stderr : process.stdout).write(`${text}\n`),
    whole(name, min) {
      const value = Number(values[name])
      if (Number.isInteger(value) && value >= min) return value
      throw new Error(`--${name} ${String(values[name])}: use an integer of at least ${min}`)
    },
    positive(name) {
      if (Number(values[name]) > 0) return Number(values[name])
      throw new Error(`--${name} ${String(values[name])}: use a number above 0`)
    },
    one: (name, known) => find(name, String(values[name]), known),
    some: (name, known) =>
      (String(values[name] ?? '') === '' ? known : String(values[name]).split(',')).map((text) =>
        find(name, text, known),
      ),
  }
}

/** Exits when `main` resolves: with code 0 if it returned true, otherwise 1. */
export async function exitWith(main: Promise<boolean>): Promise<never> {
  process.exit((await main) ? 0 : 1)
}

/**
 * Runs `clean` before exiting on SIGINT or SIGTERM. Otherwise child processes paused with SIGSTOP would be left behind.
 */
export function cleanAtSignal(clean: () => Promise<unknown>): void {
  let isExiting = false
  const end = (): void => {
    // The signal can arrive twice: from the terminal, and forwarded by npm.
    if (isExiting) return
    isExiting = true
    void Promise.race([clean(), sleep(GRACE_PERIOD_MS)]).finally(() => process.exit(1))
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, end)
}
