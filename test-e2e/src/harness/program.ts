import { setTimeout as sleep } from 'node:timers/promises'
import { parseArgs, type ParseArgsOptionsConfig } from 'node:util'

/** So long may the end of a program take after a signal. */
const LONGEST_END_MS = 30_000

/** The options of a program with their defaults: a text, false for a switch, a list for what can be given several times, and null without a default. */
type Defaults = Readonly<Record<string, string | false | null | readonly string[]>>
type Value<D> = D extends false ? boolean : D extends null ? string | undefined : D extends string ? string : string[]

export interface Program<D extends Defaults> {
  readonly values: { readonly [K in keyof D]: Value<D[K]> }
  /** Prints progress. If the program knows --json and it is given, standard output has only the report. */
  say(text: string): void
  /** The number that an option gives. Throws if it is not a whole one from `least` on. */
  whole(name: keyof D & string, least: number): number
}

/** Reads the options of the command line. Every program also knows --help, which prints `usage` and ends it. */
export function program<const D extends Defaults>(usage: string, defaults: D): Program<D> {
  const options: ParseArgsOptionsConfig = { help: { type: 'boolean' } }
  for (const [name, value] of Object.entries(defaults))
    if (value === false) options[name] = { type: 'boolean', default: false }
    else if (value === null) options[name] = { type: 'string' }
    else if (typeof value === 'string') options[name] = { type: 'string', default: value }
    else options[name] = { type: 'string', multiple: true, default: [...value] }
  const { values } = parseArgs({ options })
  if (values['help'] === true) {
    process.stdout.write(`${usage}\n`)
    process.exit()
  }
  return {
    values: values as Program<D>['values'],
    say: (text) => void (values['json'] === true ? process.stderr : process.stdout).write(`${text}\n`),
    whole(name, least) {
      const value = Number(values[name])
      if (Number.isInteger(value) && value >= least) return value
      throw new Error(`--${name} ${String(values[name])}: use a whole number from ${least}`)
    },
  }
}

/** Ends the process when `main` has ended, with an exit code that says whether it returned true. */
export async function exitWith(main: Promise<boolean>): Promise<never> {
  process.exit((await main) ? 0 : 1)
}

/** Lets SIGINT and SIGTERM end this process only after `clean`. Processes that stand still (SIGSTOP) would outlive it otherwise. */
export function cleanAtSignal(clean: () => Promise<unknown>): void {
  let isEnding = false
  const end = (): void => {
    // npm passes on a signal that the terminal has sent to everybody.
    if (isEnding) return
    isEnding = true
    void Promise.race([clean(), sleep(LONGEST_END_MS)]).finally(() => process.exit(1))
  }
  for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, end)
}
