import { parseDuration } from '@millrace/base'
import { type Command, InvalidArgumentError, Option } from 'commander'

/** Adds `flags` as a hidden alias of `option`, so that the option names of Kafka's tools work too. */
export function alias(
  command: Command,
  flags: string,
  option: string,
  parse = (text: string): unknown => text,
): Command {
  const other = new Option(flags).hideHelp().argParser(parse)
  return command.addOption(other).on(`option:${other.name()}`, () => {
    const value = command.getOptionValue(other.attributeName()) as unknown
    // If the alias takes no argument, its value is `true`. In that case, `parse` supplies the value to set.
    command.setOptionValueWithSource(option, value === true ? parse('') : value, 'cli')
  })
}

/** Parses a number. Returns NaN for ambiguous input such as `1.000`, which means a thousand in some countries. */
function parseNumber(text: string): number {
  return /^\s*(-?[1-9]\d{0,2}\.000\s*)?$/.test(text) ? Number.NaN : Number(text)
}

export function unsigned(text: string): number {
  const value = parseNumber(text)
  if (!Number.isSafeInteger(value) || value < 0) throw new InvalidArgumentError('It must be a non-negative integer.')
  return value
}

export function positive(text: string): number {
  const value = parseNumber(text)
  if (!Number.isFinite(value) || value <= 0) throw new InvalidArgumentError('It must be a positive number.')
  return value
}

export function integer(text: string): number {
  const value = parseNumber(text)
  if (!Number.isSafeInteger(value)) throw new InvalidArgumentError('It must be an integer, such as 10 or -10.')
  return value
}

/** Creates an option that takes a duration within limits, and parses it to milliseconds. */
export function durationOption(
  flag: string,
  description: string,
  { min, max, fallback }: Readonly<Record<'min' | 'max' | 'fallback', string>>,
): Option {
  return new Option(`${flag} <duration>`, description).default(parseDuration(fallback), fallback).argParser((text) => {
    const ms = text === '0' ? 0 : parseDuration(text)
    if (ms >= parseDuration(min) && ms <= parseDuration(max)) return ms
    throw new InvalidArgumentError(`It must be a duration from ${min} to ${max}, such as ${fallback}.`)
  })
}

export function collectIntegers(text: string, before: readonly number[] = []): readonly number[] {
  return [...before, unsigned(text)]
}

export function collect(text: string, before: readonly string[] = []): readonly string[] {
  return [...before, text]
}

/** Joins the values of a repeated option that takes a comma-separated list. */
export function joinLists(text: string, before?: string): string {
  return before === undefined ? text : `${before},${text}`
}

/** Refuses a second value for an option that selects what a command acts on, because the first would be left out. */
export function onlyOnce(text: string, before: string = text): string {
  if (text !== before) throw new InvalidArgumentError(`It is already "${before}". Run the command once for each value.`)
  return text
}

export function withCluster(command: Command): Command {
  for (const flags of ['--bootstrap-server <host:port,...>', '--broker-list <host:port,...>'])
    alias(command, flags, 'bootstrap')
  return command
    .addOption(
      new Option(
        '-b, --bootstrap <host:port,...>',
        'bootstrap servers (default: bootstrap.servers in --command-config, or 127.0.0.1:9092)',
      ).env('MILLRACE_BOOTSTRAP'),
    )
    .addOption(
      commandConfigOption(
        'Kafka client properties file with TLS and SASL settings: security.protocol, sasl.jaas.config, …',
      ),
    )
    .option('--json', 'print JSON, one value per line')
}

export function registryOption(): Option {
  return new Option(
    '--registry <url>',
    'schema registry URL, optionally with USER:PASSWORD@ (default: schema.registry.url in --command-config, or http://127.0.0.1:8081)',
  ).env('MILLRACE_REGISTRY')
}

/** Adds the options of a command that decodes records by default. */
export function withDecoding(command: Command): Command {
  return command
    .option(
      '--decode',
      'decode keys and values that use a schema registry also with --json, and fail if the registry is unavailable',
    )
    .addOption(registryOption())
}

/** Whether the user requested decoding. Passing `--registry` on the command line implies `--decode`. */
export function asksToDecode(command: Command): boolean {
  return command.getOptionValue('decode') === true || command.getOptionValueSource('registry') === 'cli'
}

/** The options of a destructive command. `dryRun` is the help text of `--dry-run`. */
export function withConfirmation(command: Command, dryRun = 'show the effects, without changing anything'): Command {
  return command.option('-y, --yes', 'do not ask; required without a terminal').option('--dry-run', dryRun)
}

export function commandConfigOption(description: string): Option {
  return new Option('--command-config <file>', description).env('MILLRACE_COMMAND_CONFIG')
}
