// Generates docs/reference/cli.md from the definitions that `millrace --help` prints.
import type { Command, Option } from 'commander'
import { createProgram } from '../../packages/cli/src/command-line.ts'
import { code, GENERATED_NOTICE, page, sentence, table } from './markdown.ts'

/** An option that at least this many commands share is documented only once. */
const MIN_COMMANDS_OF_COMMON_OPTION = 15

export function commandReference(): string {
  const program = createProgram()
  const common = commonOptions(program)
  return page([
    '# Command reference',
    GENERATED_NOTICE,
    'All commands of `millrace`, with their arguments, options and defaults. `millrace COMMAND --help` prints the same. The exit code is 0 on success, 1 on failure and 2 for invalid arguments.',
    table(
      ['Command', 'Description'],
      subcommands(program).map((child) => [
        `[${code(child.name())}](#millrace-${child.name()})`,
        sentence(child.description()),
      ]),
    ),
    '## Common options',
    'A command that has these options names them below its table.',
    table(
      ['Option', 'Description'],
      Array.from(common, ([flags, description]) => [code(flags), description]),
    ),
    ...subcommands(program).flatMap((child) => section(child, ['millrace', child.name()], common)),
  ])
}

function subcommands(command: Command): readonly Command[] {
  const visible = command.createHelp().visibleCommands(command)
  return command.commands.filter((child) => visible.includes(child))
}

function listOptions(command: Command): readonly Option[] {
  return command.options.filter((option) => !option.hidden)
}

function describe(command: Command, option: Option): string {
  return sentence(command.createHelp().optionDescription(option))
}

/** The descriptions of the options that many commands share, by their flags. */
function commonOptions(program: Command): ReadonlyMap<string, string> {
  const below = (command: Command): readonly Command[] =>
    subcommands(command).flatMap((child) => [child, ...below(child)])
  const all = below(program).flatMap((child) =>
    listOptions(child).map((option) => [option.flags, describe(child, option)] as const),
  )
  const alike = [...Map.groupBy(all, (option) => option.join()).values()]
  return new Map(alike.filter((uses) => uses.length >= MIN_COMMANDS_OF_COMMON_OPTION).flatMap((uses) => uses))
}

function section(command: Command, path: readonly string[], common: ReadonlyMap<string, string>): readonly string[] {
  const name = path.join(' ')
  const head = [`${'#'.repeat(path.length)} ${name}`, sentence(command.description())]
  const children = subcommands(command).flatMap((child) => section(child, [...path, child.name()], common))
  if (children.length > 0 && listOptions(command).length === 0) return [...head, ...children]
  const shared = listOptions(command).filter((option) => common.get(option.flags) === describe(command, option))
  const rows = [
    ...command.registeredArguments
      .filter(({ description }) => description !== '')
      .map((argument) => [code(argument.name()), sentence(command.createHelp().argumentDescription(argument))]),
    ...listOptions(command)
      .filter((option) => !shared.includes(option))
      .map((option) => [code(option.flags), `${option.mandatory ? 'Required. ' : ''}${describe(command, option)}`]),
  ]
  const notes = textAfterHelp(command)
  return [
    ...head,
    `\`\`\`sh\n${name} ${command.usage()}\n\`\`\``,
    table(['Argument or option', 'Description'], rows),
    shared.length === 0
      ? ''
      : `[Common options](#common-options): ${shared.map(({ long = '' }) => code(long)).join(', ')}.`,
    notes === '' ? '' : `\`\`\`text\n${notes}\n\`\`\``,
    ...children,
  ]
}

/**
 * Returns the custom text that follows a command's help. Commander has no getter for that text, so this function
 * captures the help output with the generated part suppressed.
 */
function textAfterHelp(command: Command): string {
  let text = ''
  command
    .configureHelp({ formatHelp: () => '' })
    .configureOutput({ writeOut: (more) => void (text += more) })
    .outputHelp()
  return text.trim()
}
