import { decodeText, textLines } from '@millrace/base'
import { buffer } from 'node:stream/consumers'
import { createInterface } from 'node:readline/promises'
import { Writable } from 'node:stream'
import { commandProcess } from './command-process.ts'
import { UsageError } from './failure.ts'
import { readText } from './text-files.ts'

/**
 * Reads a new password from a file, a terminal (prompting twice) or standard input. Passwords are never taken as
 * arguments, which other users of the machine can see.
 */
export function newPassword(user: string, file: string | undefined): Promise<string> {
  return readPassword(file, () => promptPassword(user))
}

/** Reads a password as {@link newPassword} does, but asks only once. */
export function existingPassword(user: string, file: string | undefined): Promise<string> {
  return readPassword(file, () => readHidden(`Password of ${user}: `))
}

async function readPassword(file: string | undefined, prompt: () => Promise<string>): Promise<string> {
  const password =
    file !== undefined
      ? firstLine(readText(file, 'Name a file that has the password in its first line.'))
      : commandProcess().stdin.isTTY
        ? await prompt()
        : firstLine(decodePassword(await buffer(commandProcess().stdin)))
  if (password !== '') return password
  throw new UsageError(
    'The password is empty.',
    'Give it at the prompt, with --password-file FILE, or on standard input.',
  )
}

function decodePassword(bytes: Uint8Array): string {
  try {
    return decodeText(bytes)
  } catch (error) {
    throw new UsageError(`The password cannot be read: ${(error as Error).message}.`, 'Give it in UTF-8.')
  }
}

function firstLine(text: string): string {
  return textLines(text)[0] as string
}

async function promptPassword(user: string): Promise<string> {
  const first = await readHidden(`New password for ${user}: `)
  const second = first === '' ? '' : await readHidden('Retype the password: ')
  if (first === second) return first
  throw new UsageError('The passwords do not match.', 'Try again.')
}

/** Reads a line from the terminal without showing it. */
async function readHidden(prompt: string): Promise<string> {
  commandProcess().stderr.write(prompt)
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() })
  const lines = createInterface({ input: commandProcess().stdin, output: nowhere, terminal: true })
  lines.once('SIGINT', () => commandProcess().exit(130))
  try {
    return await lines.question('')
  } finally {
    lines.close()
    commandProcess().stderr.write('\n')
  }
}
