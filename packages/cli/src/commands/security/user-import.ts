import { MillraceError, namedCommand, pluralize } from '@millrace/base'
import type { Client } from '@millrace/client'
import { DUMP_FIX, type DumpedUsers, readDump } from '@millrace/migration'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { displayName, note, print, printJson } from '../../output.ts'

interface ImportOptions extends ClusterOptions {
  readonly user?: readonly string[]
}

/** The number of credentials per request. */
const BATCH_SIZE = 1_000

/** Imports the SCRAM users from a dump of Kafka's metadata log, keeping their passwords. */
export async function importUsers(file: string, options: ImportOptions): Promise<void> {
  const { credentials, removed } = await readDump(file)
  const isWanted = ({ user }: { readonly user: string }): boolean => options.user?.includes(user) ?? true
  const wanted = credentials.filter(isWanted)
  const missing = (options.user ?? []).filter((name) => !wanted.some(({ user }) => user === name))
  if (wanted.length === 0 || missing.length > 0)
    throw new MillraceError(
      'CONFIG_INVALID',
      `${file} has no credentials${missing.length > 0 ? ` of ${missing.join(', ')}` : ''}.`,
      { fix: DUMP_FIX },
    )
  await withClient(options, async (client) => {
    // Send each mechanism separately, because a request may not contain two mechanisms for the same user.
    for (const all of Map.groupBy(wanted, ({ mechanism }) => mechanism).values())
      for (let from = 0; from < all.length; from += BATCH_SIZE)
        await client.admin.scram.import(all.slice(from, from + BATCH_SIZE))
    const users = [...new Set(wanted.map(({ user }) => user))].toSorted()
    if (options.json === true) for (const user of users) printJson({ user })
    else print(`Took over ${pluralize(users.length, 'user')}: ${users.join(', ')}\n`)
    await warnOfRemoved(client, removed.filter(isWanted))
    note(`${file} contains password hashes that allow brute-force attacks: delete it.`)
  })
}

/**
 * Warns about users that were removed from the source cluster but exist in this cluster, perhaps from an earlier
 * import. We do not delete them, because they could be unrelated users with the same names.
 */
async function warnOfRemoved({ admin }: Client, removed: DumpedUsers['removed']): Promise<void> {
  if (removed.length === 0) return
  const own = new Map((await admin.scram.list()).map(({ user, credentials }) => [user, credentials]))
  for (const { user, mechanism } of removed)
    if (own.get(user)?.some((credential) => credential.mechanism === mechanism) === true)
      note(
        `${displayName(user)} was removed at the source, but can still authenticate here. To remove it: ${namedCommand('user remove', user, `--mechanism ${mechanism}`)}`,
      )
}
