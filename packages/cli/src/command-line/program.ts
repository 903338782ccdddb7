import { existsSync } from 'node:fs'
import { homedir } from 'node:os'
import { Command, type OptionValueSource } from 'commander'
import { printError } from '../output.ts'

/**
 * A command that warns when a single-valued option is repeated with a different value. This is not an error, because
 * scripts and aliases append options to override earlier ones.
 */
export class Program extends Command {
  private readonly repeated = new Set<string>()

  override createCommand(name?: string): Program {
    return new Program(name)
  }

  override setOptionValueWithSource(key: string, value: unknown, source: OptionValueSource): this {
    const isRepeated = source === 'cli' && this.getOptionValueSource(key) === 'cli'
    if (isRepeated && !Array.isArray(value) && value !== this.getOptionValue(key)) this.warnOfRepetition(key)
    return super.setOptionValueWithSource(key, value, source)
  }

  /**
   * Warns about a repeated option, using its visible name instead of a hidden alias. The values are not printed,
   * because they may contain passwords.
   */
  private warnOfRepetition(key: string): void {
    const option = this.options.find((candidate) => !candidate.hidden && candidate.attributeName() === key)
    if (option === undefined || this.repeated.has(key)) return
    this.repeated.add(key)
    printError(`${option.long} was given more than once; the last value is used.\n`)
  }
}

/** Expands `~` in a command's path arguments. Shells do not expand it after `--data=`, inside quotes, or on Windows. */
export function expandPaths(command: Command): void {
  for (const option of command.options) {
    const key = option.attributeName()
    if (/<(file|directory)>/.test(option.flags) && key in command.opts())
      command.opts()[key] = expandHome(command.getOptionValue(key))
  }
  for (const [at, argument] of command.registeredArguments.entries())
    if (/^(files?|directory)$/.test(argument.name())) command.processedArgs[at] = expandHome(command.processedArgs[at])
}

/**
 * Expands a leading `~` to the home directory. If the path exists under a directory that is actually named `~`, it is
 * left unchanged, because it may hold the data of an earlier run.
 */
export function expandHome(path: unknown): unknown {
  if (Array.isArray(path)) return path.map(expandHome)
  return typeof path === 'string' && /^~([\\/]|$)/.test(path) && !existsSync(path) ? homedir() + path.slice(1) : path
}
