import { baseName, type DirEntry, type Disk, type Done, readSmallFile, topicNameProblem } from '@millrace/base'
import {
  dirName,
  isDated,
  isDeletedDir,
  isDirectoryEntry,
  type NamedPartition,
  partitionOfDir,
  partitionOfMarkedDir,
  TOPIC_NAME,
} from '../disk/file-names.ts'
import type { Checkpoints } from './checkpoints.ts'

/** The entries of a log directory, classified by name. */
export interface Survey {
  /**
   * The directories that may hold logs, in the order in which they are opened. One is skipped if an earlier round had the same partition or
   * topic id. Those in the checkpoints come first. In both groups marked directories come first, because something else had their plain name.
   */
  readonly rounds: readonly (readonly string[])[]
  /** The directories of deleted logs. */
  readonly deleted: readonly string[]
  readonly foreign: readonly string[]
}

export function survey(entries: readonly DirEntry[], checkpoints: Checkpoints): Survey {
  const [known, unknown, deleted, foreign] = [[], [], [], []] as [Names, Names, Names, Names]
  for (const { name, kind } of entries) {
    const isDir = kind === 'directory'
    const marked = isDir ? partitionOfMarkedDir(name) : null
    const isPlain = isDir && partitionOfDir(name) !== null
    if (isDir && isDeletedDir(name)) deleted.push(name)
    else if (marked !== null) {
      // A shortened name may be that of any log.
      const isKnown = marked.isShortened || isMentioned(checkpoints, dirName(marked.topic, marked.partition))
      if (isKnown) known.push(name)
      else unknown.push(name)
    } else if (isPlain && isMentioned(checkpoints, name)) known.push(name)
    else if (isPlain && !isDated(name)) unknown.push(name)
    else if (!isDirectoryEntry(name)) foreign.push(name)
  }
  return { rounds: [known, unknown].flatMap(roundsOf), deleted, foreign }
}

/** Marked directories before plain ones. Those that may have the same partition are in different rounds. */
function roundsOf(dirs: Names): Names[] {
  const marked = dirs.filter((name) => name.includes('+'))
  const alike = [...Map.groupBy(marked, (name) => name.slice(0, name.indexOf('+'))).values()]
  const duplicates = alike.flatMap((names) => names.slice(1).map((name) => [name]))
  return [alike.flatMap((names) => names.slice(0, 1)), ...duplicates, dirs.filter((name) => !name.includes('+'))]
}

type Names = string[]

/** Whether the last process had a log with this name when it wrote its checkpoints. */
export function isMentioned({ highWatermarks, recoveryPoints, sizes }: Checkpoints, name: string): boolean {
  return highWatermarks.has(name) || recoveryPoints.has(name) || sizes.has(name)
}

/** The partition whose log a directory holds according to its name; null if the name is not that of a log. */
export function readPartitionOf(disk: Disk, dir: string, done: Done<NamedPartition | null>): void {
  const name = baseName(dir)
  const marked = partitionOfMarkedDir(name)
  if (marked === null) return done(null, partitionOfDir(name))
  if (!marked.isShortened) return done(null, marked)
  readSmallFile(disk, `${dir}/${TOPIC_NAME}`, (error, bytes) => {
    const topic = new TextDecoder().decode(bytes ?? new Uint8Array(0))
    const isValid = topic.startsWith(marked.topic) && topicNameProblem(topic) === null
    // Without the full name no replica claims the log, and it is moved aside.
    done(error, isValid ? { topic, partition: marked.partition } : marked)
  })
}
