import { baseName, type DirEntry, type Disk, type Done, readSmallFile, topicNameProblem } from '@millrace/base'
import {
  dirName,
  endsWithDate,
  isDeletedDir,
  isKnownEntry,
  type TopicPartition,
  parseDirName,
  parseSuffixedDirName,
  TOPIC_NAME,
} from '../disk/file-names.ts'
import type { Checkpoints } from './checkpoints.ts'

/** The entries of a log directory, classified by name. */
export interface DirScan {
  /**
   * The directories that may hold logs, in the order in which they are opened. One is skipped if an earlier round had the same partition or
   * topic id. Those in the checkpoints come first. In both groups marked directories come first, because something else had their plain name.
   */
  readonly rounds: readonly (readonly string[])[]
  /** The directories of deleted logs. */
  readonly deleted: readonly string[]
  readonly foreign: readonly string[]
}

export function scanEntries(entries: readonly DirEntry[], checkpoints: Checkpoints): DirScan {
  const [known, unknown, deleted, foreign] = [[], [], [], []] as [Names, Names, Names, Names]
  for (const { name, kind } of entries) {
    const isDir = kind === 'directory'
    const suffixed = isDir ? parseSuffixedDirName(name) : null
    const isPlain = isDir && parseDirName(name) !== null
    if (isDir && isDeletedDir(name)) deleted.push(name)
    else if (suffixed !== null) {
      // A shortened name may be that of any log.
      const isKnown = suffixed.isShortened || isCheckpointed(checkpoints, dirName(suffixed.topic, suffixed.partition))
      if (isKnown) known.push(name)
      else unknown.push(name)
    } else if (isPlain && isCheckpointed(checkpoints, name)) known.push(name)
    else if (isPlain && !endsWithDate(name)) unknown.push(name)
    else if (!isKnownEntry(name)) foreign.push(name)
  }
  return { rounds: [known, unknown].flatMap(planRounds), deleted, foreign }
}

/** Marked directories before plain ones. Those that may have the same partition are in different rounds. */
function planRounds(dirs: Names): Names[] {
  const suffixed = dirs.filter((name) => name.includes('+'))
  const alike = [...Map.groupBy(suffixed, (name) => name.slice(0, name.indexOf('+'))).values()]
  const duplicates = alike.flatMap((names) => names.slice(1).map((name) => [name]))
  return [alike.flatMap((names) => names.slice(0, 1)), ...duplicates, dirs.filter((name) => !name.includes('+'))]
}

type Names = string[]

/** Whether the last process had a log with this name when it wrote its checkpoints. */
export function isCheckpointed({ highWatermarks, recoveryPoints, sizes }: Checkpoints, name: string): boolean {
  return highWatermarks.has(name) || recoveryPoints.has(name) || sizes.has(name)
}

/** The partition whose log a directory holds according to its name; null if the name is not that of a log. */
export function readTopicPartition(disk: Disk, dir: string, done: Done<TopicPartition | null>): void {
  const name = baseName(dir)
  const suffixed = parseSuffixedDirName(name)
  if (suffixed === null) return done(null, parseDirName(name))
  if (!suffixed.isShortened) return done(null, suffixed)
  readSmallFile(disk, `${dir}/${TOPIC_NAME}`, (error, bytes) => {
    const topic = new TextDecoder().decode(bytes ?? new Uint8Array(0))
    const isValid = topic.startsWith(suffixed.topic) && topicNameProblem(topic) === null
    // Without the full name no replica claims the log, and it is moved aside.
    done(error, isValid ? { topic, partition: suffixed.partition } : suffixed)
  })
}
