import { existsSync } from 'node:fs'
import { basename, resolve } from 'node:path'
import { namedCommand } from '@millrace/base'
import { lockDirectory, NodeDisk, openObjectStore, SystemClock, SystemTimers } from '@millrace/runtime'
import { type LogRepair, repairPartitionLog, tieringModule } from '@millrace/server'
import { confirm, type ConfirmOptions } from '../../confirm.ts'
import { UsageError } from '../../failure.ts'
import { invalidSettings, nodeSettings, type SettingsOptions } from '../../node-settings.ts'
import { note, print, printJson, watchReader } from '../../output.ts'
import { withProgramName } from '../../program-name.ts'
import { StatusLine } from '../../status-line.ts'

type Request = Pick<Parameters<typeof repairPartitionLog>[0], 'dir' | 'dryRun' | 'readCopy'>

const NO_BUCKET =
  'If the cluster has a bucket, it may have these records: add --config with the properties file of the node.'

/**
 * Repairs the corrupt log in a partition directory. Unreadable records are taken from the node's bucket if possible.
 */
export async function repairLog(given: string, options: ConfirmOptions & SettingsOptions): Promise<void> {
  const { dryRun = false, json = false } = options
  watchReader({ outlivesReader: true })
  const dir = resolve(given)
  const [name, topic, partition] = /^(.+)-(\d+)(?:\+[0-9a-f]+)?$/.exec(basename(dir)) ?? []
  if (name === undefined || topic === undefined || !existsSync(dir))
    throw new UsageError(
      `${given} is not a partition directory.`,
      'Specify a directory in log.dirs named TOPIC-PARTITION, such as data/orders-0.',
    )
  const url = bucketUrl(options)
  const hints = (planned: LogRepair): string[] =>
    url === '' && planned.kind === 'repaired' && planned.lost.length > 0 ? [NO_BUCKET] : []
  const effects = async () => {
    const planned = await repairWith(url, { dir, dryRun: true })
    return planned.kind === 'whole' ? [] : [formatRepair(name, planned, true).trimEnd(), ...hints(planned)]
  }
  if (!dryRun) await confirm(options, { question: `Repair ${name}?`, effects })
  const repair = await repairWith(url, { dir, dryRun })
  if (json) return printJson({ partition: name, dryRun, ...toJson(repair) })
  print(formatRepair(name, repair, dryRun))
  if (dryRun) for (const hint of hints(repair)) note(hint)
  if (dryRun || repair.kind === 'whole') return
  const elect = namedCommand('topic elect', topic, `--partition ${partition} --unclean`)
  print(withProgramName(`Start the node. If the partition has no leader then, run:\n  ${elect}\n`))
}

/** Returns the node's bucket, from its properties file or the environment. It is empty if there is none. */
function bucketUrl(options: SettingsOptions): string {
  const read = nodeSettings(options)
  if (options.config !== undefined && read.config === null) throw invalidSettings(read, options.config)
  return read.settings.get('remote.log.storage.url')?.value ?? ''
}

async function repairWith(url: string, request: Request): Promise<LogRepair> {
  if (url === '') return runRepair(request)
  const { withBucketCopies } = await tieringModule.get()
  const store = openObjectStore(url)
  const timers = new SystemTimers(new SystemClock())
  return withBucketCopies(store, timers, (readCopy) => runRepair({ ...request, readCopy })).finally(() => store.close())
}

function runRepair(request: Request): Promise<LogRepair> {
  const status = new StatusLine()
  const onProgress = (bytes: number, total: number): void =>
    status.show(() => `reading the log: ${Math.floor((100 * bytes) / Math.max(total, 1))} %`)
  return repairPartitionLog({ ...request, disk: new NodeDisk(), onProgress }, lockDirectory).finally(() =>
    status.clear(),
  )
}

function toJson(repair: LogRepair): object {
  if (repair.kind === 'whole') return { damaged: false }
  const { logStart, endOffset, lost, fromBucket, copies } = repair
  return { damaged: true, logStart, endOffset, lost, fromBucket, copies }
}

function formatRepair(name: string, repair: LogRepair, dryRun: boolean): string {
  if (repair.kind === 'whole') return `Every record of ${name} can be read. Nothing was changed.\n`
  const { lost, fromBucket, copies } = repair
  const found =
    fromBucket.length === 0 ? '' : `The bucket has the records at these offsets: ${rangesText(fromBucket)}. `
  const losses =
    found + (lost.length === 0 ? 'No record is lost.' : `The records at these offsets are lost: ${rangesText(lost)}.`)
  if (dryRun) return `${name} is damaged. A repair keeps all other records. ${losses}\n`
  return `Repaired ${name}. ${losses}\n${copies.map((copy) => `The damaged file is kept as ${copy}.\n`).join('')}`
}

function rangesText(ranges: readonly { readonly from: number; readonly to: number }[]): string {
  return ranges.map(({ from, to }) => (to === from + 1 ? `${from}` : `${from} to ${to - 1}`)).join(', ')
}
