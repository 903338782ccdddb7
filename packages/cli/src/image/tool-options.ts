import type { Client } from '@millrace/client'
import { parseArgs } from 'node:util'
import { withClient } from '../connect.ts'
import { UsageError } from '../failure.ts'

/** The syntax of one of Kafka's tools, as far as its adapter supports it. */
export interface ToolSyntax {
  /** The options that take a value, in addition to those for the connection. */
  readonly values?: readonly string[]
  readonly flags?: readonly string[]
  readonly maxPositionals?: number
  /** The Millrace command that replaces the tool. */
  readonly equivalent: string
  /** The replacements of single options, where they are more specific. */
  readonly equivalents?: Readonly<Record<string, string>>
}

/** Kafka's tools wait this long for a broker, and init containers rely on that. */
const RETRY_TIMEOUT_MS = 60_000

/** The arguments of one of Kafka's tools. The constructor refuses those that the adapter does not support. */
export class ToolOptions {
  readonly positionals: string[] = []
  readonly #values = new Map<string, readonly string[]>()

  constructor(args: readonly string[], { values = [], flags = [], maxPositionals = 0, ...syntax }: ToolSyntax) {
    const withValue = ['bootstrap-server', 'command-config', ...values]
    const options = Object.fromEntries(withValue.map((name) => [name, { type: 'string' as const }]))
    // Kafka's tools accept one dash before a long option, too.
    const dashed = args.map((arg) => arg.replace(/^-(?=[a-z])/, '--'))
    for (const token of parseArgs({ args: dashed, options, strict: false, tokens: true }).tokens) {
      if (token.kind === 'positional') this.positionals.push(token.value)
      if (token.kind !== 'option') continue
      const { name, value = '' } = token
      if (![...withValue, ...flags].includes(name))
        throw unsupported(`The option --${name}`, syntax.equivalents?.[name] ?? syntax.equivalent)
      if (withValue.includes(name) && (value === '' || value.startsWith('--')))
        throw new UsageError(`--${name} has no value.`, `Write --${name} VALUE.`)
      this.#values.set(name, [...this.all(name), value])
    }
    const extra = this.positionals[maxPositionals]
    if (extra !== undefined) throw unsupported(`The argument "${extra}"`, syntax.equivalent)
  }

  has(name: string): boolean {
    return this.#values.has(name)
  }

  all(name: string): readonly string[] {
    return this.#values.get(name) ?? []
  }

  get(name: string): string | undefined {
    if (this.all(name).length > 1) throw new UsageError(`--${name} is given more than once.`, 'Give one value.')
    return this.all(name)[0]
  }

  /** Runs `use` with an admin client for the brokers in the arguments. */
  withAdmin(use: (admin: Client['admin']) => Promise<void>, retryTimeoutMs = RETRY_TIMEOUT_MS): Promise<void> {
    // Kafka's tools ignore the name of a listener before an address.
    const bootstrap = (this.get('bootstrap-server') ?? this.get('b'))?.replaceAll(/[\w-]+:\/\//g, '')
    const commandConfig = this.get('command-config') ?? this.get('c')
    const options = { ...(bootstrap && { bootstrap }), ...(commandConfig && { commandConfig }) }
    return withClient(options, ({ admin }) => use(admin), { retryTimeoutMs })
  }
}

export function unsupported(what: string, equivalent: string): UsageError {
  return new UsageError(`${what} is not supported in the Millrace image.`, `Use: ${equivalent}`)
}
