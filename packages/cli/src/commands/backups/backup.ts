import { pluralize, isoTime, MillraceError, sizeText } from '@millrace/base'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { note, print, printJson } from '../../output.ts'
import { pointTime, printList, progressLines } from './restore.ts'

export function backUpNow(options: ClusterOptions): Promise<void> {
  return withClient(options, async ({ admin }) => {
    const report = await admin.backUpCluster({ onProgress: progressLines() })
    if (options.json === true) return printJson(report)
    const { takenAt, partitions, uploadedBytes, uncoveredTopics } = report
    print(
      `The restore point of ${isoTime(takenAt)} is complete: ${pluralize(partitions, 'partition')}, ${sizeText(uploadedBytes)} uploaded.\n`,
    )
    if (uncoveredTopics > 0)
      note(
        `It does not cover ${pluralize(uncoveredTopics, 'topic')}. Set backup.enable=true on a topic, or log.backup.enable=true for the cluster.`,
      )
  })
}

/** Reads an entire restore point, and fails if it is damaged. */
export async function verifyBackup(options: ClusterOptions & { readonly at?: string }): Promise<void> {
  const at = pointTime(options)
  await withClient(options, async ({ admin }) => {
    const result = await admin.verifyBackup({ ...at, onProgress: progressLines() })
    const { pointAt, partitions, bytes, excludedTopics, damage } = result
    const point = `The restore point of ${isoTime(pointAt)}`
    if (options.json === true) printJson(result)
    else {
      printList('Not covered, because backup.enable is off:', excludedTopics)
      printList('Missing or corrupt in the bucket:', damage)
      if (damage.length === 0)
        print(`${point} is intact: ${sizeText(bytes)} in ${pluralize(partitions, 'partition')}.\n`)
    }
    if (damage.length > 0)
      throw new MillraceError('IO_FAILED', `${point} is damaged.`, {
        fix: 'Recover the objects from older versions. Later points share them, so a new point does not repair the damage.',
      })
  })
}
