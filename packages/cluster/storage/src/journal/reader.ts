import { type Disk, type Done, IoError, readSmallFile, type Uuid } from '@millrace/base'
import { JOURNAL_ID, journalFileName } from '../disk/file-names.ts'
import { eachLimited } from '../disk/flow.ts'
import { LogChanges } from './changes.ts'
import { parseJournalId } from './files.ts'
import { BLOCK_BYTES, type DecodedGroup, decodeGroup, groupNumberAt } from './format.ts'
import { readSettledLogs, type SettledFile, type SettledLog } from './settled-file.ts'
import { listSlots, MAX_FILE_BYTES } from './slots.ts'

/** The journal that was found after a crash. */
export interface RecoveredJournal {
  /** The changes of each log, by {@link logKey}. */
  readonly changes: ReadonlyMap<string, LogChanges>
  /** The logs that were fully synced at the last checkpoint, by directory name. */
  readonly settled: ReadonlyMap<string, SettledLog>
  readonly id: Uint8Array
  /** The last checkpoint covers all groups below this one. */
  readonly firstNeeded: number
  readonly files: number
  readonly groups: number
  /** The total size of the batches in the journal. */
  readonly bytes: number
  /**
   * The number of logs with both kinds of appends: large ones that bypassed the journal, followed by journaled ones.
   */
  readonly mixedLogs: number
}

export function logKey(topicId: Uuid, partition: number): string {
  return `${topicId}/${partition}`
}

/** The consecutive groups at the beginning of a file, and what follows them. */
interface FileRun {
  readonly path: string
  readonly groups: readonly DecodedGroup[]
  /** The position after the last group. */
  readonly end: number
  /** The highest group number in an intact header after this run, or -1 if there is none. */
  readonly later: number
  readonly laterAt: number
}

/**
 * Reads the journal after a crash. A damaged group at the end is a torn write, and is ignored. If intact groups follow
 * a damaged group, the call fails: acknowledged records have been lost, and there is no way to tell which.
 */
export function readJournal(disk: Disk, path: string, done: Done<RecoveredJournal | null>): void {
  listSlots(disk, path, (error, slots) => {
    if (error !== null) return done(error, null)
    readSmallFile(disk, `${path}/${JOURNAL_ID}`, (readError, bytes) => {
      if (readError !== null) return done(readError, null)
      if (bytes === null && slots.own.length === 0) return done(null, null)
      const journalId = bytes === null ? null : parseJournalId(bytes)
      const problem = bytes === null ? 'this file of the journal is missing' : 'the file has no valid journal id'
      if (journalId === null) return done(damageError(`${path}/${JOURNAL_ID}`, problem), null)
      const paths = [...slots.own, ...slots.unrecognized].map((slot) => `${path}/${journalFileName(slot)}`)
      readSettledLogs(disk, path, journalId, (failed, settled) => {
        if (failed !== null) done(failed, null)
        else readFiles(disk, paths, { journalId, settled }, done)
      })
    })
  })
}

function damageError(path: string, problem: string): IoError {
  return new IoError(
    'EIO',
    path,
    `${problem}; acknowledged records may be lost, so the log directory stays offline until it is replaced`,
  )
}

interface KnownJournal {
  readonly journalId: Uint8Array
  readonly settled: SettledFile
}

function readFiles(
  disk: Disk,
  paths: readonly string[],
  known: KnownJournal,
  done: Done<RecoveredJournal | null>,
): void {
  const runs: FileRun[] = []
  const readOne = (path: string, ended: Done<void>): void =>
    readSmallFile(
      disk,
      path,
      (error, bytes) => {
        if (bytes !== null) runs.push(scanFile(path, bytes, known.journalId))
        ended(
          error ??
            (bytes === null ? new IoError('ENOENT', path, 'the file was removed while the journal was read') : null),
        )
      },
      MAX_FILE_BYTES,
    )
  // Read one file at a time, because each is loaded into memory in full.
  eachLimited(paths, 1, readOne, (error) => {
    if (error !== null) return done(error, null)
    try {
      done(null, mergeRuns(runs, known))
    } catch (cause) {
      if (!(cause instanceof IoError)) throw cause
      done(cause, null)
    }
  })
}

function scanFile(path: string, bytes: Uint8Array, journalId: Uint8Array): FileRun {
  const groups: DecodedGroup[] = []
  let end = 0
  for (;;) {
    const group = decodeGroup(bytes, end, journalId)
    const before = groups.at(-1)
    // Stop at the first break in the sequence. The rest of the file holds old groups from before it was reused.
    if (group === null || (before !== undefined && group.number !== before.number + 1)) break
    groups.push(group)
    end += group.bytes
  }
  let [later, laterAt] = [-1, -1]
  for (let at = end; at < bytes.length; at += BLOCK_BYTES) {
    const number = groupNumberAt(bytes, at, journalId) ?? -1
    if (number > later) [later, laterAt] = [number, at]
  }
  return { path, groups, end, later, laterAt }
}

const firstGroup = ({ groups }: FileRun): number => groups[0]?.number ?? Number.POSITIVE_INFINITY
const lastGroup = ({ groups }: FileRun): number => groups.at(-1)?.number ?? -1

/** Combines the files. Throws `IoError` if a group is missing and later ones exist. */
function mergeRuns(runs: readonly FileRun[], { journalId, settled }: KnownJournal): RecoveredJournal {
  let { firstNeeded } = settled
  for (const { groups } of runs) for (const group of groups) firstNeeded = Math.max(firstNeeded, group.firstNeeded)
  const needed = runs.filter((run) => lastGroup(run) >= firstNeeded).toSorted((a, b) => firstGroup(a) - firstGroup(b))
  let next = firstNeeded
  let before: FileRun | null = null
  for (const run of needed) {
    if (before === null ? firstGroup(run) > next : firstGroup(run) !== next)
      throw missingGroupError(runs, before, next, firstGroup(run))
    next = lastGroup(run) + 1
    before = run
  }
  const later = Math.max(...runs.map((run) => run.later), -1)
  if (later > next) throw missingGroupError(runs, before, next, later)
  const logs = new Map(settled.logs.map((log) => [log.name, log]))
  return { ...collectChanges(needed, firstNeeded), settled: logs, id: journalId, firstNeeded }
}

/** The error for group `number`, which is damaged or missing although group `later` exists. */
function missingGroupError(runs: readonly FileRun[], before: FileRun | null, number: number, later: number): IoError {
  const candidates = before === null ? runs : [before, ...runs]
  const damaged = candidates.find((run) => run.later > number)
  const state = damaged === undefined ? 'missing' : `damaged at byte ${damaged.end}`
  const path = (damaged ?? before ?? runs[0])?.path ?? ''
  return damageError(path, `group ${number} of the journal is ${state}, but the later group ${later} is intact`)
}

function collectChanges(
  runs: readonly FileRun[],
  firstNeeded: number,
): Omit<RecoveredJournal, 'settled' | 'id' | 'firstNeeded'> {
  const changes = new Map<string, LogChanges>()
  let [groups, bytes] = [0, 0]
  for (const { path, groups: found } of runs)
    for (const { number, entries } of found) {
      if (number < firstNeeded) continue
      groups++
      for (const entry of entries) {
        const key = logKey(entry.topicId, entry.partition)
        const log = changes.get(key) ?? new LogChanges()
        changes.set(key, log)
        log.add(entry, path)
        bytes += entry.bytes
      }
    }
  const mixedLogs = [...changes.values()].filter(({ syncedEnd, extents }) => syncedEnd > 0 && extents.length > 0).length
  return { changes, files: runs.length, groups, bytes, mixedLogs }
}
