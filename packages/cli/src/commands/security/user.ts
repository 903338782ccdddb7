import type { ScramMechanism } from '@millrace/client'
import { MillraceError } from '@millrace/base'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { newPassword } from '../../password.ts'

interface UserOptions extends ClusterOptions {
  readonly mechanism?: ScramMechanism
}

export interface AddUserOptions extends UserOptions {
  readonly passwordFile?: string
}

const MECHANISMS: readonly ScramMechanism[] = ['SCRAM-SHA-256', 'SCRAM-SHA-512']
/**
 * The SCRAM iteration count, twice Kafka's minimum. It slows down password guessing, at a cost of a few milliseconds
 * per authentication.
 */
const ITERATIONS = 8_192

/** Lists the users with their mechanisms. */
export async function listUsers(options: ClusterOptions): Promise<void> {
  await withClient(options, async ({ admin }) => {
    const users = (await admin.scram.list()).toSorted((a, b) => (a.user < b.user ? -1 : 1))
    if (options.json === true) for (const user of users) printJson(user)
    else if (users.length === 0) printError('There are no SCRAM users.\n')
    else
      printTable(
        ['USER', 'MECHANISMS'],
        users.map(({ user, credentials }) => [user, credentials.map(({ mechanism }) => mechanism).join(', ')]),
      )
  })
}

/** Adds a user, or changes the password. */
export async function addUser(user: string, options: AddUserOptions): Promise<void> {
  const password = await newPassword(user, options.passwordFile)
  await withClient(options, async ({ admin }, { sasl }) => {
    const known = (await admin.scram.list()).some((entry) => entry.user === user)
    // Apache Kafka changes one mechanism at a time. Start with the one that we logged in with, so that users who change
    // their own password can rerun an interrupted command with the new password.
    const mechanisms = selectedMechanisms(options).toSorted(
      (a, b) => Number(b === sasl?.mechanism) - Number(a === sasl?.mechanism),
    )
    await admin.scram.set(mechanisms.map((mechanism) => ({ user, mechanism, password, iterations: ITERATIONS })))
    printError(known ? `Changed the password of ${displayName(user)}.\n` : `Added ${displayName(user)}.\n`)
  })
}

/** Removes a user, or only the user's credential for one mechanism. */
export async function removeUser(user: string, options: UserOptions & ConfirmOptions): Promise<void> {
  await withClient(options, async ({ admin }, { sasl }) => {
    const credentials = (await admin.scram.list()).find((entry) => entry.user === user)?.credentials ?? []
    const mechanisms = selectedMechanisms(options).filter((name) =>
      credentials.some(({ mechanism }) => mechanism === name),
    )
    if (mechanisms.length === 0)
      throw new MillraceError(
        'REQUEST_REFUSED',
        `${user} has no password for ${selectedMechanisms(options).join(' or ')}.`,
        {
          fix: 'List the users: millrace user list.',
        },
      )
    const isOwn = sasl !== undefined && sasl !== null && 'username' in sasl && sasl.username === user
    if (isOwn && mechanisms.length === credentials.length)
      printError(
        `This command is authenticated as ${displayName(user)}. No password of ${displayName(user)} will be valid afterwards, including one in the node settings.\n`,
      )
    const effects = () => [
      `Clients will no longer be able to log in as ${user} with ${mechanisms.join(' or ')}, and their connections will be closed. The ACLs of the user stay.`,
    ]
    if (!(await confirm(options, { question: `Remove user ${user}?`, effects }))) return
    // Leave the mechanism of our own login until last, because the client may need to reconnect to Apache Kafka.
    mechanisms.sort((a, b) => Number(a === sasl?.mechanism) - Number(b === sasl?.mechanism))
    await admin.scram.delete(mechanisms.map((mechanism) => ({ user, mechanism })))
    printError(`Removed ${displayName(user)}${options.mechanism === undefined ? '' : ` for ${options.mechanism}`}.\n`)
  })
}

function selectedMechanisms({ mechanism }: UserOptions): readonly ScramMechanism[] {
  return mechanism === undefined ? MECHANISMS : [mechanism]
}
