// Shell completion. The shell scripts get their candidates by calling `millrace completion SHELL --complete`, so an
// installed script never goes out of date.
import { homedir } from 'node:os'
import type { Argument, Command, Option } from 'commander'
import type { ConnectionOptions } from '../client-settings.ts'
import { print, watchReader } from '../output.ts'

/** The timeout for fetching topic or group names. It is short because the shell blocks meanwhile. */
const TIMEOUT_MS = 2_000
/**
 * Matches names without shell metacharacters. We offer no others, because any client could create a group with a
 * malicious name.
 */
const PLAIN_NAME = /^[\w.@%+/,-]+$/

const SCRIPTS = {
  // Bash splits COMP_WORDS at colons and equal signs, so the script splits the line itself.
  bash: `_millrace() {
  local line="\${COMP_LINE:0:COMP_POINT}" words candidate
  read -a words <<< "$line"
  [[ $line == *' ' ]] && words+=('')
  COMPREPLY=()
  while IFS= read -r candidate; do
    COMPREPLY+=("\${candidate##*=}")
  done < <(millrace completion bash --complete -- "\${words[@]:1}" 2>/dev/null)
}
complete -o default -F _millrace millrace
`,
  zsh: `_millrace() {
  local -a candidates
  candidates=(\${(f)"$(millrace completion zsh --complete -- "\${(@)words[2,CURRENT]}" 2>/dev/null)"})
  if (( $#candidates )); then compadd -a candidates; else _files; fi
}
compdef _millrace millrace
`,
  fish: `function __millrace_complete
  set -l words (commandline -opc)
  set -l current (commandline -ct)
  set -e words[1]
  millrace completion fish --complete -- $words "$current" 2>/dev/null | string match -e ''
  or __fish_complete_path "$current"
end
complete -c millrace -f -a '(__millrace_complete)'
`,
}

/** The result of parsing the words before the cursor. */
interface Position {
  command: Command
  argumentCount: number
  /** The option whose value comes next. */
  option: Option | undefined
  readonly values: Map<string, string>
}

/** Prints the completion script for a shell. */
export function printScript(shell: keyof typeof SCRIPTS): void {
  watchReader({ outlivesReader: false })
  print(SCRIPTS[shell])
}

/** Prints the completions of the last word, one per line. If there are none, the shell completes file names. */
export async function printCompletions(program: Command, words: readonly string[]): Promise<void> {
  watchReader({ outlivesReader: false })
  const split = words.flatMap((word) => /^(--[\w.-]+)=(.*)$/.exec(word)?.slice(1) ?? word)
  const current = split.pop() ?? ''
  const prefix = /^--[\w.-]+=/.exec(words.at(-1) ?? '')?.[0] ?? ''
  const candidates = await findCandidates(findPosition(program, split), current)
  for (const name of candidates.toSorted())
    if (name.startsWith(current) && PLAIN_NAME.test(name)) print(`${prefix}${name}\n`)
}

function findPosition(program: Command, words: readonly string[]): Position {
  const position: Position = { command: program, argumentCount: 0, option: undefined, values: new Map() }
  for (const word of words) {
    const { command, option } = position
    const subcommand = command.commands.find((candidate) => candidate.name() === word)
    position.option = undefined
    if (option !== undefined) position.values.set(option.name(), word.replace(/^(['"])(.*)\1$/, '$2'))
    else if (word.startsWith('-'))
      position.option = command.options.find(({ required, short, long }) => required && [short, long].includes(word))
    else if (subcommand !== undefined) position.command = subcommand
    else position.argumentCount++
  }
  return position
}

async function findCandidates(position: Position, current: string): Promise<readonly string[]> {
  const { command, option, argumentCount } = position
  const help = command.createHelp()
  if (option === undefined && current.startsWith('-'))
    return help.visibleOptions(command).flatMap(({ long }) => long ?? [])
  if (command.commands.length > 0)
    return argumentCount > 0 ? [] : help.visibleCommands(command).map((subcommand) => subcommand.name())
  const expected = option ?? command.registeredArguments.find(({ variadic }, at) => at === argumentCount || variadic)
  if (expected === undefined) return []
  const kind = nameKind(command, expected)
  return expected.argChoices ?? (kind === null ? [] : listNames(kind, connectionOptions(position)).catch(() => []))
}

/** Returns the kind of existing resource that an argument or an option names, if any. */
function nameKind(command: Command, expected: Argument | Option): 'topics' | 'groups' | null {
  if (!command.options.some(({ long }) => long === '--bootstrap')) return null
  const name = expected.name()
  if (/(^|-)topics?$/.test(name)) return 'topics'
  if (/^groups?$/.test(name)) return 'groups'
  const isTopicCommand = command.parent?.name() === 'topic' && !['create', 'undelete'].includes(command.name())
  return isTopicCommand && name === 'name' ? 'topics' : null
}

function connectionOptions({ values }: Position): ConnectionOptions {
  const bootstrap =
    values.get('bootstrap') ??
    values.get('bootstrap-server') ??
    values.get('broker-list') ??
    process.env['MILLRACE_BOOTSTRAP']
  const file = values.get('command-config') ?? process.env['MILLRACE_COMMAND_CONFIG']
  return {
    ...(bootstrap !== undefined && { bootstrap }),
    ...(file !== undefined && { commandConfig: file.replace(/^~(?=\/)/, homedir) }),
  }
}

async function listNames(kind: 'topics' | 'groups', options: ConnectionOptions): Promise<readonly string[]> {
  const { withClient } = await import('../connect.ts')
  const limits = { timeoutMs: TIMEOUT_MS }
  return withClient(options, async ({ admin }) =>
    kind === 'topics'
      ? (await admin.listTopics(limits)).map(({ name }) => name)
      : (await admin.groups.list(limits)).map(({ groupId }) => groupId),
  )
}
