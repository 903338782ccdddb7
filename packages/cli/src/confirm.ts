import { createInterface } from 'node:readline'
import { MillraceError } from '@millrace/base'
import { commandProcess } from './command-process.ts'
import { displayName, note, print, printError, printJson } from './output.ts'
import { withProgramName } from './program-name.ts'

/** The options of every destructive command. */
export interface ConfirmOptions {
  readonly yes?: boolean
  readonly dryRun?: boolean
  readonly json?: boolean
}

interface Confirmation {
  /** The question to ask, such as `Delete topic orders?`. */
  readonly question: string
  /**
   * Returns sentences that describe what will be lost and who uses it, or an empty array if the change is harmless.
   * Not called with `--yes`, so that scripts need no extra requests or permissions.
   */
  readonly effects: () => readonly string[] | Promise<readonly string[]>
}

/** Whether the command previews its effects, which it does in a dry run and before a confirmation. */
export function showsEffects({ yes, dryRun }: ConfirmOptions): boolean {
  return dryRun === true || yes !== true
}

/**
 * Resolves with true if the command may make its change, and with false after a dry run. Rejects if the user declines,
 * or if there is no terminal on which to ask.
 */
export async function confirm(options: ConfirmOptions, confirmation: Confirmation): Promise<boolean> {
  if (!showsEffects(options)) return true
  const effects = await confirmation.effects()
  const text = effects.map((effect) => `${withProgramName(displayName(effect))}\n`).join('')
  if (options.dryRun === true) {
    if (options.json === true) printJson({ dryRun: true, effects })
    else print(text)
    note('Dry run: nothing was changed.')
    return false
  }
  printError(text)
  if (effects.length === 0) return true
  const { stdin, stderr } = commandProcess()
  if (!stdin.isTTY || !stderr.isTTY)
    throw new MillraceError('REQUEST_REFUSED', 'Nothing was changed, because there is no terminal to confirm this.', {
      fix: 'To make the change, add --yes.',
    })
  if (await askYesOrNo(confirmation.question)) return true
  throw new MillraceError('REQUEST_REFUSED', 'Nothing was changed.', {
    fix: 'To make the change, answer y or add --yes.',
  })
}

/** Prompts on standard error. End of input counts as "no". */
export async function askYesOrNo(question: string, signal?: AbortSignal): Promise<boolean> {
  printError(`${displayName(question)} [y/N] `)
  const { stdin } = commandProcess()
  if (stdin.readableEnded) return false
  const lines = createInterface({ input: stdin, signal })
  const { value = '' } = await lines[Symbol.asyncIterator]().next()
  lines.close()
  return /^y(es)?$/i.test(value.trim())
}

/**
 * Returns the effects that `lookup` finds, or a sentence saying why the lookup failed. A failure is not fatal, because
 * a user may be allowed to delete a resource but not to describe it.
 */
export function orUnknown(what: string, lookup: Promise<readonly string[]>): Promise<readonly string[]> {
  return lookup.catch((error: Error) => [`${what} are unknown: ${error.message}`])
}
