import { MillraceError, namedCommand, pluralize } from '@millrace/base'
import type { Admin, ScramMechanism } from '@millrace/client'
import { LONG_TIMEOUT } from '../../cluster-view.ts'
import type { ClusterFile, Secret } from '../file/cluster-file.ts'
import { hasPrefix } from '../file/names.ts'
import { HIDDEN, type Operation, type Planning, type Resource } from '../resource.ts'
import type { Target } from '../target.ts'
import { sortByName } from './configs.ts'
import { checkAlterCluster } from './preconditions.ts'

const MECHANISMS: readonly ScramMechanism[] = ['SCRAM-SHA-256', 'SCRAM-SHA-512']
const ITERATIONS = 8_192

type State = ReadonlyMap<string, readonly ScramMechanism[]>

export const users: Resource<State> = {
  kind: 'users',

  read: ({ admin }) => readUsers(admin),

  plan(existing, planning) {
    planPasswords(existing, planning)
    for (const [name, { at }] of planning.file.users.deleted) {
      const mechanisms = existing.get(name)
      const isSelf = planning.principal === `User:${name}`
      if (mechanisms !== undefined)
        planning.add({
          name,
          at,
          action: 'delete',
          phase: isSelf ? 'lock out' : 'delete users',
          risks: isSelf ? [{ type: 'lockout', message: 'this is the user that applies the file' }] : [],
          operation: DELETE,
          item: { user: name, mechanisms },
        })
    }
    for (const name of existing.keys()) planning.found(name)
  },

  async export({ admin }, { prefixes, secret }) {
    const selected = [...(await readUsers(admin))].filter(([name]) => hasPrefix(prefixes, name))
    return Object.fromEntries(
      selected.map(([name, mechanisms]) => [
        name,
        { password: secret(name, 'password'), ...(mechanisms.length < MECHANISMS.length && { mechanisms }) },
      ]),
    )
  },
}

async function readUsers(admin: Admin): Promise<State> {
  const all = (await admin.scram.list()).filter(({ credentials }) => credentials.length > 0)
  return new Map(
    sortByName(all.map(({ user, credentials }) => [user, credentials.map(({ mechanism }) => mechanism)] as const)),
  )
}

/**
 * Throws if the plan cannot rotate this user's password. Skipping the rotation silently would be unsafe, because the
 * caller expects the old password to stop working.
 */
export function checkRotation(user: string, { options, principal }: Target, file: ClusterFile): void {
  const refuse = (reason: string, fix: string): never => {
    throw new MillraceError('CONFIG_INVALID', `Cannot rotate the password of ${user}: ${reason}.`, { fix })
  }
  const command = namedCommand('user add', user)
  if (!file.users.declared.has(user))
    refuse('the file does not declare this user', `Check the name, or run: ${command}`)
  if (principal === `User:${user}`) refuse('this user applies the file', `Run: ${command}`)
  if (options.skip?.includes('users')) refuse('the users are skipped', 'Remove users from --skip.')
}

function planPasswords(existing: State, planning: Planning): void {
  const { file, principal, updateSecrets, rotatePasswords, add, foundFields, warn } = planning
  for (const [name, { at, password, mechanisms: listed = [] }] of file.users.declared) {
    const current = existing.get(name) ?? []
    const wanted = listed.length > 0 ? listed : MECHANISMS
    foundFields(name, { existing: current.filter((mechanism) => !wanted.includes(mechanism)) })
    // Never rewrite the current user's password, or this client could not open its next connection.
    const isSelf = principal === `User:${name}`
    if (updateSecrets && isSelf)
      warn(`The password of ${name}, who applies the file, is not rewritten. Use millrace user add.`)
    // Rotate every mechanism that the user has, even if the file does not list it. Otherwise the old password would
    // still work.
    const mechanisms = MECHANISMS.filter((mechanism) =>
      current.includes(mechanism)
        ? (updateSecrets || rotatePasswords.includes(name)) && !isSelf
        : wanted.includes(mechanism),
    )
    if (mechanisms.length === 0) continue
    add({
      name,
      at,
      action: current.length > 0 ? 'update' : 'create',
      phase: 'set passwords',
      fields: mechanisms.map((mechanism) => ({
        name: mechanism,
        from: current.includes(mechanism) ? HIDDEN : null,
        to: HIDDEN,
      })),
      operation: SET,
      item: { user: name, mechanisms, password },
      secrets: [password],
    })
  }
  const { length } = [...file.users.declared.keys()].filter((name) => existing.has(name))
  if (length > 0 && !updateSecrets && rotatePasswords.length === 0)
    warn(
      `${pluralize(length, 'existing password')} cannot be compared. To rewrite passwords, use --update-secrets or --rotate-password USER.`,
    )
}

interface Credentials {
  readonly user: string
  readonly mechanisms: readonly ScramMechanism[]
}

const SET: Operation<Credentials & { readonly password: Secret }> = {
  batchSize: 100,
  check: checkAlterCluster,
  run: ({ admin }, items) =>
    admin.scram.set(
      items.flatMap(({ user, mechanisms, password }) =>
        mechanisms.map((mechanism) => ({ user, mechanism, password: password.read() ?? '', iterations: ITERATIONS })),
      ),
      LONG_TIMEOUT,
    ),
}

const DELETE: Operation<Credentials> = {
  batchSize: 100,
  check: checkAlterCluster,
  run: ({ admin }, items) =>
    admin.scram.delete(
      items.flatMap(({ user, mechanisms }) => mechanisms.map((mechanism) => ({ user, mechanism }))),
      LONG_TIMEOUT,
    ),
}
