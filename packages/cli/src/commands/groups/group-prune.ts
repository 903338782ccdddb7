import { durationText, MillraceError, pluralize } from '@millrace/base'
import type { Admin } from '@millrace/client'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { withClient } from '../../connect.ts'
import { type HttpEndpoint, HttpRejection } from '../../http-endpoints.ts'
import { displayName, note, print, printJson } from '../../output.ts'
import { fetchGroup, findEndpoints, type LagOptions } from './group-lag.ts'

const CONCURRENCY = 8
const PROGRESS_GROUPS = 1000

interface PruneOptions extends LagOptions, ConfirmOptions {
  /** The minimum idle time in milliseconds. */
  readonly idleFor: number
}

/** Deletes the groups that match a pattern and have had no members and no commits for some time. */
export async function pruneGroups(pattern: string, options: PruneOptions): Promise<void> {
  const endpoints = await findEndpoints(options)
  const isIdle = async (group: string): Promise<boolean> => ((await idleMs(endpoints, group)) ?? -1) >= options.idleFor
  await withClient(options, async ({ admin }) => {
    const idle = await filterGroups(await emptyGroups(admin, pattern), 'Checked', isIdle)
    if (idle.length === 0) note(`No group that matches has been idle for ${durationText(options.idleFor)}.`)
    const effects = (): string[] => idle.map((group) => `Group ${group} will be deleted with its offsets.`)
    if (!(await confirm(options, { question: `Delete ${pluralize(idle.length, 'group')}?`, effects }))) return
    const failures: Error[] = []
    await filterGroups(idle, 'Processed', async (group) => {
      // The group may have been used while we checked the others, or waited for the confirmation.
      if (!(await isIdle(group))) return false
      const failure = await admin.groups.delete(group).then(
        () => null,
        (error: Error) => error,
      )
      if (failure !== null) failures.push(failure)
      if (options.json === true) printJson({ group, deleted: failure === null, error: failure?.message ?? null })
      else if (failure === null) print(`Deleted group ${displayName(group)}.\n`)
      return failure === null
    })
    if (failures.length === 0) return
    note(`${pluralize(failures.length, 'group')} could not be deleted. The first error follows.`)
    throw failures[0]
  })
}

async function emptyGroups(admin: Admin, pattern: string): Promise<readonly string[]> {
  const literals = pattern.split('*').map((part) => part.replaceAll(/[$()+.?[\\\]^{|}]/g, '\\$&'))
  const matcher = new RegExp(`^${literals.join('.*')}$`, 's')
  const groups = (await admin.groups.list()).filter(({ groupId, state }) => state === 'Empty' && matcher.test(groupId))
  if (groups.some(({ type }) => type === 'share'))
    note('Share groups are kept, because their idle time is unknown. Delete them by name.')
  return groups.map(({ groupId }) => groupId).toSorted()
}

/** Returns the idle time by the coordinator's clock, or null if the group is in use or gone, or the time is unknown. */
async function idleMs(endpoints: readonly HttpEndpoint[], group: string): Promise<number | null> {
  try {
    const response = await fetchGroup<{ readonly node: number; readonly idleMs?: number | null }>(endpoints, group, '')
    if (response.idleMs !== undefined) return response.idleMs
    throw new MillraceError(
      'REQUEST_REFUSED',
      `Node ${response.node} does not report how long groups have been idle.`,
      {
        fix: 'Upgrade the node, or delete groups by name with millrace group delete.',
      },
    )
  } catch (error) {
    if (error instanceof HttpRejection && error.error === 'GROUP_ID_NOT_FOUND') return null
    throw error
  }
}

/** Applies an asynchronous predicate to a few groups at a time, and reports the progress. */
async function filterGroups(
  groups: readonly string[],
  verb: string,
  predicate: (group: string) => Promise<boolean>,
): Promise<readonly string[]> {
  const kept: string[] = []
  for (let start = 0; start < groups.length; start += CONCURRENCY) {
    if (start > 0 && start % PROGRESS_GROUPS === 0) note(`${verb} ${start} of ${groups.length} groups.`)
    const batch = groups.slice(start, start + CONCURRENCY)
    const results = await Promise.all(batch.map(predicate))
    kept.push(...batch.filter((_, at) => results[at]))
  }
  return kept
}
