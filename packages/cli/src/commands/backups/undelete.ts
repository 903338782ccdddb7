import { isoTime, sizeText } from '@millrace/base'
import type { UndeleteOptions, UndeleteReport } from '@millrace/client'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { print, printJson } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { pointTime, printList, progressLines } from './restore.ts'

interface Options extends ClusterOptions, Pick<UndeleteOptions, 'dryRun' | 'maxReplicationFactor'> {
  readonly at?: string
}

export async function undelete(name: string, options: Options): Promise<void> {
  const { dryRun = false, json = false, maxReplicationFactor } = options
  const request = {
    ...pointTime(options),
    dryRun,
    ...(maxReplicationFactor !== undefined && { maxReplicationFactor }),
    onProgress: progressLines(),
  }
  const show = json ? printJson : printReport
  await withClient(options, async ({ admin }) => show(await admin.undeleteTopic(name, request)), {
    outlivesReader: true,
  })
}

function printReport(report: UndeleteReport): void {
  const { isDryRun, name, pointAt, bytes, isComplete, partitions, companions, groups, notes } = report
  const action = isDryRun ? 'Dry run: would undelete' : 'Undeleted'
  const verdict = isComplete ? 'No record is missing.' : 'Records may be missing.'
  print(`${action} topic ${name} from the restore point of ${isoTime(pointAt)}: ${sizeText(bytes)}. ${verdict}\n\n`)
  printList('With it:', [
    ...companions.map((companion) => `topic ${companion}`),
    ...groups.map(({ group, type }) => `the ${type === 'share' ? 'state of queue' : 'offsets of group'} ${group}`),
  ])
  printList('Notes:', notes)
  printTable(
    ['PARTITION', 'START', 'END', 'MISSING'],
    partitions.map((restored) => [
      restored.partition,
      restored.startOffset,
      restored.endOffset,
      isComplete ? 0 : `${restored.missing} or more`,
    ]),
  )
}
