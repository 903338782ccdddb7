// Finds the damage that opening a log does not reveal. A running cluster repairs it from other replicas, but the
// survivor's copy is the only one.
import { fromCallback, type Uuid } from '@millrace/base'
import { readGenerations } from '@millrace/broker'
import { type BrokerImage, outdatedDirectories } from '@millrace/metadata'
import { type LostOffsets, type RepairOutcome, repairLog } from '@millrace/storage'
import { logPath, type SurvivorDisks, withLogs } from './survivor-logs.ts'

export interface DiskFindings {
  /** The log directories that were restored from an older copy. */
  readonly outdated: readonly Uuid[]
  /** The unreadable offsets, by the path of their log. */
  readonly unreadable: ReadonlyMap<string, readonly LostOffsets[]>
}

const PROGRESS_INTERVAL_US = 1_000_000

/** Reads every batch of the survivor. */
export async function checkDisks(
  disks: SurvivorDisks,
  broker: BrokerImage | undefined,
  progress: (text: string) => void,
): Promise<DiskFindings> {
  const { disk, clock } = disks.world
  // `repairLog` reads only directories that were closed cleanly.
  const paths = await withLogs(disks, async (logs) =>
    logs.filter(({ log }) => log.quarantined === null).map(({ directory, log }) => logPath(directory, log)),
  )
  const unreadable = new Map<string, readonly LostOffsets[]>()
  let shownUs = clock.monotonicUs()
  for (const [at, dir] of paths.entries()) {
    const onProgress = (bytes: number, total: number): void => {
      if (clock.monotonicUs() - shownUs < PROGRESS_INTERVAL_US) return
      shownUs = clock.monotonicUs()
      progress(`checking log ${at + 1} of ${paths.length}: ${Math.floor((100 * bytes) / Math.max(1, total))}%`)
    }
    const outcome = await fromCallback<RepairOutcome>((done) =>
      repairLog({ disk, dir, dryRun: true, onProgress }, done),
    )
    if (outcome.kind === 'repaired' && outcome.lost.length > 0) unreadable.set(dir, outcome.lost)
  }
  const generations = await new Promise<BrokerImage['generations']>((done) =>
    readGenerations(disk, disks.logDirs, done),
  )
  return { outdated: outdatedDirectories({ generations }, broker), unreadable }
}
