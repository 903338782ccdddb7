import { durationText, pluralize } from '@millrace/base'
import type { PruneKind } from '@millrace/client'
import { confirm, type ConfirmOptions } from '../confirm.ts'
import { withClient } from '../connect.ts'
import { displayName, note, print, printJson } from '../output.ts'

type PruneFlags = Parameters<typeof withClient>[0] &
  ConfirmOptions & {
    /** The minimum idle time in milliseconds. */
    readonly idleFor: number
    readonly force?: boolean
  }

const WORDING = {
  groups: {
    noun: 'group',
    field: 'group',
    effect: (id: string) => `Group ${id} will be deleted with its offsets and any waiting retries.`,
  },
  transactionalIds: {
    noun: 'transactional ID',
    field: 'transactionalId',
    effect: (id: string) => `Transactional ID ${id} will be deleted.`,
  },
}
const PROGRESS_IDS = 10_000

/** Deletes the groups or transactional IDs that match a pattern and have been idle for some time. */
export async function pruneState(kind: PruneKind, pattern: string, flags: PruneFlags): Promise<void> {
  const { noun, field, effect } = WORDING[kind]
  const query = { pattern, idleMs: flags.idleFor, force: flags.force === true }
  await withClient(flags, async ({ admin }) => {
    const run = async ({ dryRun }: { dryRun: boolean }, take: (id: string) => void): Promise<void> => {
      const onIds = (ids: readonly string[]): void => {
        for (const id of ids) take(id)
      }
      const { count, uncertain } = await admin.prune(kind, { ...query, dryRun, onIds })
      if (count === 0) note(`No ${noun} that matches has been idle for ${durationText(flags.idleFor)}.`)
      if (uncertain > 0)
        note(`Kept ${pluralize(uncertain, noun)} that may be in use. To delete those too, add --force.`)
    }
    const effects = async (): Promise<readonly string[]> => {
      const found: string[] = []
      await run({ dryRun: true }, (id) => {
        if (found.push(id) % PROGRESS_IDS === 0) note(`Found ${pluralize(found.length, noun)} so far.`)
      })
      return found.toSorted().map(effect)
    }
    if (!(await confirm(flags, { question: `Delete the idle ${noun}s that match ${pattern}?`, effects }))) return
    await run({ dryRun: false }, (id) => {
      if (flags.json === true) printJson({ [field]: id, deleted: true })
      else print(`Deleted ${noun} ${displayName(id)}.\n`)
    })
  })
}
