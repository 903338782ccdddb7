import { MillraceError, namedCommand } from '@millrace/base'
import type { Admin, TopicMetadata } from '@millrace/client'
import { confirm, type ConfirmOptions, showsEffects } from '../../confirm.ts'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { note, printResult } from '../../output.ts'
import { rejectProtected, requireSameTopic, topicDeletionEffects } from '../../topic-effects.ts'
import { progressLines } from '../backups/restore.ts'

interface Options extends ClusterOptions, ConfirmOptions {
  readonly skipBackup?: boolean
}

const NO_RECOVERY = 'Records that no earlier restore point has cannot be recovered.'

/**
 * Takes a restore point (a backup), then deletes the topic. If the backup fails, an interactive user must confirm
 * again. A non-interactive run fails, unless the topic is excluded from backups.
 */
export async function deleteTopic(name: string, options: Options): Promise<void> {
  await withClient(options, async (client) => {
    const { admin } = client
    const shown = showsEffects(options) ? await admin.describeTopic(name) : null
    if (shown !== null) {
      const effects = async () => [
        ...(await topicDeletionEffects(client, shown)),
        options.skipBackup === true ? NO_RECOVERY : await describeRecovery(admin),
      ]
      if (!(await confirm(options, { question: `Delete topic ${name}?`, effects }))) return
    }
    await (options.skipBackup === true ? deleteWithoutPoint : deleteWithPoint)(admin, name, shown)
    printResult(options, { topic: name, deleted: true }, `Deleted topic ${name}.`)
  })
}

/**
 * Takes a restore point and deletes the topic. `confirmed` is the topic that the user agreed to delete, or null if
 * there was no prompt.
 */
async function deleteWithPoint(admin: Admin, name: string, confirmed: TopicMetadata | null): Promise<void> {
  const request = { onProgress: progressLines(), ...(confirmed !== null && { topicId: confirmed.topicId }) }
  const { problem, hasBucket, isBackupRequired } = await admin.backUpAndDeleteTopic(name, request)
  if (problem === null) return note(`To bring it back, run: ${namedCommand('topic undelete', name)}`)
  if (hasBucket) {
    await rejectProtected(admin, name)
    if (isBackupRequired === true && confirmed === null)
      throw new MillraceError('REQUEST_REFUSED', `Topic ${name} was not deleted: ${problem}.`, {
        fix: 'Correct the cause, or add --skip-backup to delete it without a final restore point.',
      })
    note(`No last restore point was taken of topic ${name}: ${problem}.`)
    const effects = () => [NO_RECOVERY]
    await confirm({ yes: confirmed === null }, { question: 'Delete it anyway?', effects })
  }
  await deleteWithoutPoint(admin, name, confirmed)
}

async function deleteWithoutPoint(admin: Admin, name: string, confirmed: TopicMetadata | null): Promise<void> {
  if (confirmed !== null) await requireSameTopic(admin, confirmed)
  await admin.deleteTopic(name, { skipBackup: true })
}

function describeRecovery(admin: Admin): Promise<string> {
  return admin.backupStatus({ timeoutMs: 5_000 }).then(
    (status) =>
      status === null
        ? 'The cluster takes no restore points, so this cannot be undone.'
        : 'A restore point is taken first, for millrace topic undelete.',
    () => 'This can be undone only if the cluster has a bucket.',
  )
}
