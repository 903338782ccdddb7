import { commandText } from '@millrace/base'
import { existsSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { lockDirectory, NodeDisk } from '@millrace/runtime'
import { type LogRepair, repairPartitionLog } from '@millrace/server'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { UsageError } from '../../failure.ts'
import { print, printJson, watchReader } from '../../output.ts'
import { withProgramName } from '../../program-name.ts'
import { StatusLine } from '../../status-line.ts'

/** Repairs the corrupt log in a partition directory. */
export async function repairLog(given: string, options: ConfirmOptions): Promise<void> {
  const { dryRun = false, json = false } = options
  watchReader({ outlivesReader: true })
  const dir = resolve(given)
  const [name, topic, partition] = /^(.+)-(\d+)(?:\+[0-9a-f]+)?$/.exec(basename(dir)) ?? []
  if (name === undefined || topic === undefined || !existsSync(dir))
    throw new UsageError(
      `${given} is not a partition directory.`,
      'Specify a directory in log.dirs named TOPIC-PARTITION, such as data/orders-0.',
    )
  const effects = async () => {
    const planned = await runRepair({ dir, dryRun: true })
    return planned.kind === 'whole' ? [] : [formatRepair(name, planned, true).trimEnd()]
  }
  if (!dryRun) await confirm(options, { question: `Repair ${name}?`, effects })
  const repair = await runRepair({ dir, dryRun })
  if (json) return printJson({ partition: name, dryRun, ...toJson(repair) })
  print(formatRepair(name, repair, dryRun))
  if (dryRun || repair.kind === 'whole') return
  const elect = `millrace topic elect ${commandText(topic)} --partition ${partition} --unclean`
  print(withProgramName(`Start the node. If the partition has no leader then, run:\n  ${elect}\n`))
}

function runRepair(request: { readonly dir: string; readonly dryRun: boolean }): Promise<LogRepair> {
  const status = new StatusLine()
  const onProgress = (bytes: number, total: number): void =>
    status.show(() => `reading the log: ${Math.floor((100 * bytes) / Math.max(total, 1))} %`)
  return repairPartitionLog({ ...request, disk: new NodeDisk(), onProgress }, lockDirectory).finally(() =>
    status.clear(),
  )
}

function toJson(repair: LogRepair): object {
  if (repair.kind === 'whole') return { damaged: false }
  const { logStart, endOffset, lost, copies } = repair
  return { damaged: true, logStart, endOffset, lost, copies }
}

function formatRepair(name: string, repair: LogRepair, dryRun: boolean): string {
  if (repair.kind === 'whole') return `Every record of ${name} can be read. Nothing was changed.\n`
  const { lost, copies } = repair
  const ranges = lost.map(({ from, to }) => (to === from + 1 ? `${from}` : `${from} to ${to - 1}`)).join(', ')
  const losses = lost.length === 0 ? 'No record is lost.' : `The records at these offsets are lost: ${ranges}.`
  if (dryRun) return `${name} is damaged. A repair keeps all other records. ${losses}\n`
  return `Repaired ${name}. ${losses}\n${copies.map((copy) => `The damaged file is kept as ${copy}.\n`).join('')}`
}
