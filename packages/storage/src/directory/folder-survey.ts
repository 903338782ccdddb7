import { type DirEntry, type Disk, type Done, readSmallFile, topicNameProblem } from '@millrace/base'
import {
  isDeletedFolder,
  isDirectoryEntry,
  type NamedPartition,
  partitionOfFolder,
  partitionOfMarkedFolder,
  TOPIC_NAME,
} from '../disk/file-names.ts'
import type { Checkpoints } from './checkpoints.ts'

/** The entries of a log directory, by what their names say. */
export interface Survey {
  /**
   * The folders that may hold logs, in the order in which they are opened. A folder loses against one of an earlier round that has the same partition or
   * topic id. Marked folders come first, because something else had their plain name. Then come those that the checkpoints know.
   */
  readonly rounds: readonly (readonly string[])[]
  /** The folders of deleted logs. */
  readonly deleted: readonly string[]
  readonly foreign: readonly string[]
}

export function survey(entries: readonly DirEntry[], checkpoints: Checkpoints): Survey {
  const [marked, known, unknown, deleted, foreign] = [[], [], [], [], []] as [Names, Names, Names, Names, Names]
  for (const { name, kind } of entries) {
    const isFolder = kind === 'directory'
    if (isFolder && isDeletedFolder(name)) deleted.push(name)
    else if (isFolder && partitionOfMarkedFolder(name) !== null) marked.push(name)
    else if (isFolder && partitionOfFolder(name) !== null) (isMentioned(checkpoints, name) ? known : unknown).push(name)
    else if (!isDirectoryEntry(name)) foreign.push(name)
  }
  const alike = [...Map.groupBy(marked, (name) => name.slice(0, name.indexOf('+'))).values()]
  const rivals = alike.flatMap((names) => names.slice(1).map((name) => [name]))
  return { rounds: [alike.flatMap((names) => names.slice(0, 1)), ...rivals, known, unknown], deleted, foreign }
}

type Names = string[]

/** Whether the last process had a log with this name when it wrote its checkpoints. */
export function isMentioned({ highWatermarks, recoveryPoints, sizes }: Checkpoints, name: string): boolean {
  return highWatermarks.has(name) || recoveryPoints.has(name) || sizes.has(name)
}

/** The partition whose log a folder holds according to its name; null if the name is not that of a log. */
export function readPartitionOf(disk: Disk, folder: string, done: Done<NamedPartition | null>): void {
  const name = folder.slice(folder.lastIndexOf('/') + 1)
  const marked = partitionOfMarkedFolder(name)
  if (marked === null) return done(null, partitionOfFolder(name))
  if (!marked.isShortened) return done(null, marked)
  readSmallFile(disk, `${folder}/${TOPIC_NAME}`, (error, bytes) => {
    const topic = new TextDecoder().decode(bytes ?? new Uint8Array(0))
    const isValid = topic.startsWith(marked.topic) && topicNameProblem(topic) === null
    // Without the whole name no replica claims the log, and it is moved aside.
    done(error, isValid ? { topic, partition: marked.partition } : marked)
  })
}
